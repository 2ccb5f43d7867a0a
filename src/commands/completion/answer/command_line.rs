//! Parses an incomplete command line like clap does, but tolerates invalid and missing arguments.

use std::ffi::OsString;

use clap::{Arg, ArgAction, Command};

/// A command line, parsed up to the word being completed.
#[derive(Debug)]
pub(super) struct CommandLine<'c> {
    /// The innermost subcommand so far, or the root command.
    pub(super) command: &'c Command,
    /// The global flags inherited from parent commands.
    global: Vec<&'c Arg>,
    /// The flags before the last word.
    given: Vec<Given<'c>>,
    /// The positional arguments before the last word.
    pub(super) arguments: Vec<String>,
    /// Whether `help` precedes the command, in which case only subcommands can follow.
    pub(super) is_help: bool,
    /// What the last word is: an argument, a flag name or a flag value.
    pub(super) last: Last<'c>,
    /// The prefix that candidates must match: the last word, without a leading `--flag=`.
    pub(super) typed: String,
}

/// A flag on the command line, with its value.
#[derive(Debug)]
struct Given<'c> {
    flag: &'c Arg,
    /// Empty if the flag takes no value.
    value: String,
}

/// What the word being completed is: an argument, a flag name or a flag value.
#[derive(Debug, Clone, Copy)]
pub(super) enum Last<'c> {
    /// A command or an argument.
    Argument,
    /// The name of a flag.
    Flag,
    /// The value of a flag.
    Value(&'c Arg),
    /// A short flag with an attached value, such as `-ojson`.
    Attached(&'c Arg),
    /// The value of an unknown flag.
    Unknown,
}

/// Returns whether an argument may be given several times.
pub(super) fn is_repeatable(arg: &Arg) -> bool {
    matches!(arg.get_action(), ArgAction::Append | ArgAction::Count)
}

fn is_called(flag: &Arg, name: &str) -> bool {
    let aliases = flag.get_all_aliases().unwrap_or_default();
    flag.get_long() == Some(name) || aliases.contains(&name)
}

impl<'c> CommandLine<'c> {
    /// Parses the words after the program name. The last word is the one being completed.
    pub(super) fn read(program: &'c Command, words: &[OsString]) -> Self {
        let mut line = Self {
            command: program,
            global: Vec::new(),
            given: Vec::new(),
            arguments: Vec::new(),
            is_help: false,
            last: Last::Argument,
            typed: String::new(),
        };
        let words: Vec<String> = words
            .iter()
            .map(|word| word.to_string_lossy().into_owned())
            .collect();
        let Some((last, before)) = words.split_last() else {
            return line;
        };
        let mut waits_for_value = None;
        let mut only_arguments = false;
        for word in before {
            if let Some(flag) = waits_for_value.take() {
                line.give(flag, word);
            } else if only_arguments {
                line.arguments.push(word.clone());
            } else if word == "--" {
                only_arguments = true;
            } else if let Some(flag) = word.strip_prefix("--") {
                waits_for_value = line.long_flag(flag);
            } else if let Some(letters) =
                word.strip_prefix('-').filter(|letters| !letters.is_empty())
            {
                waits_for_value = line.short_flags(letters);
            } else {
                line.word(word);
            }
        }
        let (kind, typed) = match waits_for_value {
            Some(flag) => (Last::Value(flag), last.as_str()),
            None if only_arguments => (Last::Argument, last.as_str()),
            None => line.last_word(last),
        };
        line.last = kind;
        typed.clone_into(&mut line.typed);
        line
    }

    /// Returns all flags that the command accepts.
    pub(super) fn flags(&self) -> impl Iterator<Item = &'c Arg> {
        let command = self.command;
        // A command may redefine a global flag.
        let is_replaced = move |flag: &Arg| {
            let mut own = command.get_arguments();
            own.any(|arg| arg.get_id() == flag.get_id() && !arg.is_global_set())
        };
        let global = self.global.iter().copied();
        let global = global.filter(move |flag| !is_replaced(flag));
        let all = global.chain(command.get_arguments());
        all.filter(|arg| !arg.is_positional())
    }

    /// Returns whether `flag` is already on the command line.
    pub(super) fn has(&self, flag: &Arg) -> bool {
        self.given
            .iter()
            .any(|given| given.flag.get_id() == flag.get_id())
    }

    /// Returns the last value given for the flag with this long name.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        let mut given = self.given.iter().rev();
        given
            .find(|given| given.flag.get_long() == Some(name))
            .map(|given| given.value.as_str())
    }

    /// Returns the flags on the command line that the command `known` also defines. Each flag is formatted with its value as a single word.
    pub(super) fn flags_of(&self, known: &Command) -> Vec<String> {
        let is_known = |name: &str| {
            known
                .get_arguments()
                .any(|arg| arg.get_long() == Some(name))
        };
        let given = self.given.iter().filter_map(|given| {
            let name = given.flag.get_long().filter(|name| is_known(name))?;
            Some(if given.flag.get_action().takes_values() {
                format!("--{name}={}", given.value)
            } else {
                format!("--{name}")
            })
        });
        given.collect()
    }

    /// Returns the positional argument that the last word fills, if the command accepts another one.
    pub(super) fn next_argument(&self) -> Option<&'c Arg> {
        let shown = self.command.get_arguments();
        let shown = shown.filter(|arg| arg.is_positional() && !arg.is_hide_set());
        let mut given = self.arguments.len();
        for arg in shown {
            if given == 0 || is_repeatable(arg) {
                return Some(arg);
            }
            given = given.saturating_sub(1);
        }
        None
    }

    fn give(&mut self, flag: &'c Arg, value: &str) {
        self.given.push(Given {
            flag,
            value: value.to_owned(),
        });
    }

    /// Parses a long flag without its dashes: `name` or `name=value`. Returns the flag if it still needs a value from the next word.
    fn long_flag(&mut self, text: &str) -> Option<&'c Arg> {
        let (name, value) = match text.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (text, None),
        };
        let flag = self.flags().find(|flag| is_called(flag, name))?;
        let takes_next = flag.get_action().takes_values() && !flag.is_require_equals_set();
        if value.is_none() && takes_next {
            return Some(flag);
        }
        self.give(flag, value.unwrap_or_default());
        None
    }

    /// Parses short flags without the dash: `f`, `fVALUE`, `f=VALUE` or a group of flags. Returns the last flag if it still needs a value
    /// from the next word.
    fn short_flags(&mut self, letters: &str) -> Option<&'c Arg> {
        let mut letters = letters.chars();
        while let Some(letter) = letters.next() {
            let flag = self.flags().find(|flag| flag.get_short() == Some(letter))?;
            if !flag.get_action().takes_values() {
                self.give(flag, "");
                continue;
            }
            let value = letters.as_str();
            if value.is_empty() {
                return Some(flag);
            }
            self.give(flag, value.strip_prefix('=').unwrap_or(value));
            return None;
        }
        None
    }

    /// Records a word that is not a flag, as either a subcommand or a positional argument.
    fn word(&mut self, word: &str) {
        let command = self.command;
        if !self.arguments.is_empty() || !command.has_subcommands() {
            self.arguments.push(word.to_owned());
        } else if let Some(below) = command.find_subcommand(word) {
            let global = command.get_arguments().filter(|arg| arg.is_global_set());
            self.global.extend(global);
            self.command = below;
        } else if word == "help" && !command.is_disable_help_subcommand_set() {
            self.is_help = true;
        } else {
            self.arguments.push(word.to_owned());
        }
    }

    /// Classifies the word being completed. Call this only if the word is not the value of a preceding flag. Also returns the prefix that
    /// candidates must match. This prefix excludes `--flag=`, because the shell adds that part itself.
    fn last_word<'w>(&self, word: &'w str) -> (Last<'c>, &'w str) {
        let Some(flag) = word.strip_prefix('-') else {
            return (Last::Argument, word);
        };
        if let Some((name, value)) = flag.split_once('=') {
            let found = if let Some(name) = name.strip_prefix('-') {
                self.flags().find(|flag| is_called(flag, name))
            } else {
                let letter = name.chars().next_back();
                self.flags()
                    .find(|flag| letter.is_some() && flag.get_short() == letter)
            };
            return (found.map_or(Last::Unknown, Last::Value), value);
        }
        let mut letters = flag.chars();
        let letter = letters.next().filter(|_| !letters.as_str().is_empty());
        let attached = self.flags().find(|flag| {
            letter.is_some() && flag.get_short() == letter && flag.get_action().takes_values()
        });
        (attached.map_or(Last::Flag, Last::Attached), word)
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args as _, CommandFactory as _};

    use super::*;
    use crate::app::Cli;
    use crate::cli::connect::ConnectArgs;

    fn words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }

    /// Parses a line into its command, its arguments, the role of the last word, and the candidate prefix.
    fn read(line: &str) -> (String, String, String, String) {
        let program = Cli::command();
        let line = CommandLine::read(&program, &words(line));
        let last = match line.last {
            Last::Argument => "argument".to_owned(),
            Last::Flag => "flag".to_owned(),
            Last::Value(flag) => format!("value of {}", flag.get_id()),
            Last::Attached(flag) => format!("attached to {}", flag.get_id()),
            Last::Unknown => "unknown".to_owned(),
        };
        let command = line.command.get_name().to_owned();
        (command, line.arguments.join(" "), last, line.typed)
    }

    #[test]
    fn the_last_word_is_what_clap_would_take_it_for() {
        for (line, command, arguments, last, typed) in [
            ("", "kubectl-chain", "", "argument", ""),
            ("cre", "kubectl-chain", "", "argument", "cre"),
            ("-n team logs node0 ", "logs", "node0", "argument", ""),
            ("logs -fn team --tail=3 n", "logs", "", "argument", "n"),
            ("logs --chain ", "logs", "", "value of chain", ""),
            ("logs --chain=a", "logs", "", "value of chain", "a"),
            ("get -o ", "get", "", "value of output", ""),
            ("get -o=j", "get", "", "value of output", "j"),
            ("get -Ao=j", "get", "", "value of output", "j"),
            ("get -oj", "get", "", "attached to output", "-oj"),
            ("get -", "get", "", "flag", "-"),
            ("get --ou", "get", "", "flag", "--ou"),
            ("get --none=x", "get", "", "unknown", "x"),
            ("plugin info ", "info", "", "argument", ""),
            ("create --dry-run a ", "create", "a", "argument", ""),
            ("create --dry-run=c", "create", "", "value of dry_run", "c"),
            ("run exec -- --file ", "run", "exec --file", "argument", ""),
            ("get get ", "get", "get", "argument", ""),
            ("help crea", "kubectl-chain", "", "argument", "crea"),
        ] {
            let expected = [command, arguments, last, typed].map(ToOwned::to_owned);
            assert_eq!(<[String; 4]>::from(read(line)), expected, "{line}");
        }
    }

    #[test]
    fn flags_of_the_connection_are_found_wherever_they_stand() {
        let program = Cli::command();
        let line = words("--context a --color never get -nteam --insecure-skip-tls-verify -A ");
        let line = CommandLine::read(&program, &line);
        let known = ConnectArgs::augment_args(Command::new("connect"));
        assert_eq!(
            line.flags_of(&known),
            [
                "--context=a",
                "--namespace=team",
                "--insecure-skip-tls-verify"
            ]
        );
        assert_eq!(line.value("namespace"), Some("team"));
        assert!(line.flags().any(|flag| flag.get_long() == Some("context")));
    }
}
