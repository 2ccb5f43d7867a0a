//! The script that kubectl runs to complete the arguments of `kubectl chain`.

use super::answer::REQUEST;

/// The comment that identifies a script written by this program, regardless of its version and name.
const MARK: &str = "# chain.dev/completion";

/// Returns the completion script for an executable named `binary`, such as `kubectl-chain`. The script looks for the executable in the
/// script's own folder first, and then on PATH.
pub fn script(binary: &str) -> String {
    format!(
        "#!/bin/sh
{MARK}: kubectl asks this script how to complete `{binary}`.
program=${{0%/*}}/{binary}
[ -x \"$program\" ] || program={binary}
exec \"$program\" {REQUEST} \"$@\"
"
    )
}

/// Returns the file name that kubectl looks for: `kubectl_complete-chain` for `kubectl-chain`.
pub fn file_name(binary: &str) -> String {
    binary.replacen('-', "_complete-", 1)
}

/// Returns whether this program wrote the script in `content`.
pub fn is_ours(content: &[u8]) -> bool {
    content
        .split(|byte| *byte == b'\n')
        .any(|line| line.starts_with(MARK.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubectl_finds_the_script_by_its_name() {
        assert_eq!(file_name("kubectl-chain"), "kubectl_complete-chain");
        assert_eq!(file_name("kubectl-my-chain"), "kubectl_complete-my-chain");
    }

    #[test]
    fn a_script_is_known_again_and_runs_its_program() {
        let text = script("kubectl-blockchain");
        assert!(text.starts_with("#!/bin/sh\n"), "{text}");
        assert!(text.contains("/kubectl-blockchain\n"), "{text}");
        assert!(
            text.ends_with("exec \"$program\" __complete \"$@\"\n"),
            "{text}"
        );
        assert!(is_ours(text.as_bytes()));
        assert!(!is_ours(b"#!/bin/sh\nexec other-chain __complete \"$@\"\n"));
    }
}
