//! The types of unquoted scalars in YAML 1.2.

use serde::de::{Error, Visitor};

/// The maximum number of digits for which a hex value is parsed as a number. Longer values stay strings, because they are addresses or
/// cryptographic keys, in which leading zeros matter.
const DIGITS: usize = 16;

/// Infers the type of an unquoted scalar, and calls the matching visitor method.
pub(super) fn visit<'de, V: Visitor<'de>, E: Error>(text: &str, visitor: V) -> Result<V::Value, E> {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => return visitor.visit_unit(),
        "true" | "True" | "TRUE" => return visitor.visit_bool(true),
        "false" | "False" | "FALSE" => return visitor.visit_bool(false),
        _ => {}
    }
    // Parse the text as an integer, unless it contains underscores. In YAML 1.2, `1_000` is a string.
    if let Some(number) = integer(text).filter(|_| !text.contains('_')) {
        if let Ok(number) = u64::try_from(number) {
            return visitor.visit_u64(number);
        }
        return match i64::try_from(number) {
            Ok(number) => visitor.visit_i64(number),
            // Keep the value as a string, because it is too large for a JSON number. This is common for account balances.
            Err(_) => visitor.visit_str(text),
        };
    }
    match float(text) {
        Some(number) if number.is_finite() => visitor.visit_f64(number),
        _ => visitor.visit_str(text),
    }
}

/// Parses an integer: decimal with optional underscores (`1_000`), or prefixed with `0x`, `0o` or `0b`. Returns `None` for a decimal
/// number with leading zeros.
pub(super) fn integer(text: &str) -> Option<i128> {
    let (minus, digits) = match text.as_bytes().first()? {
        b'-' => (true, text.get(1..)?),
        b'+' => (false, text.get(1..)?),
        _ => (false, text),
    };
    let prefixes = [("0x", 16), ("0o", 8), ("0b", 2)];
    let based = prefixes.into_iter().find_map(|(prefix, base)| {
        let digits = digits.strip_prefix(prefix)?;
        Some((digits, base))
    });
    let (digits, base) = based.unwrap_or((digits, 10));
    let whole = |part: &str| !part.is_empty() && part.chars().all(|c| c.is_digit(base));
    if base == 10 && digits.len() > 1 && digits.starts_with('0')
        || base != 10 && digits.len() > 64
        || base == 16 && digits.len() > DIGITS
        || !digits.split('_').all(whole)
    {
        return None;
    }
    let number = i128::from_str_radix(&digits.replace('_', ""), base).ok()?;
    Some(if minus { -number } else { number })
}

/// Parses an integer or a floating-point number.
pub(super) fn float(text: &str) -> Option<f64> {
    if let Some(number) = integer(text) {
        #[allow(clippy::cast_precision_loss)]
        return Some(number as f64);
    }
    let digits = text.trim_start_matches(['+', '-']);
    let begins = digits.starts_with(|c: char| c.is_ascii_digit() || c == '.');
    let zeros = digits.len() > 1 && digits.bytes().all(|byte| byte.is_ascii_digit());
    if !begins || zeros || digits.len().saturating_add(1) < text.len() {
        return None;
    }
    text.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_those_of_yaml() {
        for (text, number) in [
            ("10", Some(10)),
            ("-3", Some(-3)),
            ("+3", Some(3)),
            ("1_000", Some(1000)),
            ("0x1F", Some(31)),
            ("0o17", Some(15)),
            ("0b101", Some(5)),
            ("010", None),
            ("1__0", None),
            ("_1", None),
            ("", None),
            ("-", None),
            ("0x", None),
            ("0x0000000000000000000000000000000000000001", None),
            ("ten", None),
        ] {
            assert_eq!(integer(text), number, "{text}");
        }
        for (text, number) in [
            ("1.50", Some(1.5)),
            (".5", Some(0.5)),
            ("1e3", Some(1000.0)),
            ("-2.5", Some(-2.5)),
            ("010", None),
            ("1.2.3", None),
            ("inf", None),
            ("--1", None),
            ("nan", None),
        ] {
            assert_eq!(float(text), number, "{text}");
        }
    }
}
