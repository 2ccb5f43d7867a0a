//! Splits a format string into its literals and its arguments.

use proc_macro2::{Ident, Span, TokenStream};
use quote::{ToTokens, quote};
use syn::parse::{Parse, ParseStream};
use syn::{Expr, LitStr, Token};

/// The input of a formatting macro.
pub struct Format(Vec<Segment>);

enum Segment {
    Literal(String),
    /// A value, and its placeholder if that has options such as `{:?}`.
    Argument(TokenStream, Option<LitStr>),
}

impl Parse for Format {
    fn parse(input: ParseStream<'_>) -> syn::Result<Self> {
        let template: LitStr = input.parse()?;
        input.parse::<Option<Token![,]>>()?;
        let mut arguments = input.parse_terminated(Expr::parse, Token![,])?.into_iter();
        let fail = |message| syn::Error::new(template.span(), message);
        let (text, mut segments) = (template.value(), Vec::new());
        let mut rest = text.as_str();
        while let Some(index) = rest.find(['{', '}']) {
            let (literal, brace) = rest.split_at(index);
            if brace.starts_with("{{") || brace.starts_with("}}") {
                segments.push(Segment::Literal(rest[..=index].to_owned()));
                rest = &brace[2..];
                continue;
            }
            let (placeholder, after) = brace[1..].split_once('}').ok_or(fail("unmatched brace"))?;
            let (name, options) = placeholder.split_once(':').unwrap_or((placeholder, ""));
            let value = if name.is_empty() {
                let argument = arguments.next().ok_or(fail("missing argument"))?;
                argument.into_token_stream()
            } else {
                binding(name, template.span()).into_token_stream()
            };
            let options = (!options.is_empty())
                .then(|| LitStr::new(&format!("{{:{options}}}"), template.span()));
            segments.push(Segment::Literal(literal.to_owned()));
            segments.push(Segment::Argument(value, options));
            rest = after;
        }
        segments.push(Segment::Literal(rest.to_owned()));
        match arguments.next() {
            Some(unused) => Err(syn::Error::new_spanned(unused, "argument never used")),
            None => Ok(Self(segments)),
        }
    }
}

/// Returns the variable for a name. Field `0` of a tuple is bound as `field0`.
pub fn binding(name: &str, span: Span) -> Ident {
    match name.parse::<usize>() {
        Ok(index) => Ident::new(&format!("field{index}"), Span::call_site()),
        Err(_) => Ident::new(name, span),
    }
}

impl Format {
    /// Returns an expression of the type `Diagnostic`.
    pub fn expand(&self) -> TokenStream {
        let out = Ident::new("out", Span::mixed_site());
        let steps = self.0.iter().map(|segment| match segment {
            Segment::Literal(literal) if literal.is_empty() => quote!(),
            Segment::Literal(literal) => quote!(append_literal(#literal, &mut #out);),
            Segment::Argument(value, None) => quote!((&Argument(&(#value))).append(&mut #out);),
            Segment::Argument(value, Some(options)) => {
                quote!((&Argument(&::std::format!(#options, #value))).append(&mut #out);)
            }
        });
        quote!({
            #[allow(unused_imports)]
            use ::chain_diagnostic::expansion::{Argument, Displayed as _, Typed as _, append_literal};
            let mut #out = ::chain_diagnostic::Diagnostic::default();
            #(#steps)*
            #out
        })
    }
}
