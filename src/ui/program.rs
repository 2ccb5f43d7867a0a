//! The program's invoked name. If the program is installed as `kubectl-blockchain`, its messages say `kubectl blockchain`.
//!
//! All texts, including those of plugins, are written with the default name. The printer, tables and help substitute the invoked name
//! on output. Data is never changed.

use std::borrow::Cow;
use std::ffi::OsStr;
use std::path::Path;
use std::sync::OnceLock;

/// The default name of the executable.
const BINARY: &str = "kubectl-chain";

/// The command that runs the default executable.
const TYPED: &str = "kubectl chain";

/// The name that this process was started with, if it differs from the default.
static OTHER: OnceLock<Name> = OnceLock::new();

struct Name {
    binary: String,
    typed: String,
}

impl Name {
    /// Derives the name from `argv0`. Returns `None` for the default name, and for a name that kubectl would not recognize as a plugin.
    fn of(argv0: &OsStr) -> Option<Self> {
        let binary = Path::new(argv0).file_name()?.to_str()?;
        let binary = binary.trim_end_matches(std::env::consts::EXE_SUFFIX);
        let words = binary.strip_prefix("kubectl-")?;
        let is_letter =
            |character: char| character.is_ascii_lowercase() || character.is_ascii_digit();
        let can_be_typed = |word: &str| {
            word.starts_with(is_letter)
                && word
                    .chars()
                    .all(|character| is_letter(character) || character == '_')
        };
        if binary == BINARY || !words.split('-').all(can_be_typed) {
            return None;
        }
        // To find a plugin, kubectl replaces dashes in each typed word with `_` and joins the words with `-`. Reverse that mapping.
        let words = words.replace('-', " ").replace('_', "-");
        Some(Self {
            binary: binary.to_owned(),
            typed: format!("kubectl {words}"),
        })
    }
}

/// Records the program's name from `argv0`, which is the path at which kubectl found the plugin. Call this once, before printing
/// anything.
pub fn init(argv0: &OsStr) {
    if let Some(name) = Name::of(argv0) {
        let _ = OTHER.set(name);
    }
}

/// Returns the name of the executable, such as `kubectl-chain`.
pub fn binary() -> &'static str {
    OTHER.get().map_or(BINARY, |name| name.binary.as_str())
}

/// Returns the command that runs the program, such as `kubectl chain`.
pub fn typed() -> &'static str {
    OTHER.get().map_or(TYPED, |name| name.typed.as_str())
}

/// Returns whether the program runs under a non-default name.
pub(crate) fn is_renamed() -> bool {
    OTHER.get().is_some()
}

/// Replaces `kubectl chain` in a message with the invoked name. This function is idempotent.
pub fn renamed(text: &str) -> Cow<'_, str> {
    match OTHER.get() {
        Some(name) => replaced(text, &name.typed),
        None => Cow::Borrowed(text),
    }
}

/// Adapts the suggested commands in a message. Adds the user's connection flags to them, and uses the name under which this program was
/// invoked.
pub(crate) fn localized(text: &str) -> String {
    renamed(&chain_diagnostic::suggestion::complete(text)).into_owned()
}

fn replaced<'t>(text: &'t str, typed: &str) -> Cow<'t, str> {
    let is_word = |character: char| character.is_alphanumeric() || character == '_';
    // An invoked name such as `kubectl chain-test` or `kubectl chain test` starts with the default name. Do not replace it twice.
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
