//! `#[derive(Diagnose)]`.

use proc_macro2::{Group, Span, TokenStream, TokenTree};
use quote::quote;
use syn::{Attribute, Data, DeriveInput, Fields, Member};

use crate::format::{Format, binding};

pub fn expand(input: &DeriveInput) -> syn::Result<TokenStream> {
    let name = &input.ident;
    let arms = match &input.data {
        Data::Struct(data) => arm(quote!(Self), &data.fields, &input.attrs)?,
        Data::Enum(data) => {
            let arms = data.variants.iter().map(|variant| {
                let name = &variant.ident;
                let attributes = [variant.attrs.as_slice(), &input.attrs].concat();
                arm(quote!(Self::#name), &variant.fields, &attributes)
            });
            arms.collect::<syn::Result<_>>()?
        }
        Data::Union(_) => return Err(syn::Error::new_spanned(name, "expected an error type")),
    };
    Ok(quote! {
        #[automatically_derived]
        impl ::chain_diagnostic::Diagnose for #name {
            #[allow(unused_variables, unused_assignments)]
            fn diagnose(&self) -> ::chain_diagnostic::Diagnostic {
                match self { #arms }
            }
        }
        ::chain_diagnostic::expansion::submit!(::chain_diagnostic::expansion::ErrorType::of::<#name>());
    })
}

/// Returns the match arm for a struct or a variant.
fn arm(path: TokenStream, fields: &Fields, attributes: &[Attribute]) -> syn::Result<TokenStream> {
    let bindings = fields.members().map(|member| match &member {
        Member::Named(name) => quote!(#name),
        Member::Unnamed(index) => {
            let name = binding(&index.index.to_string(), Span::call_site());
            quote!(#member: #name)
        }
    });
    let (mut message, mut hints) = (quote!(), Vec::new());
    for attribute in attributes {
        let is_hint = attribute.path().is_ident("hint");
        if !is_hint && !attribute.path().is_ident("error") {
            continue;
        }
        let tokens = bind_fields(attribute.meta.require_list()?.tokens.clone());
        let value = match tokens.clone().into_iter().next() {
            Some(TokenTree::Literal(_)) => syn::parse2::<Format>(tokens)?.expand(),
            _ if is_hint => {
                hints.push(quote!(&(#tokens)));
                continue;
            }
            // `#[error(transparent)]`
            _ => {
                let field = binding("0", Span::call_site());
                syn::parse2::<Format>(quote!("{}", #field))?.expand()
            }
        };
        if is_hint {
            hints.push(quote!((#value).message));
        } else {
            message = value;
        }
    }
    Ok(quote!(#path { #(#bindings),* } => (#message)#(.hint(#hints))*,))
}

/// Replaces `.0` and `.name` at the start of an expression with the variables of those fields, as `thiserror` does.
fn bind_fields(tokens: TokenStream) -> TokenStream {
    let (mut tokens, mut bound) = (tokens.into_iter(), Vec::new());
    while let Some(token) = tokens.next() {
        let is_start = bound.last().is_none_or(
            |last| matches!(last, TokenTree::Punct(last) if ",&=!*".contains(last.as_char())),
        );
        match token {
            TokenTree::Punct(dot) if is_start && dot.as_char() == '.' => {
                let field = tokens.next();
                bound.extend(field.map(|field| binding(&field.to_string(), field.span()).into()));
            }
            TokenTree::Group(group) => {
                let mut inner = Group::new(group.delimiter(), bind_fields(group.stream()));
                inner.set_span(group.span());
                bound.push(inner.into());
            }
            token => bound.push(token),
        }
    }
    bound.into_iter().collect()
}
