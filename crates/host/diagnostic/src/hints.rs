//! Lists of hints.

use crate::suggestion::complete;
use crate::{Suggestion, Text};
use serde::{Serialize as _, Serializer};

/// One hint, an optional hint, or a list of hints.
pub trait AsHints {
    /// Returns the hints in order.
    fn to_hints(&self) -> Vec<Text>;
}

macro_rules! one_hint {
    ($($kind:ty),+) => {$(
        impl AsHints for $kind {
            fn to_hints(&self) -> Vec<Text> {
                vec![self.into()]
            }
        }
    )+};
}
one_hint!(str, String, Text, Suggestion);

impl<T: AsHints> AsHints for [T] {
    fn to_hints(&self) -> Vec<Text> {
        self.iter().flat_map(T::to_hints).collect()
    }
}

impl<T: AsHints> AsHints for Vec<T> {
    fn to_hints(&self) -> Vec<Text> {
        self.as_slice().to_hints()
    }
}

impl<T: AsHints> AsHints for Option<T> {
    fn to_hints(&self) -> Vec<Text> {
        self.as_slice().to_hints()
    }
}

impl<T: AsHints + ?Sized> AsHints for &T {
    fn to_hints(&self) -> Vec<Text> {
        T::to_hints(self)
    }
}

/// Formats hints for JSON output: one string, in which each further hint is a line that starts with `hint: `.
pub fn joined_hints(hints: &[Text]) -> Option<String> {
    let hints = hints
        .iter()
        .map(|hint| complete(&hint.to_string()).into_owned());
    hints.reduce(|first, next| format!("{first}\nhint: {next}"))
}

/// Serializes hints with [`joined_hints`].
pub fn serialize_hints<S: Serializer>(hints: &[Text], serializer: S) -> Result<S::Ok, S::Error> {
    joined_hints(hints).serialize(serializer)
}
