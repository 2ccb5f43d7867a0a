//! Repairs unwanted characters in YAML files. Editors, web pages and chat tools often insert such characters. A character is repaired
//! only if the intended meaning is unambiguous.
//!
//! - Unicode spaces that separate or indent become ASCII spaces. Inside text, they are kept.
//! - Invisible characters are removed, except in quoted text.
//! - Curly quotes around a value become plain quotes.
//! - Tabs in the indentation become spaces, if the file means the same for every tab width.
//!
//! Everything else is left for the parser to reject. The number of lines does not change.

use std::borrow::Cow;
use std::ops::Range;

use granit_parser::{Event, Parser, ScalarStyle};

use crate::{Fault, Node};

/// Returns whether `letter` is a space character that YAML treats as ordinary text.
const fn is_space(letter: char) -> bool {
    matches!(
        letter,
        '\u{a0}' | '\u{1680}' | '\u{2000}'
            ..='\u{200a}' | '\u{202f}' | '\u{205f}' | '\u{3000}' | '\u{b}' | '\u{c}'
    )
}

/// Returns whether a character is invisible, such as a byte order mark, direction mark, word joiner or soft hyphen.
const fn is_hidden(letter: char) -> bool {
    matches!(
        letter,
        '\u{feff}' | '\u{200b}' | '\u{2060}' | '\u{ad}' | '\u{200e}' | '\u{200f}'
            | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
    )
}

/// Returns the ASCII equivalent of a curly quote.
const fn quote(letter: char) -> Option<char> {
    match letter {
        '\u{201c}' | '\u{201d}' | '\u{201e}' | '\u{201f}' => Some('"'),
        '\u{2018}' | '\u{2019}' | '\u{201a}' | '\u{201b}' => Some('\''),
        _ => None,
    }
}

/// If `letter` resembles a YAML syntax character, returns its description and the character to type instead.
pub fn look_alike(letter: char) -> Option<(&'static str, &'static str)> {
    Some(match letter {
        '\u{ff1a}' => ("a full-width colon", "`:`"),
        '\u{ff0c}' | '\u{3001}' => ("a full-width comma", "`,`"),
        '\u{2013}' | '\u{2014}' | '\u{2212}' | '\u{ff0d}' | '\u{2010}' | '\u{2011}' => {
            ("a non-ASCII dash", "`-`")
        }
        '\u{ff03}' => ("a full-width hash", "`#`"),
        '\u{ff3b}' | '\u{ff3d}' | '\u{3010}' | '\u{3011}' => ("a full-width bracket", "`[` or `]`"),
        '\u{ff5b}' | '\u{ff5d}' => ("a full-width brace", "`{` or `}`"),
        '\u{ff02}' => ("a full-width quote", "`\"`"),
        '\u{2028}' | '\u{2029}' | '\u{85}' => ("a Unicode line separator", "a line break"),
        _ if quote(letter).is_some() => ("a curly quote", "`\"` or `'`"),
        _ if is_space(letter) => ("a special space character", "a space"),
        _ if is_hidden(letter) => ("an invisible character", "nothing"),
        _ => return None,
    })
}

/// Returns the text with Unicode spaces, invisible characters, curly quotes and tabs repaired.
pub fn mend(text: &str) -> Cow<'_, str> {
    let odd = |letter: char| is_space(letter) || is_hidden(letter) || quote(letter).is_some();
    // This fast check skips most files, which have none of these characters.
    let plain = text.is_ascii() && !text.contains(['\u{b}', '\u{c}']);
    let text = if !plain && text.contains(odd) {
        normalize_letters(text).map_or(Cow::Borrowed(text), Cow::Owned)
    } else {
        Cow::Borrowed(text)
    };
    match replace_tabs(&text) {
        Some(mended) => Cow::Owned(mended),
        None => text,
    }
}

/// A character that was replaced or removed, and its position in the new text.
struct LetterChange {
    at: usize,
    original: char,
    replacement: Option<char>,
}

