//! Parses cron expressions in the same way as Kubernetes, which uses `ParseStandard` from `robfig/cron` v3. The `croner` crate computes the
//! run times, but its syntax differs. So this module first expands each field to a plain list of numbers.

use std::collections::BTreeSet;
use std::time::Duration;

use croner::Cron;
use jiff::Timestamp;
use regex::Regex;

/// The lowest value, the highest value and the value names of each field.
const FIELDS: [(usize, usize, &str); 5] = [
    (0, 59, ""),
    (0, 23, ""),
    (1, 31, ""),
    (1, 12, "jan feb mar apr may jun jul aug sep oct nov dec"),
    (0, 6, "sun mon tue wed thu fri sat"),
];

/// Returns the first time after `after` that matches a cron expression in UTC. Returns `None` if the expression is invalid in
/// Kubernetes, or never matches.
pub fn next_run(cron: &str, after: Timestamp) -> Option<Timestamp> {
    let next = if let Some(duration) = cron.strip_prefix("@every ") {
        after.as_second() + interval_seconds(duration)?
    } else {
        let after = chrono::DateTime::from_timestamp(after.as_second(), 0)?;
        parse(cron)?
            .find_next_occurrence(&after, false)
            .ok()?
            .timestamp()
    };
    Timestamp::from_second(next).ok()
}

/// Whether a cron expression is valid and matches at least one time.
pub fn is_cron(cron: &str) -> bool {
    next_run(cron, Timestamp::UNIX_EPOCH).is_some()
}

fn parse(cron: &str) -> Option<Cron> {
    let cron = match cron {
        "@yearly" | "@annually" => "0 0 1 1 *",
        "@monthly" => "0 0 1 * *",
        "@weekly" => "0 0 * * 0",
        "@daily" | "@midnight" => "0 0 * * *",
        "@hourly" => "0 * * * *",
        fields => fields,
    };
    if cron.split_whitespace().count() != FIELDS.len() {
        return None;
    }
    let fields = cron.split_whitespace().zip(FIELDS);
    let lists: Option<Vec<String>> = fields
        .map(|(field, bounds)| expand(field, bounds))
        .collect();
    lists?.join(" ").parse().ok()
}

/// Expands one cron field into a list of numbers. A wildcard stays `*`, because it has a special meaning for the two day fields. If either
/// day field is a wildcard, a date must match both fields. If neither is, a date needs to match only one field.
fn expand(field: &str, (min, max, names): (usize, usize, &str)) -> Option<String> {
    let value = |text: &str| {
        let index = names
            .split_whitespace()
            .position(|name| name.eq_ignore_ascii_case(text));
        index.map(|index| min + index).or_else(|| text.parse().ok())
    };
    let mut values = BTreeSet::new();
    let mut has_wildcard = false;
    for item in field.split(',').filter(|item| !item.is_empty()) {
        let (range, step) = item.split_once('/').unwrap_or((item, "1"));
        let step = usize::try_from(step.parse::<i64>().ok()?).ok()?;
        let (first, last) = match range.split('-').collect::<Vec<_>>().as_slice() {
            ["*" | "?", ..] => {
                has_wildcard |= step == 1;
                (min, max)
            }
            [first] if item.contains('/') => (value(first)?, max),
            [only] => (value(only)?, value(only)?),
            [first, last] => (value(first)?, value(last)?),
            _ => return None,
        };
        if step == 0 || first < min || first > last || last > max {
            return None;
        }
        values.extend((first..=last).step_by(step));
    }
    if has_wildcard {
        return Some("*".to_owned());
    }
    let list: Vec<String> = values.iter().map(usize::to_string).collect();
    (!list.is_empty()).then(|| list.join(","))
}

/// Reads a Go duration, such as `1h30m`. Kubernetes rounds it down to whole seconds, and waits at least one second.
fn interval_seconds(duration: &str) -> Option<i64> {
    let term = Regex::new("^([0-9.]+)([^0-9.]+)(.*)$").ok()?;
    let mut rest = match duration.strip_prefix(['+', '-']).unwrap_or(duration) {
        "" => return None,
        "0" => "",
        terms => terms,
    };
    let mut seconds = 0.0;
    while !rest.is_empty() {
        let (_, [count, unit, tail]) = term.captures(rest)?.extract();
        let scale = match unit {
            "h" => 3600.0,
            "m" => 60.0,
            "s" => 1.0,
            "ms" => 1e-3,
            "us" | "\u{b5}s" | "\u{3bc}s" => 1e-6,
            "ns" => 1e-9,
            _ => return None,
        };
        seconds += count.parse::<f64>().ok()? * scale;
        rest = tail;
    }
    let nanos = i64::try_from(Duration::try_from_secs_f64(seconds).ok()?.as_nanos()).ok()?;
    let sign = if duration.starts_with('-') { -1 } else { 1 };
    Some((sign * nanos / 1_000_000_000).max(1))
}
