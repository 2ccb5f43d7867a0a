//! Completion candidates and their output format for kubectl: one `VALUE<tab>DESCRIPTION` line per candidate, then a `:DIRECTIVE` line
//! for the shell.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use crate::ui::{program, sanitize};

/// The shell adds no space after a single candidate. These directive values come from Cobra, kubectl's command-line library.
const NO_SPACE: u8 = 2;
/// The shell offers no files.
const NO_FILES: u8 = 4;
/// The candidates are file extensions, and the shell offers the matching files.
const FILES_BY_ENDING: u8 = 8;
/// The shell offers folders.
const FOLDERS: u8 = 16;

/// The files that the shell should offer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Files {
    /// No files.
    #[default]
    None,
    /// Any file, if no candidate matches.
    Any,
    /// Only folders.
    Folders,
    /// Plugin files (`.wasm`).
    Plugins,
}

/// The completion candidates for one word.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Candidates {
    /// Maps each value to its description, which may be empty.
    all: BTreeMap<String, String>,
    files: Files,
}

impl Candidates {
    /// Creates an empty set that lets the shell offer `files`.
    pub(super) fn files(files: Files) -> Self {
        Self {
            all: BTreeMap::new(),
            files,
        }
    }

    /// Adds a candidate. If the value is already present, keeps its first description.
    pub(super) fn add(&mut self, value: impl Into<String>, about: impl Into<String>) {
        self.all.entry(value.into()).or_insert_with(|| about.into());
    }

    /// Adds the candidates of another set (`others`). If this set offers no files yet, also copies the other set's choice of which files to
    /// offer.
    pub(super) fn append(&mut self, others: Self) {
        for (value, about) in others.all {
            self.add(value, about);
        }
        if self.files == Files::None {
            self.files = others.files;
        }
    }

    /// Prefixes each candidate with the part of the word that is already typed, such as `-o` or `name=`.
    #[must_use]
    pub(super) fn behind(self, before: &str) -> Self {
        let all = self.all.into_iter();
        Self {
            all: all
                .map(|(value, about)| (format!("{before}{value}"), about))
                .collect(),
            files: self.files,
        }
    }

    /// Appends a suffix to each candidate, such as the colon before a path.
    #[must_use]
    pub(super) fn followed_by(self, after: &str) -> Self {
        let all = self.all.into_iter();
        Self {
            all: all
                .map(|(value, about)| (format!("{value}{after}"), about))
                .collect(),
            files: self.files,
        }
    }

    /// Removes the given values.
    #[must_use]
    pub(super) fn without(mut self, values: &[String]) -> Self {
        self.all.retain(|value, _| !values.contains(value));
        self
    }

    /// Keeps the candidates that start with the prefix `typed`, and formats them for kubectl. Omits candidates with special shell
    /// characters, because the Bash completion of kubectl before 1.34 expands `$(...)` in a candidate.
    pub(super) fn answer(&self, typed: &str) -> String {
        if self.files == Files::Plugins {
            return format!("wasm\n:{FILES_BY_ENDING}\n");
        }
        let is_plain = |c: char| c.is_alphanumeric() || "-_.,:=/@+%".contains(c);
        let fits = |value: &str| {
            value.starts_with(typed) && !value.is_empty() && value.chars().all(is_plain)
        };
        let mut text = String::new();
        let mut is_unfinished = true;
        for (value, about) in self.all.iter().filter(|(value, _)| fits(value)) {
            is_unfinished &= value.ends_with(['=', ':']);
            text.push_str(value);
            let about = sanitize::one_line(about);
            if !about.is_empty() {
                text.push('\t');
                text.push_str(&program::renamed(&about));
            }
            text.push('\n');
        }
        let directive = match self.files {
            Files::Any if is_unfinished && !text.is_empty() => NO_SPACE,
            Files::Any | Files::Plugins => 0,
            Files::Folders => FOLDERS,
            Files::None if is_unfinished && !text.is_empty() => NO_SPACE | NO_FILES,
            Files::None => NO_FILES,
        };
        let _ = writeln!(text, ":{directive}");
        text
    }

    /// Returns the values without their descriptions.
    #[cfg(test)]
    pub(super) fn values(&self) -> Vec<&str> {
        self.all.keys().map(String::as_str).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn candidates(all: &[(&str, &str)]) -> Candidates {
        let mut candidates = Candidates::default();
        for (value, about) in all {
            candidates.add(*value, *about);
        }
        candidates
    }

    #[test]
    fn only_what_begins_as_typed_is_told() {
        let all = candidates(&[("get", "List\tchains\nor one"), ("logs", ""), ("get", "x")]);
        assert_eq!(all.answer(""), "get\tList chains or one\nlogs\n:4\n");
        assert_eq!(all.answer("l"), "logs\n:4\n");
        assert_eq!(all.answer("x"), ":4\n");
    }

    #[test]
    fn no_space_follows_a_name_that_waits_for_its_value() {
        let all = candidates(&[("block=", ""), ("json=", "as JSON"), ("node0", "")]);
        assert_eq!(all.answer("j"), "json=\tas JSON\n:6\n");
        assert!(all.answer("").ends_with(":4\n"));
    }

    #[test]
    fn a_name_that_is_more_than_it_shows_is_left_out() {
        let all = candidates(&[
            ("a\nb", ""),
            ("c\td", ""),
            ("e\u{1b}[2Jf", ""),
            ("", ""),
            ("$(touch)", ""),
            ("`touch`", ""),
            ("h;i", ""),
            ("j k", ""),
            ("*", ""),
            ("g", "\u{1b}]0;title\u{7}node"),
        ]);
        assert_eq!(all.answer(""), "g\tnode\n:4\n");
    }

    #[test]
    fn files_are_for_the_shell_to_find() {
        assert_eq!(Candidates::files(Files::Any).answer("./x"), ":0\n");
        assert_eq!(Candidates::files(Files::Folders).answer(""), ":16\n");
        assert_eq!(Candidates::files(Files::Plugins).answer(""), "wasm\n:8\n");
        let mut nodes = Candidates::files(Files::Any);
        nodes.append(candidates(&[("node0", "")]).followed_by(":"));
        assert_eq!(nodes.answer("no"), "node0:\n:2\n", "a path follows");
        let behind = candidates(&[("json", "")]).behind("-o");
        assert_eq!(behind.answer("-oj"), "-ojson\n:4\n");
    }
}
