//! Parses a file that contains a list of values, such as URLs. The values themselves contain no spaces.

use crate::{Kind, Node};

/// Returns the entries of a JSON or YAML list. In any other text, white space and commas separate the entries, and `#` or `//`
/// starts a comment.
#[doc(hidden)]
pub fn word_list(text: &str) -> Vec<String> {
    let has_slashes = text.split_whitespace().any(|word| word.starts_with("//"));
    if !has_slashes && let Ok(Kind::List(items)) = Node::parse(text).map(|root| root.kind) {
        let texts: Option<Vec<&str>> = items.iter().map(|item| item.text()).collect();
        if let Some(texts) = texts {
            let words = texts.iter().flat_map(|text| text.split_whitespace());
            return words.map(str::to_owned).collect();
        }
    }
    let words = text.lines().flat_map(|line| {
        let words = line.split(|letter: char| letter.is_whitespace() || letter == ',');
        words.take_while(|word| !word.starts_with('#') && !word.starts_with("//"))
    });
    let words = words.map(|word| word.trim_matches(['\u{feff}', '[', ']', '"', '\'']));
    words
        .filter(|word| !word.is_empty())
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_layout_gives_the_same_entries() {
        for text in [
            r#"["a://b@[::1]:1?c=1\u0026d=2", "a:\/\/e"]"#,
            "\u{feff}[\r\n  \"a://b@[::1]:1?c=1&d=2\",\r\n  \"a://e \",\r\n]\r\n",
            "[\n  // first\n  \"a://b@[::1]:1?c=1&d=2\", // here\n  \"a://e\"\n]\n",
            "- a://b@[::1]:1?c=1&d=2\n- a://e # second\n",
            "# all\na://b@[::1]:1?c=1&d=2 # first\n\na://e\n",
            "a://b@[::1]:1?c=1&d=2,a://e",
        ] {
            assert_eq!(
                word_list(text),
                ["a://b@[::1]:1?c=1&d=2", "a://e"],
                "{text}"
            );
        }
        assert!(word_list("[]").is_empty());
    }
}
