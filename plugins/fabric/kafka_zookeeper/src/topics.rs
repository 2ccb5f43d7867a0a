//! Parses the output of `kafka-topics.sh --describe`, and plans the changes that make each topic safe on the current brokers.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

/// The replication factor of a topic, if there are enough brokers.
pub const COPIES: usize = 3;

/// The setting that defines how many replicas must have a message before it is acknowledged.
pub const MIN_IN_SYNC: &str = "min.insync.replicas";

/// A partition of a Kafka topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Partition {
    /// The partition number within the topic.
    pub number: u32,
    /// The broker that accepts writes for the partition.
    pub leader: Option<u32>,
    /// The brokers that are assigned a replica, with the preferred leader first.
    pub replicas: Vec<u32>,
    /// The brokers whose replica is in sync.
    pub in_sync: Vec<u32>,
}

/// A Kafka topic, which backs one channel.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Topic {
    /// The topic name, which equals the channel name.
    pub name: String,
    /// The effective `min.insync.replicas` of the topic.
    pub min_in_sync: usize,
    /// The topic's partitions.
    pub partitions: Vec<Partition>,
}

impl Topic {
    /// Returns the desired [`min_in_sync`](Self::min_in_sync) for a replica count: all replicas but one, so that one broker may be
    /// down.
    fn wanted_min_in_sync(copies: usize) -> usize {
        copies.min(COPIES).saturating_sub(1).max(1)
    }
}

/// Parses the description of all topics. A line `default: N` gives the brokers' default `min.insync.replicas`.
pub fn read(text: &str) -> Vec<Topic> {
    let mut usual = 1;
    let mut all: Vec<Topic> = Vec::new();
    for line in text.lines() {
        if let Some(number) = line.strip_prefix("default: ") {
            usual = number.trim().parse().unwrap_or(usual);
            continue;
        }
        let fields: BTreeMap<&str, &str> = line
            .split('\t')
            .filter_map(|field| field.split_once(':'))
            .map(|(name, value)| (name.trim(), value.trim()))
            .collect();
        let Some(name) = fields.get("Topic") else {
            continue;
        };
        let brokers = |field: &str| -> Vec<u32> {
            let list = fields.get(field).copied().unwrap_or_default();
            list.split(',').filter_map(|id| id.parse().ok()).collect()
        };
        let number = |field: &str| fields.get(field).and_then(|value| value.parse().ok());
        match (number("Partition"), all.last_mut()) {
            (None, _) => {
                let configs = fields.get("Configs").copied().unwrap_or_default();
                let own = configs.split(',').find_map(|setting| {
                    let (name, value) = setting.split_once('=')?;
                    (name == MIN_IN_SYNC).then(|| value.parse().ok())?
                });
                all.push(Topic {
                    name: (*name).to_owned(),
                    min_in_sync: own.unwrap_or(usual),
                    partitions: Vec::new(),
                });
            }
            (Some(partition), Some(topic)) => topic.partitions.push(Partition {
                number: partition,
                leader: number("Leader"),
                replicas: brokers("Replicas"),
                in_sync: brokers("Isr"),
            }),
            (Some(_), None) => {}
        }
    }
    all
}

/// The steps that make the topics safe on the current brokers, in the order of the fields.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Topics whose `min.insync.replicas` must be lowered before they lose replicas, keyed by the new value.
    pub lower_min_in_sync: BTreeMap<usize, Vec<String>>,
    /// The partitions to reassign: topic, partition number and new replicas.
    pub reassigned: Vec<(String, u32, Vec<u32>)>,
    /// The reason why the current replicas are not reliable yet: a partition has no leader, or a replica is out of sync.
    pub not_in_sync: Option<String>,
    /// Topics that have all their replicas, so their `min.insync.replicas` can be raised. Keyed by the new value.
    pub raise_min_in_sync: BTreeMap<usize, Vec<String>>,
}

