//! The errors of the YAML reader, with the position and a message for the person who wrote the file.

use granit_parser::{ErrorKind, ScanError};
use thiserror::Error;

use crate::{MAX_DEPTH, MAX_NODES, MAX_TEXT, Mark};

/// Why a text cannot be read as YAML.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("line {}, column {}: {fault}", .mark.line, .mark.column)]
pub struct YamlError {
    /// The position of the error.
    pub mark: Mark,
    /// The kind of error.
    pub fault: Fault,
}

/// The kinds of YAML error.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Fault {
    /// The text has a syntax error.
    #[error("{0}")]
    Syntax(String),
    /// A tab in the indentation, or after the dash of a list.
    #[error("a tab is not allowed in YAML indentation")]
    Tab,
    /// A key that occurs twice in one map.
    #[error("duplicate key {key:?}, first defined on line {first}")]
    Duplicate {
        /// The duplicated key.
        key: String,
        /// The line of the first occurrence.
        first: usize,
    },
    /// A key that is a list or a map.
    #[error("a key must be a string, not a list or map")]
    Key,
    /// A merge key whose value is neither a map nor a list of maps.
    #[error("the value of `<<` must be a map or a list of maps")]
    Merge,
    /// An alias refers to an undefined anchor.
    #[error("anchor `&{0}` is not defined")]
    Anchor(String),
    /// An alias is inside the node that it refers to.
    #[error("an alias cannot be used inside its own anchor")]
    Loop,
    /// The text has more than one non-empty document.
    #[error("expected one YAML document, found a second")]
    Documents,
    /// The file exceeds the size limit.
    #[error("the file is too large: {0} MB, the limit is {most} MB", most = crate::MAX_BYTES / 1_000_000)]
    Bytes(usize),
    /// The file exceeds the nesting limit.
    #[error("the file is nested deeper than {MAX_DEPTH} levels")]
    Deep,
    /// The file has too many values, usually because of aliases.
    #[error("the file has more than {MAX_NODES} values after expanding aliases")]
    Values,
    /// The file's aliases expand to too much text.
    #[error("aliases expand to more than {most} MB of text", most = MAX_TEXT / 1_000_000)]
    Text,
}

impl Fault {
    pub(crate) const fn at(self, mark: Mark) -> YamlError {
        YamlError { mark, fault: self }
    }
}

impl From<&ScanError> for YamlError {
    fn from(error: &ScanError) -> Self {
        let fault = match error.kind() {
            ErrorKind::TabNotAllowed
            | ErrorKind::TabInBlockIndentation
            | ErrorKind::TabInIndentation
            | ErrorKind::TabInPlainScalar
            | ErrorKind::TabAtBlockScalarStart => Fault::Tab,
            ErrorKind::RecursionLimitExceeded => Fault::Deep,
            kind => Fault::Syntax(plain(kind, error)),
        };
        fault.at(Mark::of(error.marker()))
    }
}

/// Returns the message for a syntax error. Uses the parser's message unless a clearer one is listed here.
fn plain(kind: &ErrorKind, error: &ScanError) -> String {
    let text = match kind {
        ErrorKind::MappingValueNotAllowed
        | ErrorKind::InvalidColonPlacement
        | ErrorKind::InvalidMappingValueWhitespace => {
            "a second `:` is not allowed here; quote values that contain `: `"
        }
        ErrorKind::ExpectedBlockMappingKey | ErrorKind::InvalidIndentation => {
            "the indentation does not match the keys above"
        }
        ErrorKind::ExpectedBlockSequenceEntry => "the indentation does not match the list above",
        ErrorKind::SimpleKeyExpected | ErrorKind::InvalidSimpleKey => "expected `: ` after the key",
        ErrorKind::UnclosedQuotedScalar => "missing closing quote",
        ErrorKind::UnclosedFlowCollection { open } => {
            return format!("`{open}` is not closed");
        }
        ErrorKind::MismatchedFlowCollectionEnd { open, close } => {
            return format!("unexpected `{close}`: `{open}` is not closed");
        }
        ErrorKind::MisplacedFlowCollectionEnd => "unmatched closing bracket",
        ErrorKind::UnexpectedEofFlowSequence | ErrorKind::ExpectedFlowSequenceSeparator => {
            "expected `,` or `]`"
        }
        ErrorKind::UnexpectedEofFlowMapping | ErrorKind::ExpectedFlowMappingSeparator => {
            "expected `,` or `}`"
        }
        ErrorKind::UnexpectedCharacter { character } => {
            return format!(
                "a value that starts with `{}` must be quoted",
                character.escape_default()
            );
        }
        ErrorKind::UnknownQuotedScalarEscape => {
            "unknown escape sequence: inside double quotes, write a backslash as `\\\\`"
        }
        ErrorKind::BlockSequenceEntryNotAllowed => "a list is not allowed here",
        ErrorKind::DocumentIndicatorInQuotedScalar => {
            "missing closing quote before the end of the document"
        }
        _ => return error.info(),
    };
    text.to_owned()
}
