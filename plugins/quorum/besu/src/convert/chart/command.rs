//! Finds the arguments of Besu in a container's command. The chart starts Besu from a shell script.

/// Returns the arguments of Besu, or `None` if the command may do anything else. Variables stay unexpanded.
pub fn arguments(command: &[&str]) -> Option<Vec<String>> {
    let is_shell = |program: &str| matches!(program.rsplit('/').next(), Some("sh" | "bash"));
    let mut words = match command {
        [shell, rest @ ..] if is_shell(shell) => {
            let flags = rest.iter().take_while(|word| word.starts_with('-'));
            let last = flags
                .enumerate()
                .last()
                .filter(|(_, flag)| flag.contains('c'));
            first_command(rest.get(last?.0 + 1)?)?
        }
        _ => command.iter().map(|word| (*word).to_owned()).collect(),
    };
    let is_besu = |word: &String| matches!(word.rsplit('/').next(), Some("besu" | "besu-entry.sh"));
    if words.first().is_some_and(is_besu) {
        words.remove(0);
    }
    Some(words)
}

/// Returns the words of the first command that has an effect. The lines after that command do not run while Besu runs.
///
/// `shlex` knows quotes and comments, but no operators. A word that may be an operator is therefore refused, even if it is quoted.
fn first_command(script: &str) -> Option<Vec<String>> {
    let mut line = String::new();
    for part in script.lines().chain([""]) {
        line.push_str(part);
        let Some(mut words) = shlex::split(&line) else {
            // Only a final backslash continues a line. A quote must end on its line.
            line.pop().filter(|last| *last == '\\')?;
            shlex::split(&line)?;
            continue;
        };
        line.clear();
        let is_plain = |word: &String| {
            !word.contains([';', '|', '&', '`', '<', '>'])
                && word.matches('(').count() == word.matches(')').count()
        };
        if !words.iter().all(is_plain) {
            return None;
        }
        if words.first().is_some_and(|word| word == "exec") {
            words.remove(0);
        }
        if !matches!(
            words.first().map(String::as_str),
            None | Some("set" | "echo")
        ) {
            return Some(words);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_is_read_as_the_shell_reads_it() {
        for (script, expected) in [
            ("exec\n/opt/besu/bin/besu \\\n  --a=1 \n\n", "--a=1"),
            (
                "#!/bin/sh\nset -eu\nbesu --a=\"b c\" --d 'e f'",
                "--a=b c|--d|e f",
            ),
            ("exec besu --a=1 # it's --b=2 \\\n--c=3", "--a=1"),
            ("exec besu \\\n --a=1 \\\n # --b=2 \\\n --c=3", "--a=1"),
            ("besu --a=x#y --b=c\\ d \\\n", "--a=x#y|--b=c d"),
        ] {
            let words = arguments(&["/bin/bash", "-ec", script]).unwrap();
            assert_eq!(words.join("|"), expected, "{script}");
        }
        assert_eq!(arguments(&["besu", "--a=b 'c'"]).unwrap(), ["--a=b 'c'"]);
    }

    #[test]
    fn a_script_with_an_operator_is_refused() {
        for script in [
            "besu &\nwait",
            "besu >log",
            "besu --a=$(hostname -i)",
            "besu --a='b\nc'",
            "",
        ] {
            assert_eq!(arguments(&["sh", "-c", script]), None, "{script}");
        }
        assert_eq!(arguments(&["sh", "start.sh"]), None);
    }
}
