//! The dashboard's static files. They are embedded in the program, and the page loads nothing from other hosts.

/// A file's path, content type and content.
type Asset = (&'static str, &'static str, &'static str);

const HTML: &str = "text/html; charset=utf-8";
const CSS: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

macro_rules! assets {
    ($($path:literal: $kind:expr),* $(,)?) => {
        [$(($path, $kind, include_str!(concat!("page/", $path)))),*]
    };
}

/// All files, with paths relative to the page.
const ASSETS: [Asset; 14] = assets![
    "index.html": HTML,
    "style.css": CSS,
    "icon.svg": "image/svg+xml",
    "main.js": SCRIPT,
    "blocks.js": SCRIPT,
    "connect.js": SCRIPT,
    "dom.js": SCRIPT,
    "events.js": SCRIPT,
    "log.js": SCRIPT,
    "network.js": SCRIPT,
    "nodes.js": SCRIPT,
    "state.js": SCRIPT,
    "transactions.js": SCRIPT,
    "words.js": SCRIPT,
];

/// The Content Security Policy. The page may load only its own files, and may send requests only to this server. Trusted Types prevent text
/// from being parsed as markup.
pub(crate) const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

/// Returns the content type and content of a file. The empty path selects `index.html`.
pub(crate) fn asset(path: &str) -> Option<(&'static str, &'static str)> {
    let path = if path.is_empty() { "index.html" } else { path };
    let found = ASSETS.iter().find(|(name, _, _)| *name == path);
    found.map(|(_, kind, content)| (*kind, *content))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[allow(clippy::case_sensitive_file_extension_comparisons)]
    fn everything_that_the_page_asks_for_is_there() {
        for (name, _, content) in ASSETS {
            let quoted = content.split(['"', '\'']);
            let own = quoted.filter(|text| text.ends_with(".js") || text.ends_with(".css"));
            for path in own {
                let path = path.trim_start_matches("./");
                assert!(asset(path).is_some(), "{name} asks for {path}");
            }
        }
        assert_eq!(asset("").unwrap().0, HTML);
        assert!(asset("../page.rs").is_none());
    }

    #[test]
    fn no_script_makes_markup_of_texts_and_nothing_comes_from_elsewhere() {
        for (name, _, content) in ASSETS {
            for word in [
                "innerHTML",
                "outerHTML",
                "insertAdjacentHTML",
                "document.write",
                "eval(",
                "style=\"",
                "onclick=\"",
            ] {
                assert!(!content.contains(word), "{name}: {word}");
            }
            // XML namespaces look like URLs, but are never fetched.
            let content = content.replace("http://www.w3.org/", "");
            assert!(
                !content.contains("http://") && !content.contains("https://"),
                "{name}"
            );
        }
    }
}