/// Replaces Unicode spaces and curly quotes, and removes invisible characters, except inside scalars.
fn normalize_letters(text: &str) -> Option<String> {
    let mut plain = String::with_capacity(text.len());
    let mut changes = Vec::new();
    for letter in text.chars() {
        let replacement = match letter {
            _ if is_space(letter) => Some(' '),
            _ if is_hidden(letter) => None,
            _ => {
                plain.push(letter);
                continue;
            }
        };
        let at = plain.len();
        changes.push(LetterChange {
            at,
            original: letter,
            replacement,
        });
        plain.extend(replacement);
    }
    let (kept, quotes) = find_scalars(&plain)?;
    let mut kept = kept.into_iter().peekable();
    let mut restored = Vec::new();
    for change in changes {
        while kept.next_if(|(range, _)| range.end <= change.at).is_some() {}
        let within = kept.peek().filter(|(range, _)| range.start < change.at);
        // Undo a character change that lies inside a scalar. In quoted text, undo every change. In unquoted text, restore Unicode spaces,
        // but leave invisible characters removed.
        if within.is_some_and(|(_, quoted)| *quoted || change.replacement.is_some()) {
            restored.push((
                change.at..change.at + change.replacement.map_or(0, char::len_utf8),
                change.original,
            ));
        }
    }
    restored.extend(quotes);
    restored.sort_by_key(|(range, _)| range.start);
    let mut mended = String::with_capacity(text.len());
    let mut last = 0;
    for (range, letter) in restored {
        mended.push_str(plain.get(last..range.start)?);
        mended.push(letter);
        last = range.end;
    }
    mended.push_str(plain.get(last..)?);
    Some(mended)
}

type Scalars = (Vec<(Range<usize>, bool)>, Vec<(Range<usize>, char)>);

/// Parses the text, and finds its scalars. Returns `None` if the text is not valid YAML. The result has two lists. The first list has each
/// scalar's range, and a flag that is true for a quoted or block scalar. The second list has the curly quotes to replace, each with its
/// ASCII equivalent.
fn find_scalars(plain: &str) -> Option<Scalars> {
    let mut options = granit_parser::options! { emit_unresolved_aliases: true };
    options.set_emit_comments(false);
    let (mut kept, mut quotes) = (Vec::new(), Vec::new());
    for event in Parser::new_from_str_with_options(plain, options) {
        let (Event::Scalar { style, .. }, span) = event.ok()? else {
            continue;
        };
        let Some(range) = span.byte_range() else {
            continue;
        };
        let is_plain = matches!(style, ScalarStyle::Plain { .. });
        if is_plain && let Some(ends) = curly_quotes_around(plain, &range) {
            quotes.extend(ends);
        }
        if !range.is_empty() {
            kept.push((range, !is_plain));
        }
    }
    Some((kept, quotes))
}

/// Returns the curly quotes around a value with their ASCII equivalents, or `None` if replacing them would change the value.
fn curly_quotes_around(plain: &str, range: &Range<usize>) -> Option<[(Range<usize>, char); 2]> {
    let text = plain.get(range.clone())?;
    let (first, last) = (text.chars().next()?, text.chars().next_back()?);
    let (begins, ends) = (quote(first)?, quote(last)?);
    let from = range.start + first.len_utf8();
    let to = range.end.checked_sub(last.len_utf8())?;
    let within = plain.get(from..to)?;
    let odd = |letter: char| quote(letter).is_some() || matches!(letter, '"' | '\'' | '\\' | '\n');
    (begins == ends && !within.contains(odd))
        .then_some([(range.start..from, begins), (to..range.end, ends)])
}

/// Tab widths that editors use.
const WIDTHS: [usize; 4] = [1, 2, 4, 8];

/// Replaces tabs in the indentation with spaces, if the tabs make the YAML invalid. Returns `None` if the document's meaning would depend
/// on the tab width.
fn replace_tabs(text: &str) -> Option<String> {
    let indents = |line: &str| {
        let begins = line.trim_start_matches([' ', '\t', '-']);
        line.get(..line.len() - begins.len())
            .is_some_and(|begin| begin.contains('\t'))
    };
    if !text.contains('\t') || !text.lines().any(indents) {
        return None;
    }
    if !matches!(Node::documents(text), Err(error) if error.fault == Fault::Tab) {
        return None;
    }
    let read = |width: usize| {
        let documents = Node::documents(&expand_tabs(text, width)).ok()?;
        Some(documents.iter().map(Node::json).collect::<Vec<_>>())
    };
    let first = read(1)?;
    let same = WIDTHS
        .iter()
        .skip(1)
        .all(|width| read(*width).as_ref() == Some(&first));
    same.then(|| expand_tabs(text, 1))
}

