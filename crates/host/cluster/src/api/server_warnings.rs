//! Shows the warnings of the API server and its admission policies, as kubectl does.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use http::HeaderMap;
use http::header::WARNING;

/// The maximum number of warnings shown. A policy may warn separately about each object of a large chain.
const MAX_WARNINGS: usize = 50;

static SHOWN: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Reports the warnings of a response, each once per process.
pub(crate) fn report(headers: &HeaderMap) {
    for text in headers
        .get_all(WARNING)
        .iter()
        .flat_map(|value| parse(&String::from_utf8_lossy(value.as_bytes())))
    {
        let mut shown = SHOWN.lock().unwrap_or_else(PoisonError::into_inner);
        // Remove `spec.template.` from the text to detect duplicates. The dry run of a pod causes the same warnings as the pod's workload,
        // but without this prefix in the field paths.
        if shown.len() <= MAX_WARNINGS && shown.insert(text.replace("spec.template.", "")) {
            let text = if shown.len() > MAX_WARNINGS {
                "further warnings are omitted"
            } else {
                &text
            };
            crate::silence::report(&format!("Kubernetes: {text}"));
        }
    }
}

/// Returns the texts with code 299 in a header such as `299 - "one", 299 - "two"` (RFC 7234).
fn parse(header: &str) -> Vec<String> {
    let (mut texts, mut rest) = (Vec::new(), header);
    while let Some((before, quoted)) = rest.split_once('"') {
        let (mut text, mut characters) = (String::new(), quoted.chars());
        while let Some(character) = characters.next().filter(|character| *character != '"') {
            text.extend(if character == '\\' {
                characters.next()
            } else {
                Some(character)
            });
        }
        texts.extend(
            before
                .trim_start_matches([',', ' '])
                .starts_with("299 ")
                .then_some(text),
        );
        rest = characters.as_str();
    }
    texts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_has_several_quoted_warnings() {
        let header = r#"299 - "a \"b\", c" "a date", 110 proxy "stale", 299 - "d""#;
        assert_eq!(parse(header), [r#"a "b", c"#, "d"]);
    }
}
