//! Reads an unfinished command line as clap would read it, and forgives what is wrong or missing.

use std::ffi::OsString;

use clap::{Arg, ArgAction, Command};

/// A command line up to the word that is completed.
#[derive(Debug)]
pub(super) struct CommandLine<'c> {
    /// The command that is typed, or the program itself.
    pub(super) command: &'c Command,
    /// The flags of the commands above it that hold for all below.
    global: Vec<&'c Arg>,
    /// The flags before the last word.
    given: Vec<Given<'c>>,
    /// The words before the last one that are neither commands nor flags.
    pub(super) arguments: Vec<String>,
    /// Whether `help` stands before the command: then only commands follow.
    pub(super) is_help: bool,
    /// What the last word is.
    pub(super) last: Last<'c>,
    /// What a candidate begins with: the last word, without a flag and `=` at its beginning.
    pub(super) typed: String,
}

/// A flag that was given.
#[derive(Debug)]
struct Given<'c> {
    flag: &'c Arg,
    /// "" for one that takes none.
    value: String,
}

/// What the last word is.
#[derive(Debug, Clone, Copy)]
pub(super) enum Last<'c> {
    /// A command or an argument.
    Argument,
    /// The name of a flag.
    Flag,
    /// The value of a flag.
    Value(&'c Arg),
    /// A short flag and its value in one: `-ojson`.
    Attached(&'c Arg),
    /// The value of a flag that there is not.
    Unknown,
}

/// Whether an argument may be given several times.
pub(super) fn is_repeatable(arg: &Arg) -> bool {
    matches!(arg.get_action(), ArgAction::Append | ArgAction::Count)
}

fn is_called(flag: &Arg, name: &str) -> bool {
    let aliases = flag.get_all_aliases().unwrap_or_default();
    flag.get_long() == Some(name) || aliases.contains(&name)
}

impl<'c> CommandLine<'c> {
    /// Reads the words behind the program's name. The last is the one that is completed.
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
            } else if let Some(letters) = word.strip_prefix('-').filter(|it| !it.is_empty()) {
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

    /// All flags that the command takes.
    pub(super) fn flags(&self) -> impl Iterator<Item = &'c Arg> {
        let command = self.command;
        // A command may give a global flag its own meaning.
        let is_replaced = move |flag: &Arg| {
            let mut own = command.get_arguments();
            own.any(|arg| arg.get_id() == flag.get_id() && !arg.is_global_set())
        };
        let global = self.global.iter().copied();
        let global = global.filter(move |flag| !is_replaced(flag));
        let all = global.chain(command.get_arguments());
        all.filter(|arg| !arg.is_positional())
    }

    /// Whether a flag was given already.
    pub(super) fn has(&self, flag: &Arg) -> bool {
        self.given
            .iter()
            .any(|given| given.flag.get_id() == flag.get_id())
    }

    /// The value that was given last for a flag, by its long name.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        let mut given = self.given.iter().rev();
        given
            .find(|given| given.flag.get_long() == Some(name))
            .map(|given| given.value.as_str())
    }

    /// The given flags that are among `known`, each as one word.
    pub(super) fn flags_of(&self, known: &Command) -> Vec<String> {
        let is_known = |name: &str| known.get_arguments().any(|it| it.get_long() == Some(name));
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

    /// The argument that the last word is, if the command takes one more.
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

    /// Reads `name` or `name=value`. Returns the flag, if its value is the next word.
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

    /// Reads `f`, `fVALUE`, `f=VALUE` or the letters of several flags. Returns the last flag, if its value is the next word.
    fn short_flags(&mut self, letters: &str) -> Option<&'c Arg> {
        let mut letters = letters.chars();
        while let Some(letter) = letters.next() {
            let flag = self.flags().find(|it| it.get_short() == Some(letter))?;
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

    /// A word that is no flag: a command below this one, else an argument.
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

    /// What a last word is that no flag waits for, and the part of it that candidates begin with. Shells put a flag and `=`
    /// before a candidate themselves.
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

    /// What is read of a line: command, arguments, kind of the last word, and what candidates begin with.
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
