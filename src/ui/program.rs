//! What this program is called. It may be installed under another name, such as `kubectl-blockchain`; then whatever people
//! read says `kubectl blockchain`.
//!
//! Every text is written with the usual name, those of plugins too. The other one is put in where texts leave the program:
//! by the printer, in tables and in help. Data stays as it is.

use std::borrow::Cow;
use std::ffi::OsStr;
use std::path::Path;
use std::sync::OnceLock;

/// The usual name of the file.
const BINARY: &str = "kubectl-chain";

/// What is typed to run that file.
const TYPED: &str = "kubectl chain";

/// The name that this process was started by, unless it is the usual one.
static OTHER: OnceLock<Name> = OnceLock::new();

struct Name {
    binary: String,
    typed: String,
}

impl Name {
    /// None for the usual name, and for one by which kubectl finds no plugin.
    fn of(argv0: &OsStr) -> Option<Self> {
        let binary = Path::new(argv0).file_name()?.to_str()?;
        let binary = binary.trim_end_matches(std::env::consts::EXE_SUFFIX);
        let words = binary.strip_prefix("kubectl-")?;
        let is_letter = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit();
        let can_be_typed = |word: &str| {
            word.starts_with(is_letter) && word.chars().all(|it| is_letter(it) || it == '_')
        };
        if binary == BINARY || !words.split('-').all(can_be_typed) {
            return None;
        }
        // kubectl joins the words that are typed with `-`, and looks for `_` where one of them has a dash.
        let words = words.replace('-', " ").replace('_', "-");
        Some(Self {
            binary: binary.to_owned(),
            typed: format!("kubectl {words}"),
        })
    }
}

/// Learns the name from the first argument of the process: for a plugin that is the path at which kubectl found it. Call it
/// once, before anything is printed.
pub fn init(argv0: &OsStr) {
    if let Some(name) = Name::of(argv0) {
        let _ = OTHER.set(name);
    }
}

/// The name of the file: `kubectl-chain`.
pub fn binary() -> &'static str {
    OTHER.get().map_or(BINARY, |name| name.binary.as_str())
}

/// What is typed to run it: `kubectl chain`.
pub fn typed() -> &'static str {
    OTHER.get().map_or(TYPED, |name| name.typed.as_str())
}

/// Whether the program has another name than the usual one.
pub fn is_renamed() -> bool {
    OTHER.get().is_some()
}

/// A text for people, with what they type here where it says `kubectl chain`. A text that passes twice is changed once.
pub fn renamed(text: &str) -> Cow<'_, str> {
    match OTHER.get() {
        Some(name) => replaced(text, &name.typed),
        None => Cow::Borrowed(text),
    }
}

/// Prepares a message for the terminal: its suggested commands get the connection flags and this program's name.
pub fn localized(text: &str) -> String {
    renamed(&chain_process::suggestion::complete(text)).into_owned()
}

fn replaced<'t>(text: &'t str, typed: &str) -> Cow<'t, str> {
    let is_word = |it: char| it.is_alphanumeric() || it == '_';
    // `kubectl chain-test` and `kubectl chain test` begin with the usual name.
    let longer_by = typed.strip_prefix(TYPED);
    let mut out = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once(TYPED) {
        let is_whole = !before.ends_with(is_word) && !after.starts_with(is_word);
        let is_done = longer_by.is_some_and(|more| after.starts_with(more));
        out.push_str(before);
        out.push_str(if is_whole && !is_done { typed } else { TYPED });
        rest = after;
    }
    if out.is_empty() {
        return Cow::Borrowed(text);
    }
    out.push_str(rest);
    Cow::Owned(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn typed_for(argv0: &str) -> Option<String> {
        Name::of(OsStr::new(argv0)).map(|name| name.typed)
    }

    #[test]
    fn the_name_of_the_file_says_what_is_typed() {
        for (argv0, typed) in [
            (
                "/home/me/.krew/bin/kubectl-blockchain",
                "kubectl blockchain",
            ),
            ("kubectl-block_chain", "kubectl block-chain"),
            ("./kubectl-my-chain2", "kubectl my chain2"),
        ] {
            assert_eq!(typed_for(argv0).as_deref(), Some(typed), "{argv0}");
        }
    }

    #[test]
    fn a_name_that_kubectl_does_not_find_is_the_usual_one() {
        for argv0 in [
            "",
            "/",
            "kubectl-chain",
            "/usr/bin/kubectl-chain",
            "kubectl",
            "kubectl-",
            "kubectl--chain",
            "kubectl-_chain",
            "kubectl-Chain",
            "kubectl-chain v2",
            "kubectl-chain.bak",
            "chain",
            "/opt/kubectl-blockchain/run",
        ] {
            assert_eq!(typed_for(argv0), None, "{argv0}");
        }
        assert_eq!((binary(), typed()), ("kubectl-chain", "kubectl chain"));
        assert!(!is_renamed());
        assert!(matches!(renamed("kubectl chain get"), Cow::Borrowed(_)));
    }

    #[test]
    fn whole_words_are_replaced_and_once() {
        let text = "`kubectl chain` or\n  kubectl chain run; kubectl chains, kubectl-chain, my_kubectl chain";
        assert_eq!(
            replaced(text, "kubectl blockchain"),
            "`kubectl blockchain` or\n  kubectl blockchain run; kubectl chains, kubectl-chain, my_kubectl chain"
        );
        for typed in [
            "kubectl blockchain",
            "kubectl chain-test",
            "kubectl chain test",
        ] {
            let once = replaced("type kubectl chain", typed);
            assert_eq!(once, format!("type {typed}"));
            assert_eq!(replaced(&once, typed), once);
        }
        let text = "nothing to replace";
        assert!(matches!(replaced(text, "kubectl x"), Cow::Borrowed(_)));
    }
}
