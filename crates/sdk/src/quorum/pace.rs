//! The speed at which a node catches up.

/// The minimum observation time for computing a catch-up rate. A shorter observation gives no useful rate.
const MIN_SPAN_MS: u64 = 10_000;

#[derive(Debug, Clone, Copy)]
struct Sample {
    at_ms: u64,
    height: u64,
    lag: u64,
}

/// Measures how fast a node catches up. A caller can use it to keep waiting for as long as the node receives new blocks.
///
/// ```
/// use chain_plugin_sdk::quorum::Pace;
///
/// let mut pace = Pace::default();
/// pace.record(0, 100, 9_000);
/// assert!(pace.record(20_000, 500, 9_010));
/// assert_eq!(pace.suffix(), " (20.0 blocks/s, about 8 min left)");
/// ```
#[derive(Debug, Clone, Default)]
pub struct Pace {
    /// Two samples of the node's height: the first sample, and the latest sample in which the height increased.
    samples: Option<(Sample, Sample)>,
}

impl Pace {
    /// Records the node's height, and the height that it must reach. Returns whether the node has a new block.
    pub fn record(&mut self, now_ms: u64, height: u64, target: u64) -> bool {
        let sample = Sample {
            at_ms: now_ms,
            height,
            lag: target.saturating_sub(height),
        };
        let (_, last) = self.samples.get_or_insert((sample, sample));
        let has_advanced = height > last.height;
        if has_advanced {
            *last = sample;
        }
        has_advanced
    }

    /// Returns a suffix for a progress message: a space, followed by the rate and the remaining time in parentheses. Returns an empty
    /// string during the first ten seconds.
    pub fn suffix(&self) -> String {
        let Some((first, last)) = self.samples else {
            return String::new();
        };
        let span_ms = last.at_ms.saturating_sub(first.at_ms);
        if span_ms < MIN_SPAN_MS {
            return String::new();
        }
        let tenths = (last.height - first.height).saturating_mul(10_000) / span_ms;
        let gained = first.lag.saturating_sub(last.lag);
        let left_ms = last.lag.saturating_mul(span_ms).checked_div(gained);
        let left = match left_ms.map(|ms| ms.div_ceil(60_000)) {
            None => "no faster than the chain grows".to_owned(),
            Some(minutes @ ..120) => format!("about {minutes} min left"),
            Some(minutes) => format!("about {} h left", minutes.div_ceil(60)),
        };
        format!(" ({}.{} blocks/s, {left})", tenths / 10, tenths % 10)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remaining_time_allows_for_the_growth_of_the_chain() {
        for (at_ms, height, target, expected) in [
            (9_000, 900, 100_000, ""),
            (10_000, 0, 100_000, ""),
            (10_000, 105, 100_000, " (10.5 blocks/s, about 3 h left)"),
            (10_000, 105, 100_055, " (10.5 blocks/s, about 6 h left)"),
            (
                10_000,
                5,
                100_005,
                " (0.5 blocks/s, no faster than the chain grows)",
            ),
        ] {
            let mut pace = Pace::default();
            assert!(!pace.record(0, 0, 100_000));
            assert_eq!(pace.record(at_ms, height, target), height > 0);
            assert_eq!(pace.suffix(), expected);
        }
    }
}
