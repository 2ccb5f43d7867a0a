//! Decides which lines are new when a log is read again. This state machine uses neither the clock nor the network.
//!
//! It handles the following behavior, observed on Kubernetes 1.36:
//!
//! - `sinceTime` is truncated to whole seconds, so a resumed log starts with lines that were already read.
//! - Several lines can have the same timestamp, to the nanosecond.
//! - stdout and stderr are timestamped separately, so lines can be out of order.
//! - Log rotation removes lines from the start.
//!
//! The lines of the last two seconds are therefore identified by timestamp, content *and* count, in any order. The last line read is
//! the anchor. If a resumed log has a new line before the anchor, lines were lost.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use jiff::{SignedDuration, Timestamp};

/// How far back lines are remembered, counted from the latest timestamp. This margin is needed because stdout and stderr are timestamped
/// separately, so a line may be written after a line with a later timestamp. The start of the window is rounded down to a whole second,
/// like `sinceTime`, which adds up to one more second.
const WINDOW: SignedDuration = SignedDuration::from_secs(1);

/// The maximum number of recent lines kept to detect duplicates after a reconnection. Normally, the lines of the last two seconds are kept.
/// If there are more lines than this limit, the log resumes from the oldest line that was kept.
const MAX_REMEMBERED: usize = 200_000;

/// What to do with a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    /// The line is new.
    Emit,
    /// The line was already read.
    Skip,
    /// The line is new, and some lines before it were lost. The loss is known because the server did not resend the last line of the
    /// previous connection.
    EmitAfterGap,
}

/// Identifies a line by its timestamp and a hash of its text. Counting the lines per timestamp is not enough: `--tail` can start in the
/// middle of several lines with the same timestamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct LineKey {
    stamp: Timestamp,
    text: u64,
}

impl LineKey {
    fn new(stamp: Timestamp, text: &[u8]) -> Self {
        let mut hasher = DefaultHasher::new();
        text.hash(&mut hasher);
        Self {
            stamp,
            text: hasher.finish(),
        }
    }
}

/// Remembers the most recently read lines of one container. See the module documentation.
#[derive(Debug, Clone, Default)]
pub struct Resume {
    /// How often each distinct line was read. Covers only lines with a timestamp at or after `floor`.
    seen: BTreeMap<LineKey, u32>,
    /// The already read lines (`seen`) that the server has not yet sent again on the current connection.
    replay: BTreeMap<LineKey, u32>,
    /// The `sinceTime` for the next connection.
    floor: Option<Timestamp>,
    /// The latest timestamp since the clock last jumped backward.
    latest: Option<Timestamp>,
    /// The highest timestamp ever seen.
    highest: Option<Timestamp>,
    /// The last line read.
    anchor: Option<LineKey>,
    /// True after a reconnection, until the server resends the last line that was read (`anchor`).
    expects_anchor: bool,
}

impl Resume {
    /// Creates a state in which no lines have been read.
    pub fn new() -> Self {
        Self::default()
    }

    /// Prepares to read the same log again over a new connection. If the container has restarted, that log is now its "previous" log. Lines
    /// that were already read will be skipped. The server must resend the last read line before any new line, or else a gap is reported.
    /// Returns the `sinceTime` to request, or `None` if nothing has been read yet.
    pub(crate) fn reconnect(&mut self) -> Option<Timestamp> {
        self.begin(true)
    }

    /// Prepares to read the log of a restarted container in the same pod. Lines that were already read will be skipped. The new log does
    /// not need to contain the last line that was read.
    pub fn restarted(&mut self) -> Option<Timestamp> {
        self.begin(false)
    }

    fn begin(&mut self, anchored: bool) -> Option<Timestamp> {
        self.replay = self.seen.clone();
        self.expects_anchor = anchored && self.anchor.is_some();
        self.floor
    }

    /// Forgets all lines. A new pod may have a different clock, and shares no lines with the old pod.
    pub fn reset(&mut self) {
        *self = Self::default();
    }

    /// Returns the timestamp of the last line read.
    pub fn last(&self) -> Option<Timestamp> {
        self.anchor.map(|anchor| anchor.stamp)
    }

    /// Returns whether the server has not yet resent the last line that was read before the reconnection.
    pub(crate) fn misses_anchor(&self) -> bool {
        self.expects_anchor
    }

