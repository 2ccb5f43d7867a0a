//! Collects notes for the user about the converted files, such as which key has no effect, on which line, and why.
//!
//! The converter marks each YAML key when it reads the key. At the end, every unmarked key produces a note.
//! A mark refers to a position in the text. So if one profile uses a YAML anchor, the anchored value counts as read in all profiles.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Diagnostic, Diagnostics, Severity, warning};
use fabric_service::fault::refuse_with;
use plugin_yaml::Kind;

use super::place::{Id, Place};

/// The diagnostic code of all notes.
const CODE: &str = "convert";

/// The maximum number of items in a list, and of profiles.
pub const MOST: usize = 1000;

/// The top-level sections of `configtx.yaml` that only hold shared definitions. Profiles refer to these definitions through YAML aliases.
const SHARED: [&str; 5] = [
    "Capabilities",
    "Application",
    "Orderer",
    "Channel",
    "Resources",
];

/// The notes about all files.
#[derive(Debug, Default)]
pub struct Notes {
    files: Vec<String>,
    read: BTreeSet<Id>,
    ignored: BTreeSet<Id>,
    said: BTreeSet<(Id, String)>,
    all: Vec<(usize, usize, Diagnostic)>,
}

impl Notes {
    /// Creates an empty set of notes for the named files.
    pub fn new(files: Vec<String>) -> Self {
        Self {
            files,
            ..Self::default()
        }
    }

