//! Decides whether to use color, and assigns colors to names. Output never relies on color alone.

use clap::ValueEnum;

/// The values of `--color`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum ColorChoice {
    /// Use color on a terminal, unless `NO_COLOR` is set or `TERM` is dumb
    #[default]
    Auto,
    /// Always use color, even in a pipe or if `NO_COLOR` is set
    Always,
    /// Never use color
    Never,
}

impl ColorChoice {
    /// Returns whether to use color on a stream. `no_color` is true if `NO_COLOR` is non-empty (<https://no-color.org>) or `TERM` is
    /// `dumb`.
    pub fn decide(self, terminal: bool, no_color: bool) -> bool {
        match self {
            Self::Always => true,
            Self::Never => false,
            Self::Auto => terminal && !no_color,
        }
    }

    /// Returns whether `NO_COLOR` or `TERM` disables color for this process.
    pub(crate) fn no_color_in_environment() -> bool {
        std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty())
            || std::env::var_os("TERM").is_some_and(|value| value == "dumb")
    }
}

/// Colors that are readable on dark and light backgrounds. Excludes white, black, and red, which is reserved for errors.
const PALETTE: [u8; 10] = [32, 33, 34, 35, 36, 92, 93, 94, 95, 96];

/// Returns the SGR color code for a name. A name has the same color in every run and on every computer.
pub fn of_name(name: &str) -> u8 {
    // Use FNV-1a, because the standard library's hasher may change between Rust releases.
    let hash = name.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    let colors = PALETTE.len() as u64;
    // Mix in the high half, because the low bits of FNV distribute short names poorly.
    let place = usize::try_from((hash ^ (hash >> 32)) % colors).unwrap_or_default();
    PALETTE.get(place).copied().unwrap_or(36)
}

/// Wraps `text` in the SGR color code `color`, or returns it unchanged if `on` is false.
pub(crate) fn paint(text: &str, color: u8, on: bool) -> String {
    if on {
        format!("\u{1b}[{color}m{text}\u{1b}[0m")
    } else {
        text.to_owned()
    }
}

/// The SGR color code for errors.
pub(crate) const RED: u8 = 31;
/// The SGR color code for warnings.
pub(crate) const YELLOW: u8 = 33;
/// The SGR color code for success.
pub(crate) const GREEN: u8 = 32;
/// The SGR color code for hints.
pub(crate) const CYAN: u8 = 36;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn auto_follows_the_terminal_and_no_color() {
        assert!(ColorChoice::Auto.decide(true, false));
        assert!(!ColorChoice::Auto.decide(false, false));
        assert!(!ColorChoice::Auto.decide(true, true));
        assert!(ColorChoice::Always.decide(false, true));
        assert!(!ColorChoice::Never.decide(true, false));
    }

    #[test]
    fn a_name_keeps_its_color_and_neighbors_differ() {
        assert_eq!(of_name("node0"), of_name("node0"));
        let colors: std::collections::BTreeSet<u8> =
            (0..8).map(|i| of_name(&format!("node{i}"))).collect();
        assert!(colors.len() >= 4, "{colors:?}");
    }
}
