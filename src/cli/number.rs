//! Parsers for numbers and durations on the command line. Their errors show an example.

use std::time::Duration;

/// Parses a positive duration, such as `1h30m`.
pub fn duration(text: &str) -> Result<Duration, String> {
    chain_plugin_sdk::duration::parse_saturating(text)
        .filter(|duration| !duration.is_zero())
        .ok_or_else(|| format!("{text:?} is not a duration such as 5s, 2m or 1h30m"))
}

/// Parses a count, which must be a non-negative integer.
pub fn count(text: &str) -> Result<u64, String> {
    text.parse()
        .map_err(|_| "expected an integer, such as 3".to_owned())
}

/// Parses a count that must be at least 1.
pub(crate) fn at_least_one(text: &str) -> Result<usize, String> {
    let number = text.parse().ok().filter(|number| *number > 0);
    number.ok_or_else(|| "expected a positive integer, such as 10".to_owned())
}

/// Parses a number of lines. A negative number means all lines.
pub fn lines(text: &str) -> Result<i64, String> {
    text.parse()
        .map_err(|_| "expected an integer, such as 20, or -1 for all lines".to_owned())
}

/// Parses a revision number, which must be a positive integer.
pub fn revision(text: &str) -> Result<u32, String> {
    let number = text.parse().ok().filter(|number| *number > 0);
    number.ok_or_else(|| "expected a revision number, such as 3".to_owned())
}

/// Parses a port number from 1 to 65535.
pub fn port(text: &str) -> Result<u16, String> {
    let port = text.parse().ok().filter(|port| *port > 0);
    port.ok_or_else(|| "expected a port from 1 to 65535, such as 30004".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_shows_a_valid_example() {
        assert_eq!(count("0"), Ok(0));
        assert_eq!(lines("-1"), Ok(-1));
        assert_eq!(port("65535"), Ok(65535));
        for wrong in ["-1", "x", "1.5", ""] {
            assert!(count(wrong).unwrap_err().ends_with("such as 3"), "{wrong}");
        }
        for wrong in ["0", "65536", "-1", "http"] {
            assert!(port(wrong).unwrap_err().contains("1 to 65535"), "{wrong}");
        }
        assert!(at_least_one("0").is_err() && lines("all").is_err());
    }
}
