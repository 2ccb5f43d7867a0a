//! `-l`: selects chains by the `metadata.labels` of their chain file.
//!
//! The API server cannot do this, because the labels are stored inside the chain's current revision. The parser
//! is hand-written because `kube` evaluates and prints selectors, but does not parse them.

use std::collections::BTreeSet;

use kube::core::{Expression, Selector};

use chain_cluster::Connection;
use chain_model::state::Head;

/// Parses a Kubernetes label selector, such as `env=prod,tier in (a,b),!test`.
pub fn parse(text: &str) -> Result<Selector, String> {
    let mut in_set = false;
    let terms = text.split(|letter: char| {
        in_set = (in_set || letter == '(') && letter != ')';
        letter == ',' && !in_set
    });
    let terms = terms.map(str::trim).filter(|_| !text.trim().is_empty());
    let parse_term = |term: &str| {
        expression(term).ok_or_else(|| {
            format!("invalid requirement `{term}`: expected KEY, !KEY, KEY=VALUE, KEY!=VALUE, KEY in (A,B) or KEY notin (A,B)")
        })
    };
    terms.map(parse_term).collect()
}

fn expression(term: &str) -> Option<Expression> {
    if let Some((start, values)) = term.strip_suffix(')').and_then(|set| set.split_once('(')) {
        let values = values.split(',').map(value);
        let values: BTreeSet<String> = values.collect::<Option<_>>()?;
        return match start.trim().rsplit_once(' ')? {
            (name, "in") => Some(Expression::In(key(name)?, values)),
            (name, "notin") => Some(Expression::NotIn(key(name)?, values)),
            _ => None,
        };
    }
    if let Some((name, text)) = term.split_once("!=") {
        return Some(Expression::NotEqual(key(name)?, value(text)?));
    }
    if let Some((name, text)) = term.split_once("==").or_else(|| term.split_once('=')) {
        return Some(Expression::Equal(key(name)?, value(text)?));
    }
    match term.strip_prefix('!') {
        Some(name) => key(name).map(Expression::DoesNotExist),
        None => key(term).map(Expression::Exists),
    }
}

fn key(text: &str) -> Option<String> {
    let text = text.trim();
    let is_valid = |part: &str| value(part).is_some_and(|name| !name.is_empty() && name == part);
    text.splitn(2, '/').all(is_valid).then(|| text.to_owned())
}

fn value(text: &str) -> Option<String> {
    let text = text.trim();
    let is_valid = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    text.chars().all(is_valid).then(|| text.to_owned())
}

/// Returns whether the labels of a chain match. `home` is a connection to the chain's primary namespace.
pub async fn matches(selector: &Selector, home: &Connection, head: &Head) -> anyhow::Result<bool> {
    chain_engine::status::has_labels(selector, home, head).await
}
