//! Durations in the syntax of Go's `time.ParseDuration`, such as `500ms`, `1.5s` or `1h30m`.
//!
//! kubectl's flags and the configuration of blockchains that are written in Go use this syntax. The units are `ns`, `us` (or `µs`), `ms`,
//! `s`, `m` and `h`. The parser is hand-written because it must agree with Go on every input. For example, a Fabric node rejects a
//! channel whose durations it cannot parse.

use std::time::Duration;

/// The longest duration that Go can represent, about 292 years.
const MAX: Duration = Duration::from_nanos(i64::MAX.unsigned_abs());

/// Parses a duration. Returns `None` if Go rejects the text, or if the duration is negative.
///
/// ```
/// use std::time::Duration;
/// use chain_plugin_sdk::duration;
///
/// assert_eq!(duration::parse("1m0.5s"), Some(Duration::from_millis(60_500)));
/// assert_eq!(duration::parse("2"), None);
/// ```
pub fn parse(text: &str) -> Option<Duration> {
    sum_of_terms(text).filter(|duration| *duration <= MAX)
}

/// Parses a duration like [`parse`], but returns Go's maximum of about 292 years for a longer duration.
pub fn parse_saturating(text: &str) -> Option<Duration> {
    sum_of_terms(text).map(|duration| duration.min(MAX))
}

fn sum_of_terms(text: &str) -> Option<Duration> {
    let mut rest = text.strip_prefix(['+', '-']).unwrap_or(text);
    if rest == "0" {
        return Some(Duration::ZERO);
    }
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    let mut total = 0_u64;
    loop {
        let (number, tail) = rest.split_at_checked(rest.find(|c| !is_numeric(c))?)?;
        let (unit, tail) = tail.split_at_checked(tail.find(is_numeric).unwrap_or(tail.len()))?;
        total = total.saturating_add(nanoseconds(number, unit)?);
        rest = tail;
        if rest.is_empty() {
            return (total == 0 || !text.starts_with('-')).then(|| Duration::from_nanos(total));
        }
    }
}

/// Converts one term, such as `1.5` and `s`. `number` contains only digits and periods. Saturates on overflow.
#[allow(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss
)]
fn nanoseconds(number: &str, unit: &str) -> Option<u64> {
    let unit: u64 = match unit {
        "ns" => 1,
        // The micro sign and the Greek letter mu.
        "us" | "\u{b5}s" | "\u{3bc}s" => 1_000,
        "ms" => 1_000_000,
        "s" => 1_000_000_000,
        "m" => 60_000_000_000,
        "h" => 3_600_000_000_000,
        _ => return None,
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if (whole.is_empty() && fraction.is_empty()) || fraction.contains('.') {
        return None;
    }
    let append = |value: u64, digit: u8| {
        value
            .saturating_mul(10)
            .saturating_add(u64::from(digit - b'0'))
    };
    // Parse the fraction as Go does. Go ignores the digits that do not fit into 63 bits, and scales the remaining digits in floating
    // point.
    let (mut numerator, mut denominator) = (0, 1.0);
    for digit in fraction.bytes() {
        let longer = append(numerator, digit);
        if longer > 1 << 63 {
            break;
        }
        (numerator, denominator) = (longer, denominator * 10.0);
    }
    let fraction = (numerator as f64 * (unit as f64 / denominator)) as u64;
    Some(
        whole
            .bytes()
            .fold(0, append)
            .saturating_mul(unit)
            .saturating_add(fraction),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values are the results of `time.ParseDuration`.
    #[test]
    fn valid_durations_have_the_same_value_as_in_go() {
        for (text, expected) in [
            ("0", 0),
            ("0s", 0),
            ("-0s", 0),
            ("+2s", 2_000_000_000),
            ("2s", 2_000_000_000),
            ("250ms", 250_000_000),
            ("500ms", 500_000_000),
            ("1m0s", 60_000_000_000),
            ("3m0s", 180_000_000_000),
            ("1.5s", 1_500_000_000),
            (".5s", 500_000_000),
            ("1.s", 1_000_000_000),
            ("1s.5s", 1_500_000_000),
            ("1us1\u{b5}s1\u{3bc}s", 3_000),
            ("1h0m0.5s", 3_600_500_000_000),
            ("1h2m3s4ms5us6ns", 3_723_004_005_006),
            ("0.3333333333333333333333h", 1_200_000_000_000),
            ("9223372036854775807ns", 9_223_372_036_854_775_807),
        ] {
            assert_eq!(parse(text), Some(Duration::from_nanos(expected)), "{text}");
            assert_eq!(parse_saturating(text), parse(text), "{text}");
        }
    }

    #[test]
    fn invalid_and_negative_durations_are_rejected() {
        for text in [
            "", "+", "2", "00", "s", "2 s", "-1s", "+-1s", "1.2.3s", ".s", "1d", "2sx", "5s3",
        ] {
            assert_eq!(parse(text), None, "{text}");
            assert_eq!(parse_saturating(text), None, "{text}");
        }
    }

    #[test]
    fn overflow_is_rejected_or_saturates() {
        for text in [
            "9223372036854775808ns",
            "9999999999h",
            "99999999999h",
            "2562047h2562047h",
            "99999999999999999999999s",
        ] {
            assert_eq!(parse(text), None, "{text}");
            assert_eq!(parse_saturating(text), Some(MAX), "{text}");
        }
    }
}
