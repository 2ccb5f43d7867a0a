//! Decides which entries of a folder are left out, with patterns in the syntax of `.gitignore`.
//!
//! `.gitignore` itself is not read, because it often lists what a build needs, such as vendored dependencies.

use cap_std::fs::Dir;
use glob::{MatchOptions, Pattern};

use super::{PackError, read};

/// The file at the root of a folder with the user's patterns.
pub const IGNORE_FILE: &str = ".chainignore";
const MAX_IGNORE_FILE_BYTES: u64 = 64 << 10;
/// The default ignore patterns. Hidden files hold version control data and credentials: `.git`, `.env`, `.npmrc`.
const DEFAULTS: [&str; 2] = [".*", "node_modules"];

/// Compiles a glob pattern.
pub(super) fn pattern(text: &str) -> Result<Pattern, PackError> {
    Pattern::new(text).map_err(|source| PackError::Pattern {
        text: text.to_owned(),
        source,
    })
}

/// Whether `pattern` matches all of `name`. Only `**` matches a `/`.
pub(super) fn matches(pattern: &Pattern, name: &str) -> bool {
    let options = MatchOptions {
        require_literal_separator: true,
        ..MatchOptions::new()
    };
    pattern.matches_with(name, options)
}

struct Rule {
    /// The prefix of the paths to which the rule applies.
    base: String,
    pattern: Pattern,
    /// Whether the rule's line starts with `!`, which includes matching files instead of ignoring them.
    includes: bool,
    /// Whether the rule's line ends with `/`, which makes it match only directories.
    only_directories: bool,
    /// Whether the pattern is matched against the whole relative path. If false, it is matched against the file name only.
    anchored: bool,
    /// A file name. If set, the rule applies only in folders that contain a file with this name.
    beside: Option<String>,
}

/// The ignore patterns for a folder, in order: the defaults, the plugin's patterns and the user's patterns. The last matching pattern
/// wins.
pub(super) struct IgnoreRules {
    root: Dir,
    rules: Vec<Rule>,
    /// The paths to include, with `/` after each name. Everything else is ignored.
    parts: Vec<String>,
}

impl IgnoreRules {
    pub(super) fn load(root: &Dir, of_plugin: &[String]) -> Result<Self, PackError> {
        let mut bytes = Vec::new();
        if root.symlink_metadata(IGNORE_FILE).is_ok() {
            let error = PackError::reading(IGNORE_FILE);
            let metadata = root.metadata(IGNORE_FILE).map_err(&error)?;
            if !metadata.is_file() || metadata.len() > MAX_IGNORE_FILE_BYTES {
                return Err(error(std::io::Error::other(
                    "expected a file of up to 64 KiB",
                )));
            }
            bytes = read(root, IGNORE_FILE, MAX_IGNORE_FILE_BYTES)?;
        }
        let text = chain_model::spec::text::decode(&bytes)
            .map_err(|error| PackError::reading(IGNORE_FILE)(error.into()))?;
        let of_plugin = of_plugin.iter().map(|line| match line.split_once(" if ") {
            Some((line, file)) => (line, Some(file)),
            None => (line.as_str(), None),
        });
        let lines = DEFAULTS
            .into_iter()
            .map(|line| (line, None))
            .chain(of_plugin);
        let lines = lines.chain(text.lines().map(|line| (line, None)));
        let lines = lines.map(|(line, beside)| (line.trim(), beside));
        let lines = lines.filter(|(line, _)| !line.is_empty() && !line.starts_with('#'));
        let rules = lines.map(|(line, beside)| {
            let body = line.strip_prefix('!').unwrap_or(line).trim_end_matches('/');
            Ok(Rule {
                base: String::new(),
                pattern: pattern(body.trim_start_matches('/'))?,
                includes: line.starts_with('!'),
                only_directories: line.ends_with('/'),
                anchored: body.contains('/'),
                beside: beside.map(str::to_owned),
            })
        });
        Ok(Self {
            root: root.try_clone()?,
            rules: rules.collect::<Result<_, PackError>>()?,
            parts: vec![String::new()],
        })
    }

    /// Like `load`, but ignores everything outside the paths in `parts`. Each folder in `parts` can have its own `.chainignore` file.
    pub(super) fn load_parts(
        root: &Dir,
        of_plugin: &[String],
        parts: Vec<String>,
    ) -> Result<Self, PackError> {
        let mut rules = Self::load(root, of_plugin)?.rules;
        for part in parts
            .iter()
            .filter(|part| !part.is_empty() && root.is_dir(part))
        {
            let own = Self::load(&root.open_dir(part)?, &[])?.rules.into_iter();
            rules.extend(own.skip(DEFAULTS.len()).map(|rule| Rule {
                base: part.clone(),
                ..rule
            }));
        }
        Ok(Self {
            root: root.try_clone()?,
            rules,
            parts,
        })
    }

    /// Returns whether a `.chainignore` file explicitly includes this exact path with a line `!PATH`.
    pub fn includes_by_path(&self, path: &str) -> bool {
        let mut rules = self.rules.iter();
        rules.any(|rule| {
            rule.includes && path.strip_prefix(&rule.base) == Some(rule.pattern.as_str())
        })
    }

    pub(super) fn ignores(&self, path: &str, is_directory: bool) -> bool {
        let prefix = format!("{path}/");
        if self.parts.iter().any(|part| part.starts_with(&prefix)) {
            return false;
        }
        if !self.parts.iter().any(|part| prefix.starts_with(part)) {
            return true;
        }
        let name = path.rsplit('/').next().unwrap_or(path);
        let decisive = self.rules.iter().rfind(|rule| {
            (is_directory || !rule.only_directories)
                && path.strip_prefix(&rule.base).is_some_and(|path| {
                    matches(&rule.pattern, if rule.anchored { path } else { name })
                })
                && rule.beside.as_ref().is_none_or(|file| {
                    self.root
                        .is_file(std::path::Path::new(path).with_file_name(file))
                })
        });
        decisive.is_some_and(|rule| !rule.includes)
    }
}
