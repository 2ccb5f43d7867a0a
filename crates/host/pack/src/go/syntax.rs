//! Reads the directives of `go.mod` and `go.work`, and the header of a Go file. The Go toolchain reports syntax errors.

/// Removes the next token from `text` and returns it. A line comment is returned as a line break. A block comment is returned as an empty
/// string.
fn token<'a>(text: &mut &'a str) -> Option<&'a str> {
    let rest = text.trim_start_matches([' ', '\t', '\r', '\u{feff}']);
    let (token, rest) = match rest.chars().next()? {
        '/' if rest.starts_with("//") => ("\n", rest.split_once('\n')?.1),
        '/' if rest.starts_with("/*") => ("", rest.split_once("*/")?.1),
        quote @ ('"' | '`') => rest.split_at(1).1.split_once(quote)?,
        '\n' | ';' | '(' | ')' => rest.split_at(1),
        _ => {
            let end = rest.find([' ', '\t', '\r', '\n', ';', '(', ')', '"', '`']);
            let word = rest.split_at(end.unwrap_or(rest.len())).0;
            rest.split_at(word.find("//").unwrap_or(word.len()))
        }
    };
    *text = rest;
    Some(token)
}

/// Returns the arguments of each directive with this keyword. Each line of a block is one directive.
pub(super) fn directives<'a>(mut text: &'a str, keyword: &str) -> Vec<Vec<&'a str>> {
    let mut found = Vec::new();
    let mut words: Vec<&str> = Vec::new();
    let mut in_block = false;
    for word in std::iter::from_fn(|| token(&mut text)).chain(["\n"]) {
        match word {
            "" => {}
            "func" | "type" | "var" | "const" if words.is_empty() => break,
            "(" => in_block = true,
            "\n" | ";" | ")" => {
                if words.len() > 1 && words.first() == Some(&keyword) {
                    found.push(words.split_off(1));
                }
                in_block &= word != ")";
                words.truncate(usize::from(in_block));
            }
            _ => words.push(word),
        }
    }
    found
}

/// Returns the last argument of each directive with this keyword.
pub(super) fn values<'a>(text: &'a str, keyword: &str) -> Vec<&'a str> {
    let found = directives(text, keyword).into_iter();
    found.filter_map(|mut words| words.pop()).collect()
}

/// Finds the `replace` directive for a required module, and returns the directive's target. `required` holds the module's path and version.
/// A directive for that exact version takes precedence. The target is either a folder (one word) or a module path and version (two words).
pub(super) fn replacement<'a>(
    replaces: &'a [Vec<&'a str>],
    required: &[&str],
) -> Option<&'a [&'a str]> {
    let matching = replaces.iter().filter_map(|words| {
        let mut sides = words.split(|word| *word == "=>");
        let (old, new) = (sides.next()?, sides.next()?);
        required.starts_with(old).then_some((old.len(), new))
    });
    matching.max().map(|(_, new)| new)
}
