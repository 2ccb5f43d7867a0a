//! Finds a free block of node ports, which is a range of port numbers for one chain. If a chain's default ports are in use, the chain gets
//! the free block instead. If the user chose the ports, a hint only suggests the free block.
//!
//! Blocks start at regular intervals, so that each chain has room for more nodes. If no block is free, smaller intervals are tried, down
//! to 1.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use futures::future::{try_join, try_join_all};

use super::probe::{PortAnswer, probe_node_ports};
use super::{NODE_PORTS, first_and_last, list_services};
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::preflight::claims::{ChainIdentity, other_heads};

/// The distances between the first ports of two candidate port ranges, in order of preference.
const STEPS: [u16; 6] = [100, 50, 20, 10, 5, 1];

/// The maximum number of candidate port ranges to test on the API server.
const TRIES: usize = 64;

/// The fixed node ports of a chain in one cluster.
#[derive(Debug, Clone)]
pub struct NodePortBlock<'a> {
    /// A connection to the chain's namespace in this cluster.
    pub connection: &'a Connection,
    /// All of the chain's namespaces in this cluster.
    pub namespaces: &'a BTreeSet<String>,
    /// The node ports that the chain currently requests.
    pub ports: BTreeSet<u16>,
}

/// Finds a range of node ports that is free in all of a chain's clusters, and returns its first port. Returns `None` if no range fits.
///
/// `blocks` has one entry per cluster, starting with the primary cluster. `first` is the chain's current first port. All other ports keep
/// their offsets from the first port. If there is room, the search passes over `skip` free ranges, and leaves them for chains that are
/// being created concurrently.
pub async fn find_free_node_ports(
    chain: &str,
    uid: &str,
    first: u16,
    blocks: &[NodePortBlock<'_>],
    skip: u32,
) -> Result<Option<u16>, ClusterError> {
    let Some(home) = blocks.first() else {
        return Ok(None);
    };
    let own = ChainIdentity {
        chain,
        uid,
        namespaces: home.namespaces,
    };
    let lists = blocks
        .iter()
        .map(|block| list_services(block.connection, block.namespaces));
    let (seen, heads) = try_join(try_join_all(lists), other_heads(home.connection, own)).await?;
    let mut clusters: Vec<ClusterPorts> = blocks
        .iter()
        .zip(&seen)
        .map(|(block, seen)| ClusterPorts {
            ports: first_and_last(block.ports.iter().copied()),
            taken: seen.ports().collect(),
        })
        .collect();
    if let Some(home) = clusters.first_mut() {
        // Also avoid the ports of deleted chains, which may be recreated.
        let claims = heads.iter().flat_map(|(_, head)| &head.claims);
        home.taken.extend(
            claims.filter_map(|claim| claim.strip_prefix("nodeport//")?.parse::<u16>().ok()),
        );
    }
    let mut range = NODE_PORTS;
    for _ in 0..skip {
        let low = first_free_block(first, &range, &clusters).and_then(|left| {
            let low = clusters.first()?.ports.first()?;
            shifted(*low, first, left)
        });
        let (Some(low), Some(home)) = (low, clusters.first_mut()) else {
            break;
        };
        home.taken.insert(low);
        if first_free_block(first, &range, &clusters).is_none() {
            if let Some(home) = clusters.first_mut() {
                home.taken.remove(&low);
            }
            break;
        }
    }
    for _ in 0..TRIES {
        let Some(found) = first_free_block(first, &range, &clusters) else {
            return Ok(None);
        };
        let asked = blocks.iter().zip(&seen).map(|(block, seen)| {
            let ports: Vec<u16> = if seen.all_namespaces {
                first_and_last(block.ports.iter().copied())
                    .into_iter()
                    .collect()
            } else {
                block.ports.iter().copied().collect()
            };
            let there = ports
                .into_iter()
                .filter_map(move |port| shifted(port, first, found));
            probe_node_ports(block.connection, &block.connection.namespace, there)
        });
        let mut free = true;
        for (cluster, answer) in clusters.iter_mut().zip(try_join_all(asked).await?) {
            match answer {
                PortAnswer::Free => continue,
                PortAnswer::Taken(port) => {
                    cluster.taken.insert(port);
                }
                PortAnswer::Range(told) => range = told,
            }
            free = false;
        }
        if free {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// Shifts `port` by `to - from`.
fn shifted(port: u16, from: u16, to: u16) -> Option<u16> {
    u16::try_from(i32::from(port) - i32::from(from) + i32::from(to)).ok()
}

/// The chain's ports and the occupied ports in one cluster.
struct ClusterPorts {
    /// The chain's lowest and highest port in this cluster.
    ports: BTreeSet<u16>,
    taken: BTreeSet<u16>,
}

/// Searches for a port range in which no port is known to be in use. Returns the lowest port of the first such range.
fn first_free_block(
    first: u16,
    range: &RangeInclusive<u16>,
    clusters: &[ClusterPorts],
) -> Option<u16> {
    let (least, most) = (*range.start(), *range.end());
    // If the cluster has a custom node port range, start at the same offset in that range as in the default range.
    let usual = first.saturating_sub(*NODE_PORTS.start());
    let start = if range.contains(&first) {
        first
    } else {
        Some(least.saturating_add(usual))
            .filter(|port| first >= *NODE_PORTS.start() && range.contains(port))
            .unwrap_or(least)
    };
    let free = |begin: u16, step: u16| {
        clusters.iter().all(|cluster| {
            let at = |port: Option<&u16>| shifted(*port?, first, begin);
            let (Some(low), Some(high)) = (at(cluster.ports.first()), at(cluster.ports.last()))
            else {
                return cluster.ports.is_empty();
            };
            let room = low.saturating_add(step - 1).min(most).max(high);
            low >= least && high <= most && cluster.taken.range(low..=room).next().is_none()
        })
    };
    STEPS.into_iter().find_map(|step| {
        let above = (start..=most).step_by(usize::from(step));
        let below = (least..start).step_by(usize::from(step));
        above.chain(below).find(|begin| free(*begin, step))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(ports: &[u16], taken: impl IntoIterator<Item = u16>) -> ClusterPorts {
        ClusterPorts {
            ports: ports.iter().copied().collect(),
            taken: taken.into_iter().collect(),
        }
    }

    #[test]
    fn blocks_leave_room_for_each_other_until_there_is_none() {
        let own = [30_004, 30_019];
        let find = |taken: Vec<u16>| first_free_block(30_004, &NODE_PORTS, &[cluster(&own, taken)]);
        assert_eq!(find(vec![]), Some(30_004));
        assert_eq!(find(vec![30_004, 30_019]), Some(30_104));
        assert_eq!(find(vec![30_004, 30_150]), Some(30_204));
        // If every hundredth port is taken, the search finds free ports by stepping in intervals of 50.
        assert_eq!(find((30_004..=32_767).step_by(100).collect()), Some(30_054));
        assert_eq!(find((30_000..=32_767).step_by(16).collect()), None);
        assert_eq!(find((30_000..=32_767).step_by(17).collect()), Some(30_154));
    }

    #[test]
    fn a_block_is_free_in_all_clusters_and_within_the_range() {
        let both = [
            cluster(&[30_004, 30_009], [30_004]),
            cluster(&[30_004, 30_014], [30_106]),
        ];
        assert_eq!(first_free_block(30_004, &NODE_PORTS, &both), Some(30_204));
        let alone = [cluster(&[30_004, 30_019], [])];
        assert_eq!(
            first_free_block(30_004, &(20_000..=22_767), &alone),
            Some(20_004)
        );
        assert_eq!(
            first_free_block(30_004, &(20_000..=20_018), &alone),
            Some(20_000)
        );
        assert_eq!(first_free_block(30_004, &(20_000..=20_010), &alone), None);
        assert_eq!(
            first_free_block(3_000, &NODE_PORTS, &[cluster(&[3_000], [])]),
            Some(30_000)
        );
    }
}