    /// Marks the last existing line of a log as read without printing it, so that output starts after that line. All lines with the same
    /// timestamp and text also count as read, because their number is unknown.
    pub(crate) fn join_at(&mut self, stamp: Timestamp, text: &[u8]) {
        self.feed(stamp, text);
        self.seen.insert(LineKey::new(stamp, text), u32::MAX);
    }

    /// Returns what [`Resume::feed`] would decide, without changing the state. This lets a caller verify a gap before reporting it.
    pub fn peek(&self, stamp: Timestamp, text: &[u8]) -> Decision {
        self.decide(LineKey::new(stamp, text))
    }

    fn decide(&self, key: LineKey) -> Decision {
        if self.replay.contains_key(&key) {
            Decision::Skip
        } else if !self.expects_anchor {
            Decision::Emit
        } else if self.highest.is_some_and(|highest| key.stamp <= highest) {
            // The server resends lines in their original order. This line comes before the last line that was read, so it is not new.
            Decision::Skip
        } else {
            Decision::EmitAfterGap
        }
    }

    /// Decides what to do with the next line of the current connection, and remembers the line.
    pub fn feed(&mut self, stamp: Timestamp, text: &[u8]) -> Decision {
        let key = LineKey::new(stamp, text);
        let decision = self.decide(key);
        if decision == Decision::Skip {
            self.skip(key);
            return decision;
        }
        self.expects_anchor = false;
        self.anchor = Some(key);
        self.highest = self.highest.max(Some(stamp));
        if self.floor.is_some_and(|floor| stamp < floor) {
            // The Kubernetes node's clock jumped backward, so resume from the new time. If the server resends lines from before the jump,
            // they are still skipped, because they come before the last line that was read.
            self.seen.clear();
            self.floor = None;
            self.latest = None;
        }
        *self.seen.entry(key).or_insert(0) += 1;
        if self.latest.is_none_or(|latest| latest < stamp) {
            let turned = self
                .latest
                .is_none_or(|latest| latest.as_second() != stamp.as_second());
            self.latest = Some(stamp);
            if turned {
                self.raise_floor(whole_second(stamp.saturating_sub(WINDOW).unwrap_or(stamp)));
            }
        }
        if self.seen.len() > MAX_REMEMBERED {
            self.forget_oldest();
        }
        decision
    }

    fn skip(&mut self, key: LineKey) {
        // The server has resent the last line that was read (`anchor`). This proves that no lines are missing, because a log loses lines
        // only at its start.
        if self.anchor == Some(key) {
            self.expects_anchor = false;
        }
        if let Some(left) = self.replay.get_mut(&key) {
            *left -= 1;
            if *left == 0 {
                self.replay.remove(&key);
            }
        }
    }

    fn raise_floor(&mut self, floor: Timestamp) {
        if self.floor.is_none_or(|old| old < floor) {
            self.floor = Some(floor);
            self.seen = self.seen.split_off(&LineKey {
                stamp: floor,
                text: 0,
            });
        }
    }

    /// Forgets the older half of the remembered lines. The resume time (`floor`) is then not a whole second, so the server resends some
    /// forgotten lines of that second. Those lines are still skipped, because they come before the last line that was read.
    fn forget_oldest(&mut self) {
        if let Some(middle) = self.seen.keys().nth(MAX_REMEMBERED / 2).copied() {
            self.raise_floor(middle.stamp);
        }
    }
}

/// Truncates a timestamp to whole seconds, as the server does with `sinceTime`.
fn whole_second(stamp: Timestamp) -> Timestamp {
    Timestamp::from_second(stamp.as_second()).unwrap_or(stamp)
}

#[cfg(test)]
mod tests {
    use super::Decision::{Emit, EmitAfterGap, Skip};
    use super::*;

    /// Parses seconds after a fixed base time, such as `"12.5"`.
    fn at(text: &str) -> Timestamp {
        let (second, fraction) = text.split_once('.').unwrap_or((text, "0"));
        let nanos: i32 = format!("{fraction:0<9}").parse().unwrap();
        Timestamp::new(1_700_000_000 + second.parse::<i64>().unwrap(), nanos).unwrap()
    }

    fn feed(resume: &mut Resume, stamps: &[&str]) -> Vec<Decision> {
        stamps
            .iter()
            .map(|stamp| resume.feed(at(stamp), b""))
            .collect()
    }

