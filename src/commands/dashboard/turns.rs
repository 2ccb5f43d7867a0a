//! Which nodes are asked when. Each question goes through the API server, so that of many nodes a few are asked at a time; all of
//! them in turn, and once in a while all together to find out who is connected with whom.

use std::time::Duration;

use tokio::time::Instant;

/// Time from one turn to the next.
pub const PAUSE: Duration = Duration::from_secs(2);

/// Nodes that are asked in one turn. Of a large chain fewer are: its rounds of all nodes take their share of the API server.
fn at_once(nodes: usize) -> usize {
    (150 / nodes.max(1)).clamp(1, 6).min(nodes)
}

/// The shortest time between two questions about connections.
const CONNECTIONS_PAUSE: Duration = Duration::from_secs(15);

/// Time between two looks at all of a chain, at least `shortest`. It grows with the chain, so that the load does not: three minutes for
/// a hundred nodes.
pub fn pause_for(nodes: usize, shortest: Duration) -> Duration {
    let count = u32::try_from(nodes).unwrap_or(u32::MAX);
    let pause = Duration::from_millis(1800).saturating_mul(count);
    pause.max(shortest)
}

/// The turns of one chain.
#[derive(Debug, Default)]
pub struct Turns {
    /// Nodes that were asked so far.
    asked: usize,
    /// When to ask for connections again.
    connections_at: Option<Instant>,
}

impl Turns {
    /// The nodes to ask now, and whether for their connections, too.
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

    /// Asks for connections in the next turn: nodes came or went.
    pub fn nodes_changed(&mut self) {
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
