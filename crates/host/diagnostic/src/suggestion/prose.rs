//! Finds suggested commands in messages from plugins, and adds flags such as `--context` and `-n`. Plugins cannot add these flags, because
//! they do not know how the user connects to the cluster.

use std::borrow::Cow;

use super::{Scope, split_at_separator};

/// Subcommands of `kubectl chain` that work on an existing chain.
const CHAIN_VERBS: &str = "apply backup connect cp dashboard delete describe diff doctor events exec export graph history logs metrics \
    port-forward repair report restart rollback rotate run scale set start status stop take-over test wait";
/// The other subcommands of `kubectl chain` that connect to a cluster.
const OTHER_VERBS: &str = "create get join list restore";
/// Subcommands of `kubectl` that hints use.
const KUBECTL_VERBS: &str = "annotate apply create delete describe edit exec get label logs patch port-forward rollout scale";
/// Common English words. If such a word follows a command that has no backticks, the word probably belongs to the surrounding sentence.
const PROSE: &str = "a again and are can does first for here if in is it of on or shows lists that the them then there this to \
    what when which who why will with";

fn is_in(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|listed| listed == word)
}

/// Adds the connection flags of the running command to each command in `text` that lacks them. A command without `-n` also gets
/// `--chain`. A command with the placeholder `-n NAMESPACE` is meant for another party, and stays as it is.
pub fn complete(text: &str) -> Cow<'_, str> {
    if text.contains("kubectl ") {
        Cow::Owned(complete_in(text, &Scope::current()))
    } else {
        Cow::Borrowed(text)
    }
}

fn complete_in(text: &str, scope: &Scope) -> String {
    let mut out = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("kubectl ") {
        let is_quoted = before.ends_with('`');
        let is_chain = after.starts_with("chain ");
        let after = after.strip_prefix("chain ").unwrap_or(after);
        out.extend([before, "kubectl ", if is_chain { "chain " } else { "" }]);
        let (command, following) = after.split_at(command_length(after, is_quoted));
        let words: Vec<&str> = command.split(' ').collect();
        let (own, passed_on) = split_at_separator(&words);
        let flags = flags_for(own, is_chain, scope);
        let flags = flags.iter().map(String::as_str);
        let (own, passed_on) = (own.iter().copied(), passed_on.iter().copied());
        // If the end of the command is unclear, insert the flags directly after the subcommand, where they are always valid.
        let is_prose = !is_quoted && own.clone().any(|word| is_in(PROSE, word));
        let position = if is_prose { 1 } else { words.len() };
        let start = own.clone().take(position).chain(flags);
        let words: Vec<&str> = start.chain(own.skip(position)).chain(passed_on).collect();
        out.push_str(&words.join(" "));
        rest = following;
    }
    out + rest
}

/// Returns the length of the command at the start of `text`.
fn command_length(text: &str, is_quoted: bool) -> usize {
    let shell = ["`", "\n", " |", " >", " &&", " kubectl "];
    let sentence = ["; ", ", ", ". ", ": ", " (", ")", "  "];
    let delimiters = shell.iter().chain(sentence.iter().filter(|_| !is_quoted));
    let mut open_quote = None;
    for (index, letter) in text.char_indices() {
        let (before, rest) = text.split_at(index);
        match open_quote {
            Some(quote) if letter == quote => open_quote = None,
            Some(_) if letter != '\n' => {}
            None if "'\"".contains(letter) && !before.ends_with(char::is_alphanumeric) => {
                open_quote = Some(letter);
            }
            _ if delimiters.clone().any(|end| rest.starts_with(end)) => return index,
            _ => {}
        }
    }
    text.len()
}

fn flags_for(arguments: &[&str], is_chain: bool, scope: &Scope) -> Vec<String> {
    let verb = arguments.first().copied().unwrap_or_default();
    let is_known = if is_chain {
        is_in(CHAIN_VERBS, verb) || is_in(OTHER_VERBS, verb)
    } else {
        // Require an argument after the subcommand. A bare `kubectl apply` only mentions the command in a sentence, so it needs no flags.
        is_in(KUBECTL_VERBS, verb) && arguments.get(1).is_some_and(|word| !is_in(PROSE, word))
    };
    if !is_known || arguments.windows(2).any(|pair| pair == ["-n", "NAMESPACE"]) {
        return Vec::new();
    }
    let selects_chain = |name: &str| {
        let selectors = [name, "--chain", "-n", "-f", "-A", "--stack", "--help"];
        arguments.iter().any(|word| selectors.contains(word))
    };
    let chain = scope.chain.as_deref();
    let chain = chain.filter(|name| is_chain && is_in(CHAIN_VERBS, verb) && !selects_chain(name));
    let chain = chain.map(|name| format!("--chain {}", super::quote(name)));
    let mut scope = scope.clone();
    if !is_chain {
        scope.folder.clear();
    }
    let flags = chain.into_iter().chain(scope.missing_flags(arguments));
    flags.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_in_text_get_the_flags_once() {
        let scope = Scope {
            identity: Vec::new(),
            server: Vec::new(),
            ..super::super::tests::scope()
        };
        for (text, expected) in [
            (
                "run: kubectl chain run bring-up\nor wait",
                "run: kubectl chain run bring-up --chain demo FLAGS\nor wait",
            ),
            (
                "run: kubectl chain rotate node0",
                "run: kubectl chain rotate node0 --chain demo FLAGS",
            ),
            (
                "see `kubectl chain status demo` and `kubectl get pods`",
                "see `kubectl chain status demo FLAGS` and `kubectl get pods FLAGS`",
            ),
            (
                "kubectl chain status lists them; then kubectl chain apply demo, again",
                "kubectl chain status --chain demo FLAGS lists them; then kubectl chain apply demo FLAGS, again",
            ),
            (
                "kubectl chain run call args='[1, 2]' > out",
                "kubectl chain run call args='[1, 2]' --chain demo FLAGS > out",
            ),
            (
                "kubectl chain exec node0 -- ls -n",
                "kubectl chain exec node0 --chain demo FLAGS -- ls -n",
            ),
            (
                "kubectl chain repair node0 --chain other -n b",
                "kubectl chain repair node0 --chain other -n b --context west",
            ),
        ] {
            let expected = expected.replace("FLAGS", "--context west -n staging");
            assert_eq!(complete_in(text, &scope), expected);
            assert_eq!(complete_in(&expected, &scope), expected);
        }
    }

    #[test]
    fn other_text_is_unchanged() {
        for text in [
            "the name is reserved for kubectl chain",
            "kubectl chain sets this label",
            "a volume for kubectl apply and --storage-claim",
            "run: kubectl chain plugin list",
            "run: kubectl chain restore --help",
            "the other party runs: kubectl chain run channel-sign main -n NAMESPACE",
        ] {
            assert_eq!(complete_in(text, &super::super::tests::scope()), text);
        }
    }
}
