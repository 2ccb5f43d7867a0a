//! Schedules the queries to nodes. Each query goes through the API server, so a large chain is queried a few nodes at a time, in
//! rotation. Occasionally all nodes are queried together, to find out which nodes are connected.

use std::time::Duration;

use tokio::time::Instant;

/// The interval between two batches of node queries.
pub const PAUSE: Duration = Duration::from_secs(2);

/// Returns how many nodes to query in each batch. A large chain gets smaller batches, because the periodic queries of all its nodes already
/// load the API server.
fn at_once(nodes: usize) -> usize {
    (150 / nodes.max(1)).clamp(1, 6).min(nodes)
}

/// The minimum interval between two queries for peer connections.
const CONNECTIONS_PAUSE: Duration = Duration::from_secs(15);

/// Returns the interval between two queries of all nodes of a chain. The interval is never less than the argument `shortest`. It grows with
/// the number of nodes, to keep the load constant: three minutes for 100 nodes.
pub(crate) fn pause_for(nodes: usize, shortest: Duration) -> Duration {
    let count = u32::try_from(nodes).unwrap_or(u32::MAX);
    let pause = Duration::from_millis(1800).saturating_mul(count);
    pause.max(shortest)
}

/// The query schedule of one chain.
#[derive(Debug, Default)]
pub struct Turns {
    /// The position of the next node in the rotation.
    asked: usize,
    /// When to query peer connections again.
    connections_at: Option<Instant>,
}

impl Turns {
    /// Returns the nodes to query now, and whether to query their peer connections too.
    pub fn next(&mut self, nodes: &[String], now: Instant) -> (Vec<String>, bool) {
        if self.connections_at.is_none_or(|at| at <= now) {
            self.connections_at = Some(now + pause_for(nodes.len(), CONNECTIONS_PAUSE));
            return (nodes.to_vec(), true);
        }
        let first = self.asked.checked_rem(nodes.len()).unwrap_or_default();
        let next = nodes.iter().cycle().skip(first);
        let next: Vec<String> = next.take(at_once(nodes.len())).cloned().collect();
        self.asked = first + next.len();
        (next, false)
    }

    /// Makes the next batch of queries include the connections between nodes. Call this when nodes were added or removed.
    pub(crate) fn nodes_changed(&mut self) {
        self.connections_at = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_nodes_are_asked_a_few_at_a_time() {
        let nodes: Vec<String> = (0..8).map(|number| format!("n{number}")).collect();
        let (mut turns, now) = (Turns::default(), Instant::now());
        assert_eq!(
            turns.next(&nodes, now),
            (nodes.clone(), true),
            "all at first"
        );
        let names = |turns: &mut Turns| {
            let (next, connections) = turns.next(&nodes, now + PAUSE);
            assert!(!connections);
            next.join(" ")
        };
        assert_eq!(names(&mut turns), "n0 n1 n2 n3 n4 n5");
        assert_eq!(names(&mut turns), "n6 n7 n0 n1 n2 n3");
        assert!(turns.next(&nodes, now + CONNECTIONS_PAUSE).1);
        assert_eq!(turns.next(&nodes[..2], now).0, nodes[..2]);
        assert!(turns.next(&[], now).0.is_empty());
    }

    #[test]
    fn a_hundred_nodes_cost_few_questions_a_second() {
        let nodes: Vec<String> = (0..100).map(|number| number.to_string()).collect();
        let (mut turns, begun) = (Turns::default(), Instant::now());
        let minutes = 10_u32;
        let count = minutes * 30;
        let asked: usize = (0..count)
            .map(|turn| turns.next(&nodes, begun + PAUSE * turn).0.len())
            .sum();
        let seconds = usize::try_from(minutes * 60).unwrap();
        assert!(asked * 4 < seconds * 5, "{asked} in {seconds} s");
    }
}
