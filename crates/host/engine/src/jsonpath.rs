//! Templates of `-o jsonpath`, in the syntax of kubectl: text with `{.path}`, `{"literal"}` and `{range .path}...{end}`.
//!
//! This module parses the template. Each path is translated to RFC 9535 and evaluated by the `jsonpath-rust` crate.

use std::iter::Peekable;
use std::str::{Chars, FromStr};

use chain_diagnostic::Diagnose;
use jsonpath_rust::parser::model::JpQuery;
use jsonpath_rust::parser::parse_json_path;
use jsonpath_rust::query::js_path_process;
use serde_json::Value;

/// Maximum nesting of ranges, and maximum number of parentheses and brackets in one path. Both are parsed recursively.
const MAX_DEPTH: usize = 32;

/// A syntax error in a template.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Diagnose)]
pub enum TemplateError {
    /// The template is empty.
    #[error("expected a template, such as jsonpath='{{.metadata.name}}'")]
    Empty,
    /// A `{` has no `}`.
    #[error("missing closing brace or quote")]
    Unclosed,
    /// A `{range}` has no `{end}`, or the reverse.
    #[error("each {{range}} needs exactly one {{end}}")]
    Unbalanced,
    /// The template exceeds the nesting limit.
    #[error("more than {MAX_DEPTH} nested ranges, or brackets in one path")]
    TooDeep,
    /// The text between two braces is neither a path nor a string.
    #[error("invalid JSONPath expression {{{0}}}")]
    Expression(String),
}

/// A parsed template.
#[derive(Debug, Clone, PartialEq)]
pub struct Template(Vec<Part>);

#[derive(Debug, Clone, PartialEq)]
enum Part {
    Text(String),
    Path(JpQuery),
    Range(JpQuery, Template),
}

impl FromStr for Template {
    type Err = TemplateError;

    fn from_str(mut text: &str) -> Result<Self, TemplateError> {
        if text.is_empty() {
            return Err(TemplateError::Empty);
        }
        Self::parse(&mut text, 0)
    }
}

impl Template {
    /// Parses a template from `rest`, and advances `rest`. `depth` is the number of enclosing ranges. Inside a range, parsing stops at the
    /// matching `{end}`.
    fn parse(rest: &mut &str, depth: usize) -> Result<Self, TemplateError> {
        if depth > MAX_DEPTH {
            return Err(TemplateError::TooDeep);
        }
        let mut parts = Vec::new();
        while let Some((text, opened)) = rest.split_once('{') {
            parts.push(Part::Text(text.to_owned()));
            let (action, after) = split_action(opened).ok_or(TemplateError::Unclosed)?;
            *rest = after;
            parts.push(match (action, action.strip_prefix("range ")) {
                ("end", _) if depth == 0 => return Err(TemplateError::Unbalanced),
                ("end", _) => return Ok(Self(parts)),
                (_, Some(path)) => Part::Range(query(path.trim())?, Self::parse(rest, depth + 1)?),
                _ if action.starts_with(['"', '\'']) => Part::Text(literal(action)?),
                _ => Part::Path(query(action)?),
            });
        }
        if depth > 0 {
            return Err(TemplateError::Unbalanced);
        }
        parts.push(Part::Text((*rest).to_owned()));
        Ok(Self(parts))
    }

    /// Fills in the template. As in kubectl, several results are separated by spaces, and a missing field prints nothing.
    pub fn render(&self, document: &Value) -> String {
        let render = |part: &Part| match part {
            Part::Text(text) => text.clone(),
            Part::Path(path) => {
                let values: Vec<String> = select(path, document).map(to_text).collect();
                values.join(" ")
            }
            Part::Range(path, body) => select(path, document)
                .map(|item| body.render(item))
                .collect(),
        };
        self.0.iter().map(render).collect()
    }
}

fn select<'v>(path: &JpQuery, document: &'v Value) -> impl Iterator<Item = &'v Value> + use<'v> {
    let found = js_path_process(path, document).unwrap_or_default();
    found.into_iter().map(|found| found.val)
}

fn to_text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), ToOwned::to_owned)
}

/// Splits at the first `}` outside of quotes.
fn split_action(text: &str) -> Option<(&str, &str)> {
    let mut quote = None;
    let mut letters = text.char_indices();
    while let Some((position, letter)) = letters.next() {
        match (letter, quote) {
            ('\\', _) => drop(letters.next()),
            ('}', None) => return Some((text.get(..position)?.trim(), text.get(position + 1..)?)),
            ('"' | '\'', None) => quote = Some(letter),
            _ if quote == Some(letter) => quote = None,
            _ => {}
        }
    }
    None
}

/// Reads a string in double or single quotes, with escapes such as `\n`.
fn literal(action: &str) -> Result<String, TemplateError> {
    let inner = action
        .strip_prefix('\'')
        .and_then(|rest| rest.strip_suffix('\''));
    let json = inner.map_or_else(
        || action.to_owned(),
        |inner| format!("\"{}\"", inner.replace("\\'", "'").replace('"', "\\\"")),
    );
    // A shell may pass a real newline or tab, which JSON does not allow in a string.
    let json = json.replace('\n', "\\n").replace('\t', "\\t");
    serde_json::from_str(&json).map_err(|_| TemplateError::Expression(action.to_owned()))
}

/// Parses a path of kubectl. Unlike RFC 9535, it needs no `$`, and a name after a dot may contain `-`, `/` and `\.`.
fn query(path: &str) -> Result<JpQuery, TemplateError> {
    if path.matches(['(', '[']).count() > MAX_DEPTH {
        return Err(TemplateError::TooDeep);
    }
    let relative = path.strip_prefix(['$', '@']).unwrap_or(path);
    let mut letters = relative.chars().peekable();
    let mut standard = String::from("$");
    let mut quote = None;
    while let Some(letter) = letters.next() {
        let is_decimal = standard.ends_with(|last: char| last.is_ascii_digit());
        if letter == '.' && quote.is_none() && !is_decimal {
            if letters.next_if_eq(&'.').is_some() {
                standard.push_str("..");
            }
            standard.push_str(&field_selector(&mut letters));
            continue;
        }
        standard.push(letter);
        match (letter, quote) {
            ('\\', _) => standard.extend(letters.next()),
            ('"' | '\'', None) => quote = Some(letter),
            _ if quote == Some(letter) => quote = None,
            _ => {}
        }
    }
    parse_json_path(&standard).map_err(|_| TemplateError::Expression(path.to_owned()))
}

/// Consumes the name after a dot and returns it in bracket notation.
fn field_selector(letters: &mut Peekable<Chars<'_>>) -> String {
    let mut name = String::new();
    while let Some(letter) = letters.next_if(|letter| !" .,[]()=!<>&|'\"".contains(*letter)) {
        match letter {
            '\\' => name.extend(letters.next()),
            _ => name.push(letter),
        }
    }
    match name.as_str() {
        "" => name,
        "*" => "[*]".to_owned(),
        _ => format!("['{name}']"),
    }
}
