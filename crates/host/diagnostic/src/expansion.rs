//! What the macros expand to. Do not use it directly.

use std::error::Error;
use std::fmt::Display;
use std::sync::Arc;

pub use inventory::submit;

use crate::text::Piece;
use crate::{Diagnose, Diagnostic};

/// Appends a literal of a format string.
pub fn append_literal(literal: &'static str, out: &mut Diagnostic) {
    out.message.0.push(Piece::Host(literal));
}

/// An argument of a format string. Method resolution prefers [`Typed`] to [`Displayed`], which needs one more reference.
pub struct Argument<'a, T: ?Sized>(pub &'a T);

/// An argument that has pieces and hints.
pub trait Typed {
    /// Appends the argument.
    fn append(&self, out: &mut Diagnostic);
}

impl<T: Diagnose + ?Sized> Typed for Argument<'_, T> {
    fn append(&self, out: &mut Diagnostic) {
        out.push(self.0.diagnose());
    }
}

/// Any other argument.
pub trait Displayed {
    /// Appends the argument as untrusted text.
    fn append(&self, out: &mut Diagnostic);
}

impl<T: Display + ?Sized> Displayed for &Argument<'_, T> {
    fn append(&self, out: &mut Diagnostic) {
        out.push(self.0.to_string());
    }
}

/// An error type that derives `Diagnose`. A `dyn Error` can be downcast to a type, but not to a trait, so each type registers itself.
pub struct ErrorType(fn(&(dyn Error + 'static)) -> Option<Diagnostic>);

inventory::collect!(ErrorType);

impl ErrorType {
    /// Describes the type `E`.
    pub const fn of<E: Diagnose + Error + 'static>() -> Self {
        Self(|error| {
            let found = error.downcast_ref::<E>();
            let found = found.or_else(|| Some(&**error.downcast_ref::<Box<E>>()?));
            let found = found.or_else(|| Some(&**error.downcast_ref::<Arc<E>>()?));
            found.map(E::diagnose)
        })
    }

    pub(crate) fn diagnose(error: &(dyn Error + 'static)) -> Option<Diagnostic> {
        inventory::iter::<Self>().find_map(|kind| (kind.0)(error))
    }
}