impl Plan {
    /// Returns the reassignments as input for `kafka-reassign-partitions.sh`.
    pub fn file(&self) -> Value {
        let partitions = self.reassigned.iter().map(|(topic, partition, replicas)| {
            json!({"topic": topic, "partition": partition, "replicas": replicas})
        });
        json!({"version": 1, "partitions": partitions.collect::<Vec<_>>()})
    }
}

/// Plans how to give each topic the desired number of replicas, using only the brokers in the argument `all`.
/// The argument `up` lists the running brokers. Each new replica goes to the running broker that has the fewest replicas.
pub fn plan(topics: &[Topic], all: &BTreeSet<u32>, up: &BTreeSet<u32>) -> Plan {
    let mut plan = Plan::default();
    let mut load: BTreeMap<u32, usize> = up.iter().map(|id| (*id, 0)).collect();
    let replicas = topics.iter().flat_map(|topic| &topic.partitions);
    for broker in replicas.flat_map(|partition| &partition.replicas) {
        if let Some(count) = load.get_mut(broker) {
            *count = count.saturating_add(1);
        }
    }
    let wanted = all.len().min(COPIES);
    for topic in topics {
        let mut copies = usize::MAX;
        for partition in &topic.partitions {
            let old = &partition.replicas;
            let mut new: Vec<u32> = old.iter().copied().filter(|id| all.contains(id)).collect();
            while new.len() < wanted {
                let free = load.iter().filter(|(id, _)| !new.contains(id));
                let Some(id) = free
                    .min_by_key(|(id, count)| (**count, **id))
                    .map(|entry| *entry.0)
                else {
                    break;
                };
                load.entry(id)
                    .and_modify(|count| *count = count.saturating_add(1));
                new.push(id);
            }
            copies = copies.min(new.len());
            if new != *old && !new.is_empty() {
                plan.reassigned
                    .push((topic.name.clone(), partition.number, new));
            }
            let missing = old
                .iter()
                .find(|id| up.contains(id) && !partition.in_sync.contains(id));
            let name = &topic.name;
            let why = match (partition.leader, missing) {
                (None, _) => format!("topic {name} has no leader"),
                (Some(_), Some(id)) => format!("broker {id} has not caught up on topic {name}"),
                _ => continue,
            };
            plan.not_in_sync.get_or_insert(why);
        }
        let min_in_sync = Topic::wanted_min_in_sync(copies);
        if topic.partitions.is_empty() || topic.min_in_sync == min_in_sync {
            continue;
        }
        let list = if topic.min_in_sync > min_in_sync {
            &mut plan.lower_min_in_sync
        } else {
            &mut plan.raise_min_in_sync
        };
        list.entry(min_in_sync)
            .or_default()
            .push(topic.name.clone());
    }
    plan
}

/// Returns a message naming the first topic that a broker has not caught up on, or `None` if the broker is in sync.
pub fn missing_on_broker(topics: &[Topic], broker: u32) -> Option<String> {
    let lacking = |partition: &Partition| {
        partition.replicas.contains(&broker)
            && (partition.leader.is_none() || !partition.in_sync.contains(&broker))
    };
    let topic = topics
        .iter()
        .find(|topic| topic.partitions.iter().any(lacking))?;
    Some(format!("it has not caught up on topic {}", topic.name))
}

/// Returns a message naming a topic that rejects writes and the reason, or `None` if all topics are writable.
pub fn unwritable_topic(topics: &[Topic]) -> Option<String> {
    let short = |topic: &&Topic| {
        let mut all = topic.partitions.iter();
        all.any(|partition| {
            partition.leader.is_none() || partition.in_sync.len() < topic.min_in_sync
        })
    };
    topics.iter().find(short).map(|topic| {
        let fewest = topic.partitions.iter().map(|partition| partition.in_sync.len()).min();
        format!(
            "topic {} is not writable: {} of its replicas are in sync, but min.insync.replicas is {}",
            topic.name,
            fewest.unwrap_or(0),
            topic.min_in_sync
        )
    })
}
