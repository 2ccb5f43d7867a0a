//! The macros of `chain-diagnostic`, which documents and tests them.

mod derive;
mod format;

use proc_macro::TokenStream;
use quote::quote;
use syn::parse_macro_input;

use format::Format;

/// Like `format!`, but builds a `Diagnostic`. An argument that is an error or a diagnostic keeps its hints.
#[proc_macro]
pub fn diagnostic(input: TokenStream) -> TokenStream {
    parse_macro_input!(input as Format).expand().into()
}

/// Like `format!`, but builds a `Text`.
#[proc_macro]
pub fn text(input: TokenStream) -> TokenStream {
    let diagnostic = parse_macro_input!(input as Format).expand();
    quote!((#diagnostic).message).into()
}

/// Implements `Diagnose` from the `#[error]` attributes of `thiserror`, and from `#[hint]` attributes.
///
/// `#[hint("format", arguments)]` adds one hint, and `#[hint(expression)]` adds any `AsHints`. On an enum, it applies to all variants.
#[proc_macro_derive(Diagnose, attributes(hint))]
pub fn diagnose(input: TokenStream) -> TokenStream {
    derive::expand(&parse_macro_input!(input))
        .unwrap_or_else(syn::Error::into_compile_error)
        .into()
}