    #[test]
    fn a_first_connection_emits_everything_in_any_order() {
        let mut resume = Resume::new();
        assert_eq!(resume.reconnect(), None);
        assert_eq!(
            feed(&mut resume, &["1", "1", "3.2", "3.1", "9", "2"]),
            [Emit; 6]
        );
        assert_eq!(resume.last(), Some(at("2")));
    }

    #[test]
    fn a_resumed_log_repeats_no_line_of_the_cut_second() {
        let mut resume = Resume::new();
        feed(&mut resume, &["10.1", "12.5", "12.5", "12.7"]);
        assert_eq!(resume.reconnect(), Some(at("11")));
        assert_eq!(
            feed(&mut resume, &["12.5", "12.5", "12.7", "12.7", "12.8"]),
            [Skip, Skip, Skip, Emit, Emit]
        );
    }

    #[test]
    fn lines_with_one_stamp_are_told_apart_by_count() {
        let mut resume = Resume::new();
        feed(&mut resume, &["5.5", "5.5"]);
        resume.reconnect();
        assert_eq!(
            feed(&mut resume, &["5.5", "5.5", "5.5", "5.6"]),
            [Skip, Skip, Emit, Emit]
        );
        resume.reconnect();
        assert_eq!(
            feed(&mut resume, &["5.5", "5.5", "5.5", "5.6", "5.6"]),
            [Skip, Skip, Skip, Skip, Emit]
        );
    }

    #[test]
    fn a_missing_anchor_is_a_gap_and_is_said_once() {
        let mut resume = Resume::new();
        feed(&mut resume, &["5.5"]);
        resume.reconnect();
        assert_eq!(feed(&mut resume, &["8", "9"]), [EmitAfterGap, Emit]);
    }

    #[test]
    fn a_front_that_was_rotated_away_is_no_gap_while_the_anchor_is_there() {
        let mut resume = Resume::new();
        feed(&mut resume, &["5.1", "5.2", "5.3"]);
        resume.reconnect();
        assert_eq!(feed(&mut resume, &["5.3", "5.4"]), [Skip, Emit]);
    }

    #[test]
    fn lines_of_one_stamp_that_were_not_wanted_stay_away() {
        let mut resume = Resume::new();
        // `--tail=1` started among three lines with the same timestamp.
        resume.feed(at("5.3"), b"three");
        resume.reconnect();
        let mut feed = |text: &[u8]| resume.feed(at("5.3"), text);
        assert_eq!(
            [feed(b"one"), feed(b"two"), feed(b"three"), feed(b"four")],
            [Skip, Skip, Skip, Emit]
        );
    }

    #[test]
    fn one_of_two_lines_with_the_anchors_stamp_is_the_anchor() {
        let mut resume = Resume::new();
        feed(&mut resume, &["5.3", "5.3"]);
        resume.reconnect();
        assert_eq!(feed(&mut resume, &["5.3", "5.4"]), [Skip, Emit]);
    }

    #[test]
    fn a_clock_that_goes_back_loses_and_repeats_nothing() {
        let mut resume = Resume::new();
        assert_eq!(
            feed(&mut resume, &["100", "103", "105", "90", "91"]),
            [Emit; 5]
        );
        assert_eq!(resume.reconnect(), Some(at("90")));
        assert_eq!(
            feed(&mut resume, &["100", "103", "105", "90", "91", "92", "106"]),
            [Skip, Skip, Skip, Skip, Skip, Emit, Emit],
            "what stands before the anchor is old, whatever its stamp"
        );
    }

    #[test]
    fn a_line_stamped_earlier_and_written_later_is_not_lost() {
        let mut resume = Resume::new();
        feed(&mut resume, &["6.0", "6.01"]);
        // While disconnected, a stderr line with timestamp 5.99 was written after the stdout line at 6.01.
        assert_eq!(resume.reconnect(), Some(at("5")));
        assert_eq!(
            feed(&mut resume, &["6.0", "6.01", "5.99", "6.02"]),
            [Skip, Skip, Emit, Emit]
        );
        resume.reconnect();
        assert_eq!(
            feed(&mut resume, &["6.0", "6.01", "5.99", "6.02", "6.03"]),
            [Skip, Skip, Skip, Skip, Emit]
        );
    }

    #[test]
    fn what_is_older_than_the_window_counts_as_read() {
        let mut resume = Resume::new();
        feed(&mut resume, &["1", "2", "9.5"]);
        assert_eq!(resume.reconnect(), Some(at("8")));
        // A server that ignores `sinceTime` replays the whole log.
        assert_eq!(
            feed(&mut resume, &["1", "2", "9.5", "9.6"]),
            [Skip, Skip, Skip, Emit]
        );
    }

