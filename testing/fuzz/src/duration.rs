//! Go durations.

use std::sync::LazyLock;

use chain_plugin_sdk::duration::parse;
use regex_lite::Regex;

use crate::{Parser, check_text, grammar, text_seeds};

/// Checks that the parser accepts the same grammar as Go's `time.ParseDuration`, and that its result matches a floating-point sum of the
/// terms.
pub const GO_DURATION: Parser = Parser {
    seeds: || {
        text_seeds(&[
            "0",
            "1h30m15s",
            "1.5s",
            "+.25ms",
            "7µs300ns",
            "2562047h47m16s",
        ])
    },
    check: |input| check_text(input, check),
};

const TERM: &str = r"(\d+\.?\d*|\.\d+)(ns|us|µs|μs|ms|s|m|h)";
/// The longest duration that Go's `time.Duration` can hold, in seconds.
const MAX_SECONDS: f64 = 9_223_372_036.854_776;

fn check(text: &str) -> bool {
    static DURATION: LazyLock<Regex> = LazyLock::new(|| grammar(&format!("[+-]?(0|({TERM})+)")));
    static TERMS: LazyLock<Regex> = LazyLock::new(|| Regex::new(TERM).unwrap());
    let parsed = parse(text);
    if !DURATION.is_match(text) {
        assert_eq!(parsed, None);
        return false;
    }
    let (mut seconds, mut tolerance) = (0.0, 0.0);
    for term in TERMS.captures_iter(text) {
        let (_, [number, unit]) = term.extract();
        let unit = match unit {
            "h" => 3600.0,
            "m" => 60.0,
            "s" => 1.0,
            "ms" => 1e-3,
            "ns" => 1e-9,
            _ => 1e-6,
        };
        seconds += number.parse::<f64>().unwrap() * unit;
        // Increase the tolerance for each term, because Go rounds each term down to a whole nanosecond.
        tolerance += 1e-9 + seconds * 1e-14;
    }
    let is_negative = text.starts_with('-') && seconds > 0.0;
    let Some(duration) = parsed else {
        assert!(is_negative || seconds + tolerance >= MAX_SECONDS);
        return false;
    };
    assert!(!is_negative || duration.is_zero());
    assert!(i64::try_from(duration.as_nanos()).is_ok());
    assert!(seconds.is_finite() && (duration.as_secs_f64() - seconds).abs() <= tolerance);
    true
}
