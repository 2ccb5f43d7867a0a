//! Reports the bytes, the rate and the remaining time of a copy.

use std::cell::Cell;
use std::time::Duration;

use jiff::SignedDuration;
use tokio::time::{Instant, sleep};

use chain_engine::Progress;
use chain_engine::event::operation::OperationEvent;
use chain_engine::stored::ChainContext;

/// The initial and maximum intervals between progress reports. The interval doubles after each report.
const PAUSES: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(30));

/// The progress of one volume.
#[derive(Default)]
pub(crate) struct Meter {
    /// The copied bytes.
    pub bytes: Cell<u64>,
    /// The estimated total size in bytes.
    pub total: Cell<Option<u64>>,
}

impl Meter {
    /// Runs `work`, and reports its progress if it takes more than a few seconds. Only in that case, the future `measure` runs too.
    /// `measure` may set the total size.
    pub(crate) async fn during<T>(
        &self,
        (chain, node, claim): (&ChainContext, &str, &str),
        progress: &Progress,
        measure: impl Future<Output = ()>,
        work: impl Future<Output = T>,
    ) -> T {
        let measuring = async {
            sleep(PAUSES.0 / 2).await;
            measure.await;
        };
        let reporting = async {
            // Start the timer only when the first byte arrives. A restore reads one volume after another, so a volume may wait a
            // long time for its first byte.
            while self.bytes.get() == 0 {
                sleep(PAUSES.0 / 20).await;
            }
            let (start, mut pause) = (Instant::now(), PAUSES.0);
            while let Some(subject) = chain.nodes().find(|subject| subject.id == node) {
                sleep(pause).await;
                let text = &format!("{claim} {}", self.describe(start.elapsed()));
                progress.emit(OperationEvent::Step { subject, text });
                pause = (pause * 2).min(PAUSES.1);
            }
        };
        let forever = async { tokio::join!(measuring, reporting, std::future::pending()).2 };
        tokio::select! {
            result = work => result,
            result = forever => result,
        }
    }

    fn describe(&self, elapsed: Duration) -> String {
        let bytes = self.bytes.get();
        let rate = bytes / elapsed.as_secs().max(1);
        let Some(total) = self.total.get().filter(|total| *total > bytes && rate > 0) else {
            return format!("{}, {}/s", size(bytes), size(rate));
        };
        let left = i64::try_from((total - bytes).div_ceil(rate)).unwrap_or(i64::MAX);
        let left = SignedDuration::from_secs(if left > 600 { left / 60 * 60 } else { left });
        format!(
            "{} of {}, {}/s, {left:#} left",
            size(bytes),
            size(total),
            size(rate)
        )
    }
}

/// Formats a number of bytes: `312 B`, `1.5 GiB`.
pub fn size(bytes: u64) -> String {
    const UNITS: [&str; 5] = ["KiB", "MiB", "GiB", "TiB", "PiB"];
    if bytes < 1024 {
        return format!("{bytes} B");
    }
    let (mut tenths, mut unit) = (bytes.saturating_mul(10) / 1024, 0);
    while tenths >= 10_240 && unit + 1 < UNITS.len() {
        tenths /= 1024;
        unit += 1;
    }
    let unit = UNITS.get(unit).copied().unwrap_or_default();
    format!("{}.{} {unit}", tenths / 10, tenths % 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_has_the_remaining_time_if_the_total_is_known() {
        let (meter, elapsed) = (Meter::default(), Duration::from_secs(20));
        meter.bytes.set(1000 << 20);
        assert_eq!(meter.describe(elapsed), "1000.0 MiB, 50.0 MiB/s");
        meter.total.set(Some(500 << 30));
        assert_eq!(
            meter.describe(elapsed),
            "1000.0 MiB of 500.0 GiB, 50.0 MiB/s, 2h 50m left"
        );
    }

    #[test]
    fn sizes_are_short() {
        for (bytes, shown) in [
            (0, "0 B"),
            (1536, "1.5 KiB"),
            (5 << 20, "5.0 MiB"),
            (3 << 40, "3.0 TiB"),
        ] {
            assert_eq!(size(bytes), shown);
        }
    }
}