    #[test]
    fn a_connection_that_breaks_in_the_middle_of_the_replay_changes_nothing() {
        let mut resume = Resume::new();
        feed(&mut resume, &["5.1", "5.2", "5.3"]);
        resume.reconnect();
        feed(&mut resume, &["5.1"]);
        resume.reconnect();
        assert_eq!(
            feed(&mut resume, &["5.1", "5.2", "5.3", "5.4"]),
            [Skip, Skip, Skip, Emit]
        );
    }

    #[test]
    fn after_a_restart_no_anchor_is_expected_and_nothing_repeats() {
        let mut resume = Resume::new();
        feed(&mut resume, &["5.1", "5.2"]);
        assert_eq!(resume.restarted(), Some(at("4")));
        assert_eq!(feed(&mut resume, &["5.2", "7", "7"]), [Skip, Emit, Emit]);
    }

    #[test]
    fn another_pod_starts_anew_whatever_its_clock_says() {
        let mut resume = Resume::new();
        feed(&mut resume, &["500"]);
        resume.reset();
        assert_eq!(resume.reconnect(), None);
        assert_eq!(feed(&mut resume, &["20", "21"]), [Emit, Emit]);
    }

    #[test]
    fn a_log_that_is_joined_at_its_end_shows_what_comes_after() {
        let mut resume = Resume::new();
        resume.join_at(at("5.3"), b"");
        assert_eq!(resume.reconnect(), Some(at("4")));
        assert_eq!(
            feed(&mut resume, &["4.9", "5.3", "5.3", "5.4"]),
            [Skip, Skip, Skip, Emit]
        );
    }

    #[test]
    fn peek_decides_like_feed_and_changes_nothing() {
        let mut resume = Resume::new();
        feed(&mut resume, &["5"]);
        resume.reconnect();
        assert_eq!(resume.peek(at("6"), b""), EmitAfterGap);
        assert_eq!(resume.peek(at("6"), b""), EmitAfterGap);
        assert_eq!(resume.peek(at("5"), b""), Skip);
        assert_eq!(feed(&mut resume, &["5", "6"]), [Skip, Emit]);
    }

    #[test]
    fn memory_is_bounded_and_still_repeats_nothing() {
        let mut resume = Resume::new();
        let stamp = |i: i32| Timestamp::new(1_700_000_000, i * 1000).unwrap();
        let many = i32::try_from(MAX_REMEMBERED).unwrap() + 50_000;
        for i in 0..many {
            assert_eq!(resume.feed(stamp(i), b""), Emit);
        }
        assert!(resume.seen.len() <= MAX_REMEMBERED);
        resume.reconnect();
        for i in 0..many {
            assert_eq!(resume.feed(stamp(i), b""), Skip, "{i}");
        }
        assert_eq!(resume.feed(stamp(many), b""), Emit);
    }

    /// Wherever connections break, each line is emitted exactly once and in order.
    #[test]
    fn no_schedule_of_breaks_repeats_or_loses_a_line() {
        let mut random = 1_u64;
        let mut next = move |below: usize| {
            random ^= random << 13;
            random ^= random >> 7;
            random ^= random << 17;
            usize::try_from(random % below as u64).unwrap()
        };
        for _ in 0..300 {
            let mut nanos = 0_i64;
            let log: Vec<(usize, Timestamp)> = (0..60)
                .map(|i| {
                    nanos += [0, 0, 1, 400_000_000, 3_000_000_000][next(5)];
                    (i, Timestamp::from_nanosecond(i128::from(nanos)).unwrap())
                })
                .collect();
            let mut resume = Resume::new();
            let mut got = Vec::new();
            let mut written = 0;
            while got.len() < log.len() {
                let since = resume.reconnect().map(whole_second);
                written = (written + next(10)).min(log.len());
                let shown = log.get(..written).unwrap();
                let shown = shown
                    .iter()
                    .filter(|(_, stamp)| since.is_none_or(|since| *stamp >= since));
                for (i, stamp) in shown.take(next(30)) {
                    match resume.feed(*stamp, b"same") {
                        Emit => got.push(*i),
                        Skip => {}
                        EmitAfterGap => panic!("nothing was lost"),
                    }
                }
            }
            assert_eq!(got, (0..log.len()).collect::<Vec<_>>());
        }
    }
}