/// Replaces the tabs in the indentation of each line by spaces, as an editor with this tab width shows them.
fn expand_tabs(text: &str, width: usize) -> String {
    let mut all = String::with_capacity(text.len() + 64);
    for line in text.split_inclusive('\n') {
        let rest = line.trim_start_matches([' ', '\t', '-']);
        let (begin, _) = line.split_at(line.len() - rest.len());
        let mut column = 0;
        for letter in begin.chars() {
            let wide = if letter == '\t' {
                width - column % width
            } else {
                1
            };
            column += wide;
            let shown = if letter == '-' { '-' } else { ' ' };
            (0..wide).for_each(|_| all.push(shown));
        }
        all.push_str(rest);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clean_text_stays_as_it_is() {
        for text in [
            "a: 1\n",
            "a: \u{417}\u{43e}\u{432}\n",
            "a: 'x\u{a0}y'\n",
            "a: |\n  x\n  \ty\u{200b}\n",
            "a: R\u{e9}seau\u{a0}1\n",
            "script: |\n  if x; then\n  \techo\n",
            "{\n\t\"a\": 1\n}\n",
        ] {
            assert_eq!(mend(text), text);
        }
    }

    #[test]
    fn spaces_that_are_none_become_spaces_where_they_part() {
        for (typed, meant) in [
            ("a:\n\u{a0}\u{a0}b: 1\n", "a:\n  b: 1\n"),
            ("a:\u{a0}1\n", "a: 1\n"),
            ("a: x\u{3000}\n", "a: x \n"),
            ("-\u{2003}a: 1\n", "- a: 1\n"),
            ("\u{feff}a: 1\n", "a: 1\n"),
            ("na\u{200b}me: x\u{200b}\n", "name: x\n"),
            (
                "a:\u{a0}\"x\u{a0}y\u{200b}\"\n",
                "a: \"x\u{a0}y\u{200b}\"\n",
            ),
            ("a:\u{a0}x\u{a0}y\n", "a: x\u{a0}y\n"),
        ] {
            assert_eq!(mend(typed), meant, "{typed:?}");
        }
    }

    #[test]
    fn curly_quotes_around_a_value_are_quotes() {
        for (typed, meant) in [
            ("a: \u{201c}12\u{201d}\n", "a: \"12\"\n"),
            ("a: [\u{2018}x\u{2019}, b]\n", "a: ['x', b]\n"),
            ("\u{201c}a\u{201d}: 1\n", "\"a\": 1\n"),
            ("a: \u{201c}x\u{201d} y\n", "a: \u{201c}x\u{201d} y\n"),
            ("a: it\u{2019}s\n", "a: it\u{2019}s\n"),
        ] {
            assert_eq!(mend(typed), meant, "{typed:?}");
        }
    }

    #[test]
    fn tabs_indent_where_their_width_says_nothing() {
        for (typed, meant) in [
            ("a:\n\tb:\n\t\tc: 1\n\td: 2\n", "a:\n b:\n  c: 1\n d: 2\n"),
            ("a:\n\t- b: 1\n\t  c: 2\n", "a:\n - b: 1\n   c: 2\n"),
            // The parent of `c` depends on whether a tab is four or eight spaces wide.
            ("a:\n    b: 1\n\tc: 2\n", "a:\n    b: 1\n\tc: 2\n"),
            (
                "a:\n\tb: |\n\t\tx\n\t\t\ty\n",
                "a:\n\tb: |\n\t\tx\n\t\t\ty\n",
            ),
        ] {
            assert_eq!(mend(typed), meant, "{typed:?}");
        }
    }
}
