//! Reads a file of any kind, decodes it, and splits it into YAML documents. Each document keeps its original line numbers.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use chain_diagnostic::diagnostic;
use plugin_yaml::{Fault, Mark, Node, YamlError, look_alike, mend};

use super::SpecError;
use super::redact::{hide_value, is_sensitive, is_sensitive_at};
use super::text::{self, DecodeError};

/// The maximum file size in bytes.
pub const MAX_BYTES: usize = plugin_yaml::MAX_BYTES;
/// The maximum number of YAML documents in a file.
const MAX_DOCUMENTS: usize = 100;
/// The maximum number of characters that an error quotes from a line.
const MAX_SHOWN_CHARS: usize = 60;

/// A decoded file that has not been parsed yet.
#[derive(Debug, Clone)]
pub struct RawFile {
    /// The file's path, or `-` for standard input.
    pub path: PathBuf,
    /// The file's contents.
    pub text: String,
}

impl RawFile {
    /// Reads `path`, or standard input for `-`. Fails if the file is unreadable, too large, or not text in a known encoding.
    pub fn read(path: &Path) -> Result<Self, SpecError> {
        let refuse = |source| SpecError::Read {
            path: path.display().to_string(),
            source,
        };
        let most = u64::try_from(MAX_BYTES).unwrap_or(u64::MAX);
        let mut bytes = Vec::new();
        // UTF-16 uses two bytes per character. Read one extra byte to detect an oversized file.
        let most = most.saturating_mul(2).saturating_add(1);
        if path == Path::new("-") {
            std::io::stdin().take(most).read_to_end(&mut bytes)
        } else {
            let file = std::fs::File::open(path).map_err(refuse)?;
            file.take(most).read_to_end(&mut bytes)
        }
        .map_err(refuse)?;
        Self::decode(path, &bytes)
    }

    /// Decodes bytes that were read from `path`. Fails if the input is too large, or not text in a known encoding.
    pub fn decode(path: &Path, bytes: &[u8]) -> Result<Self, SpecError> {
        let text = text::decode(bytes).map_err(|error| SpecError::encoding(path, &error))?;
        if text.len() > MAX_BYTES {
            return Err(SpecError::Shape {
                path: path.display().to_string(),
                cause: diagnostic!(
                    "the file is larger than the limit of {} MiB",
                    MAX_BYTES >> 20
                ),
            });
        }
        let text = text::unix_lines(text);
        Ok(Self {
            path: path.to_path_buf(),
            text: match mend(&text) {
                std::borrow::Cow::Borrowed(_) => text,
                std::borrow::Cow::Owned(mended) => mended,
            },
        })
    }

    /// Splits the file into its non-empty YAML documents. Each document is padded with leading blank lines to preserve line numbers. A
    /// file without document markers is one document. Fails if there are too many documents.
    pub fn documents(self) -> Result<Vec<Self>, SpecError> {
        if !self
            .text
            .lines()
            .any(|line| document_marker(line).is_some())
        {
            return Ok(vec![self]);
        }
        let mut all: Vec<String> = Vec::new();
        let mut open = OpenDocument::at(0);
        for (number, line) in self.text.split_inclusive('\n').enumerate() {
            match document_marker(line) {
                // A directive, such as `%YAML`, comes before the `---` of its document. So this marker does not start another document.
                Some(DocumentMarker::Begins) if open.directive && !open.has_content => {
                    open.text.push_str(line);
                }
                Some(marker) => {
                    let next = OpenDocument::at(number);
                    all.extend(std::mem::replace(&mut open, next).done());
                    // Content after `---` on the same line belongs to the new document.
                    let begins = marker == DocumentMarker::Begins
                        && has_content(line.trim_start_matches('-'));
                    open.has_content = begins;
                    open.text.push_str(if begins { line } else { "\n" });
                }
                None => {
                    open.has_content = open.has_content || has_content(line);
                    open.directive = open.directive || line.starts_with('%');
                    open.text.push_str(line);
                }
            }
            if all.len() > MAX_DOCUMENTS {
                return Err(SpecError::Shape {
                    path: self.path.display().to_string(),
                    cause: diagnostic!("the file has more than {MAX_DOCUMENTS} documents"),
                });
            }
        }
        all.extend(open.done());
        if all.is_empty() {
            all.push(String::new());
        }
        let path = self.path;
        let raw = |text| Self {
            path: path.clone(),
            text,
        };
        Ok(all.into_iter().map(raw).collect())
    }

