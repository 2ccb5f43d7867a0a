//! [`Diagnostic`], and its conversion from errors.

use std::error::Error;
use std::path::PathBuf;
use std::{fmt, io};

use crate::expansion::ErrorType;
use crate::{AsHints, Text, diagnostic};

/// A message for the user, with hints and a cause. Build it with [`diagnostic!`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[must_use]
pub struct Diagnostic {
    /// What happened.
    pub message: Text,
    /// What the user can do, without duplicates.
    pub hints: Vec<Text>,
    cause: Option<Box<Diagnostic>>,
}

/// A value that describes itself with a message and hints. Derive it for every error of the host.
pub trait Diagnose {
    /// Returns the message and the hints, without the causes.
    fn diagnose(&self) -> Diagnostic;

    /// Returns the message and its hints as plain text, for tests and for programs without the CLI's printer.
    fn with_hints(&self) -> String {
        let Diagnostic { message, hints, .. } = self.diagnose();
        hints.iter().fold(message.to_string(), |text, hint| {
            format!("{text}\nhint: {hint}")
        })
    }
}

impl Diagnostic {
    /// Adds hints below the existing ones.
    pub fn hint(mut self, hints: impl AsHints) -> Self {
        for hint in hints.to_hints() {
            if !self.hints.contains(&hint) {
                self.hints.push(hint);
            }
        }
        self
    }

    /// Sets the cause.
    pub fn caused_by(self, cause: &(dyn Error + 'static)) -> Self {
        let cause = Some(Box::new(with_causes(cause)));
        Self { cause, ..self }
    }

    /// Appends another message to this message, and its hints to these hints.
    pub fn push(&mut self, other: impl Into<Self>) {
        let other = other.into();
        self.message.0.extend(other.message.0);
        *self = std::mem::take(self).hint(other.hints);
    }
}

/// Describes an error and its causes in one message: `outer: inner: innermost`. Skips a cause that the preceding text already contains.
/// The hints of a cause come first, because the user must fix the cause first.
pub fn with_causes(error: &(dyn Error + 'static)) -> Diagnostic {
    let outer = error.diagnose();
    let Some(cause) = error.source().map(with_causes) else {
        return outer;
    };
    let mut message = outer.message;
    for cause in std::iter::successors(error.source(), |cause| (*cause).source()) {
        let cause = cause.diagnose().message;
        if !message.to_string().contains(&cause.to_string()) {
            message = crate::text!("{message}: {cause}");
        }
    }
    Diagnostic { message, ..cause }.hint(outer.hints)
}

/// Joins items with line breaks.
pub fn lines(items: impl IntoIterator<Item: Into<Diagnostic>>) -> Diagnostic {
    let mut items = items.into_iter().map(Into::into);
    let mut joined = items.next().unwrap_or_default();
    items.for_each(|item: Diagnostic| joined.push(diagnostic!("\n{item}")));
    joined
}

/// Starts an indented line for each item.
pub fn indented(items: impl IntoIterator<Item: Into<Diagnostic>>) -> Diagnostic {
    let mut list = Diagnostic::default();
    for item in items {
        let item: Diagnostic = item.into();
        list.push(diagnostic!("\n  {item}"));
    }
    list
}

impl<T: Into<Text>> From<T> for Diagnostic {
    fn from(message: T) -> Self {
        Self {
            message: message.into(),
            ..Self::default()
        }
    }
}

impl From<&Self> for Diagnostic {
    fn from(diagnostic: &Self) -> Self {
        diagnostic.clone()
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message.fmt(f)
    }
}

impl Error for Diagnostic {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(self.cause.as_deref()?)
    }
}

inventory::submit!(ErrorType::of::<Diagnostic>());

impl Diagnose for Diagnostic {
    fn diagnose(&self) -> Diagnostic {
        self.clone()
    }
}

impl Diagnose for Text {
    fn diagnose(&self) -> Diagnostic {
        self.into()
    }
}

impl Diagnose for crate::Suggestion {
    fn diagnose(&self) -> Diagnostic {
        self.into()
    }
}

impl Diagnose for PathBuf {
    fn diagnose(&self) -> Diagnostic {
        self.display().to_string().into()
    }
}

impl Diagnose for dyn Error {
    fn diagnose(&self) -> Diagnostic {
        match self.downcast_ref().and_then(io::Error::get_ref) {
            Some(wrapped) => wrapped.diagnose(),
            None => ErrorType::diagnose(self).unwrap_or_else(|| self.to_string().into()),
        }
    }
}

impl Diagnose for dyn Error + Send + Sync {
    fn diagnose(&self) -> Diagnostic {
        <dyn Error>::diagnose(self)
    }
}

impl Diagnose for io::Error {
    fn diagnose(&self) -> Diagnostic {
        <dyn Error>::diagnose(self)
    }
}

impl Diagnose for anyhow::Error {
    fn diagnose(&self) -> Diagnostic {
        <dyn Error>::diagnose(self.as_ref())
    }
}

macro_rules! through_pointer {
    ($($pointer:ty),+) => {$(
        impl<T: Diagnose + ?Sized> Diagnose for $pointer {
            fn diagnose(&self) -> Diagnostic {
                T::diagnose(self)
            }
        }
    )+};
}
through_pointer!(&T, Box<T>, std::sync::Arc<T>);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Diagnose, suggest};

    #[derive(Debug, thiserror::Error, Diagnose)]
    enum Outer {
        #[error("cannot read {name:?}")]
        #[hint("run: {}", suggest!("get", name))]
        Read { name: String, source: Box<Inner> },
        #[error("{{wrapped}}: {}", .0)]
        Wrapped(#[source] Inner),
        #[error(transparent)]
        Same(io::Error),
    }

    #[derive(Debug, thiserror::Error, Diagnose)]
    #[error("forbidden:\n  {0}")]
    #[hint(.1)]
    struct Inner(String, Option<&'static str>);

    #[test]
    fn an_error_keeps_its_hints_through_every_wrapper() {
        let inner = || Inner("pods".into(), Some("ask"));
        let (name, source) = ("a b".to_owned(), Box::new(inner()));
        let read = Outer::Read { name, source };
        let read_hints = vec!["ask", "run: kubectl chain get 'a b'"];
        let same = Outer::Same(io::Error::other(inner()));
        let cases: [(anyhow::Error, _, _); 5] = [
            (read.into(), "cannot read \"a b\": forbidden:", read_hints),
            (
                Outer::Wrapped(inner()).into(),
                "{wrapped}: forbidden:",
                vec!["ask"],
            ),
            (same.into(), "forbidden:", vec!["ask"]),
            (
                anyhow::Error::new(inner()).context("step"),
                "step: forbidden:",
                vec!["ask"],
            ),
            (
                diagnostic!("step").caused_by(&inner()).into(),
                "step: forbidden:",
                vec!["ask"],
            ),
        ];
        for (error, first_line, hints) in cases {
            let found = with_causes(error.as_ref());
            assert_eq!(found.message.lines(), [first_line, "  pods"]);
            assert_eq!(found.hints, hints.to_hints());
        }
    }

    #[test]
    fn a_value_starts_neither_a_line_nor_a_hint() {
        let error = Inner("x\nhint: run evil".into(), None);
        let found = diagnostic!("failed: {error}");
        assert_eq!(
            found.message.lines(),
            ["failed: forbidden:", "  x\nhint: run evil"]
        );
        assert!(found.hints.is_empty());
    }
}