    /// Returns the value of a key, and marks the key as read.
    pub fn take<'a>(&mut self, at: &Place<'a>, key: &str) -> Option<Place<'a>> {
        let place = at.get(key)?;
        self.read.insert(place.id());
        Some(place)
    }

    /// Records that the converter has read a YAML key, so that the key is not reported as unused.
    pub fn mark(&mut self, place: &Place<'_>) {
        self.read.insert(place.id());
    }

    /// Reads a key as a string. A number is also accepted.
    pub fn text<'a>(
        &mut self,
        at: &Place<'a>,
        key: &str,
    ) -> Result<Option<(&'a str, Place<'a>)>, Diagnostics> {
        let Some(place) = self.take(at, key) else {
            return Ok(None);
        };
        match place.node.text() {
            Some(text) => Ok(Some((text, place))),
            None => Err(self.refuse(&place, "expected a string", "")),
        }
    }

    /// Reads a YAML key as a number. The argument `most` is the maximum allowed value.
    pub fn number<'a>(
        &mut self,
        at: &Place<'a>,
        key: &str,
        most: u64,
    ) -> Result<Option<(u64, Place<'a>)>, Diagnostics> {
        let Some(place) = self.take(at, key) else {
            return Ok(None);
        };
        match place.node.number() {
            Some(number) if number <= most => Ok(Some((number, place))),
            _ => {
                let message = format!("expected a number from 0 to {most}");
                Err(self.refuse(&place, &message, ""))
            }
        }
    }

    /// Reads a key as a Boolean.
    pub fn boolean(&mut self, at: &Place<'_>, key: &str) -> Result<Option<bool>, Diagnostics> {
        let Some(place) = self.take(at, key) else {
            return Ok(None);
        };
        match place.node.boolean() {
            Some(value) => Ok(Some(value)),
            None => Err(self.refuse(&place, "expected `true` or `false`", "")),
        }
    }

    /// Reads a key as a list. A single mapping counts as a one-item list, and an empty mapping as an empty list.
    pub fn list<'a>(&mut self, at: &Place<'a>, key: &str) -> Result<Vec<Place<'a>>, Diagnostics> {
        let Some(place) = self.take(at, key) else {
            return Ok(Vec::new());
        };
        match &place.node.kind {
            Kind::List(items) if items.len() > MOST => {
                let message = format!("expected a list of at most {MOST} items");
                Err(self.refuse(&place, &message, ""))
            }
            Kind::List(_) => Ok(place.items()),
            Kind::Map(entries) if entries.is_empty() => Ok(Vec::new()),
            // Fabric's Go parsers accept a single value in place of a list.
            _ => Ok(vec![place]),
        }
    }

    /// Reads a key as a list of strings. A single string counts as a one-item list.
    pub fn words<'a>(
        &mut self,
        at: &Place<'a>,
        key: &str,
    ) -> Result<Vec<(&'a str, Place<'a>)>, Diagnostics> {
        if let Some(place) = at.get(key)
            && let Some(text) = place.node.text()
        {
            self.mark(&place);
            return Ok(vec![(text, place)]);
        }
        let items = self.list(at, key)?.into_iter();
        items
            .map(|place| match place.node.text() {
                Some(text) => Ok((text, place)),
                None => Err(self.refuse(&place, "expected a string", "")),
            })
            .collect()
    }

    /// Reads a key as a mapping. An empty list counts as a missing key.
    pub fn map<'a>(&mut self, at: &Place<'a>, key: &str) -> Result<Option<Place<'a>>, Diagnostics> {
        let Some(mut place) = self.take(at, key) else {
            return Ok(None);
        };
        match place.items().as_slice() {
            // Fabric's Go parsers also accept a one-item list in place of a mapping.
            [only] => place = only.clone(),
            [] if matches!(place.node.kind, Kind::List(_)) => return Ok(None),
            _ => {}
        }
        self.is_map(&place)?;
        Ok(Some(place))
    }

    /// Fails if the value is not a mapping.
    pub fn is_map(&self, place: &Place<'_>) -> Result<(), Diagnostics> {
        match &place.node.kind {
            Kind::Map(_) => Ok(()),
            _ => Err(self.refuse(place, "expected a mapping", "")),
        }
    }

    /// Warns that a key and everything under it have no effect.
    pub fn ignore(&mut self, place: &Place<'_>, reason: &str, hint: &str) {
        if self.ignored.insert(place.id()) {
            self.warn(place, reason, hint);
        }
    }

    /// Adds a warning about a value that was read.
    pub fn warn(&mut self, place: &Place<'_>, reason: &str, hint: &str) {
        self.add(place, Severity::Warning, reason, hint);
    }

    /// Adds an informational note about a location in a file.
    pub fn inform(&mut self, place: &Place<'_>, message: &str) {
        self.add(place, Severity::Info, message, "");
    }

    /// Adds an informational note about the files as a whole.
    pub fn inform_about_all(&mut self, message: &str) {
        let note = Diagnostic {
            severity: Severity::Info,
            ..warning(CODE, "", message)
        };
        self.all.push((usize::MAX, usize::MAX, note));
    }

    fn add(&mut self, place: &Place<'_>, severity: Severity, reason: &str, hint: &str) {
        // Several profiles may refer to the same value; report it once.
        if !self.said.insert((place.id(), reason.to_owned())) {
            return;
        }
        let message = self.located(place, reason);
        let note = Diagnostic {
            severity,
            hint: (!hint.is_empty()).then(|| hint.to_owned()),
            ..warning(CODE, &place.pointer, message)
        };
        self.all.push((place.file, place.mark.line, note));
    }

    fn located(&self, place: &Place<'_>, reason: &str) -> String {
        let file = self.files.get(place.file).map_or("", String::as_str);
        let (line, pointer) = (place.mark.line, &place.pointer);
        let colon = if pointer.is_empty() { "" } else { ": " };
        format!("{file} line {line}: {pointer}{colon}{reason}")
    }

    /// Returns the error for an invalid value, with its file location.
    pub fn refuse(&self, place: &Place<'_>, message: &str, hint: &str) -> Diagnostics {
        let mut all = refuse_with(CODE, &place.pointer, self.located(place, message), hint);
        for one in all.iter_mut().filter(|_| hint.is_empty()) {
            one.hint = None;
        }
        all
    }

    /// Warns about every key of a file that was not read.
    pub fn report_unread(&mut self, at: &Place<'_>) {
        for item in at.items() {
            if !self.ignored.contains(&item.id()) {
                self.report_unread(&item);
            }
        }
        for (_, place) in at.entries() {
            let id = place.id();
            if self.ignored.contains(&id) || place.node.is_null() {
                continue;
            }
            if self.read.contains(&id) || self.known_below(&place) {
                self.report_unread(&place);
                continue;
            }
            let section = place.pointer.split('/').nth(1).unwrap_or_default();
            let shared = |name: &&str| name.eq_ignore_ascii_case(section);
            let reason = if SHARED.iter().any(shared) {
                "ignored: no converted profile refers to it"
            } else {
                "ignored: unknown key"
            };
            self.ignore(&place, reason, "");
        }
    }

    fn known_below(&self, at: &Place<'_>) -> bool {
        let entries = at.entries().into_iter().map(|(_, place)| place);
        entries.chain(at.items()).any(|place| {
            let id = place.id();
            self.read.contains(&id) || self.ignored.contains(&id) || self.known_below(&place)
        })
    }

    /// Returns all notes, sorted by file and line.
    pub fn done(mut self) -> Diagnostics {
        self.all.sort_by_key(|(file, line, _)| (*file, *line));
        self.all.into_iter().map(|(_, _, note)| note).collect()
    }
}