    /// Parses the text as YAML. A syntax error includes the line and column.
    pub fn tree(&self) -> Result<Node, SpecError> {
        Node::parse(&self.text).map_err(|fault| self.refuse(&fault))
    }

    /// Converts a YAML error into an error that points at its position in this file.
    pub fn refuse(&self, error: &YamlError) -> SpecError {
        let Mark { line, column } = error.mark;
        let line_text = self
            .text
            .lines()
            .nth(line.saturating_sub(1))
            .unwrap_or_default();
        let hint = match &error.fault {
            Fault::Tab => Some("replace the tab with spaces".to_owned()),
            Fault::Documents => Some("put each document in a separate file".to_owned()),
            _ => look_alike_hint(line_text),
        };
        let may_be_secret = is_sensitive_at(&self.text, line);
        let mut message = match &error.fault {
            Fault::Anchor(_) if may_be_secret => {
                "unknown anchor; a value that starts with `*` must be in quotes".to_owned()
            }
            fault => fault.to_string(),
        };
        let excerpt = line_excerpt(line_text, may_be_secret);
        if !line_text.trim().is_empty() && excerpt != "…" {
            message = format!("{message}: `{excerpt}`");
        }
        SpecError::Value {
            place: format!("{}:{line}:{column}: ", self.path.display()),
            message: message.into(),
            hint,
        }
    }
}

/// A line that separates YAML documents. Such a line ends the document even if it occurs inside a block scalar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DocumentMarker {
    /// The document start marker `---`.
    Begins,
    /// The document end marker `...`.
    Ends,
}

fn document_marker(line: &str) -> Option<DocumentMarker> {
    let marks = [
        ("---", DocumentMarker::Begins),
        ("...", DocumentMarker::Ends),
    ];
    marks.into_iter().find_map(|(mark, marker)| {
        let rest = line.strip_prefix(mark)?;
        (rest.is_empty() || rest.starts_with([' ', '\t', '\n'])).then_some(marker)
    })
}

/// Returns whether a line has content, as opposed to being blank, a comment, a directive or a null.
fn has_content(line: &str) -> bool {
    let line = line.trim();
    !line.starts_with(['#', '%']) && !["", "~", "null"].contains(&line)
}

/// The document that is currently being read.
struct OpenDocument {
    text: String,
    has_content: bool,
    directive: bool,
}

impl OpenDocument {
    /// Starts a new document. Pads it with the given number of blank lines, so that its line numbers match the file.
    fn at(lines: usize) -> Self {
        Self {
            text: "\n".repeat(lines),
            has_content: false,
            directive: false,
        }
    }

    fn done(self) -> Option<String> {
        self.has_content.then_some(self.text)
    }
}

/// Formats a line for an error message. Truncates the line, and hides any value that may be secret. `in_secret` is true if the line is
/// nested under a sensitive YAML key, such as `password`.
pub(super) fn line_excerpt(line: &str, in_secret: bool) -> String {
    let line = if is_sensitive(line) {
        hide_value(line)
    } else if in_secret {
        // Hide the whole line. Even text that looks like a key may be the rest of a multi-line secret.
        "…".to_owned()
    } else {
        line.to_owned()
    };
    let mut short: String = line.trim_end().chars().take(MAX_SHOWN_CHARS).collect();
    if short.len() < line.trim_end().len() {
        short.push('…');
    }
    short
        .replace('\t', "\\t")
        .chars()
        .filter(|c| !c.is_control())
        .collect()
}

/// Returns a hint if the line has a character that only resembles YAML syntax, such as a typographic quote.
fn look_alike_hint(line: &str) -> Option<String> {
    let letter = line.chars().find(|letter| look_alike(*letter).is_some())?;
    let (name, meant) = look_alike(letter)?;
    Some(format!(
        "the line contains {name} (U+{:04X}) where YAML expects {meant}",
        u32::from(letter)
    ))
}

impl SpecError {
    /// Builds the error for a file that is not UTF-8.
    fn encoding(path: &Path, error: &DecodeError) -> Self {
        Self::Value {
            place: format!("{}:{}:{}: ", path.display(), error.line, error.column),
            message: "the file is not UTF-8 text".into(),
            hint: Some("save the file as UTF-8".to_owned()),
        }
    }
}
