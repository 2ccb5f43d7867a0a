//! Topics as `kafka-topics.sh --describe` shows them, and what is to be done so that each is safe on the brokers there are.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

/// Copies of a topic, where there are as many brokers.
pub const COPIES: usize = 3;

/// The setting that says how many copies must have a message before it counts as written.
pub const MIN_IN_SYNC: &str = "min.insync.replicas";

/// A partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Partition {
    /// Its number in its topic.
    pub number: u32,
    /// The broker that takes messages for it.
    pub leader: Option<u32>,
    /// The brokers that are to have a copy, the preferred leader first.
    pub replicas: Vec<u32>,
    /// Those whose copy is complete.
    pub in_sync: Vec<u32>,
}

/// A topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Topic {
    /// Its name, which is that of its channel.
    pub name: String,
    /// How many copies must have a message, as brokers take it for this topic.
    pub min_in_sync: usize,
    /// Its partitions.
    pub partitions: Vec<Partition>,
}

impl Topic {
    /// What [`min_in_sync`](Self::min_in_sync) should be with this many copies: all but one, so that one broker may be down.
    fn wanted_min_in_sync(copies: usize) -> usize {
        copies.min(COPIES).saturating_sub(1).max(1)
    }
}

/// Reads what brokers have as their own setting (a line `default: N`) and the description of all topics.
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
            list.split(',').filter_map(|it| it.parse().ok()).collect()
        };
        let number = |field: &str| fields.get(field).and_then(|it| it.parse().ok());
        match (number("Partition"), all.last_mut()) {
            (None, _) => {
                let configs = fields.get("Configs").copied().unwrap_or_default();
                let own = configs.split(',').find_map(|it| {
                    let (name, value) = it.split_once('=')?;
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

/// What has to be done so that topics are safe on the current brokers, in this order.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Topics whose `min.insync.replicas` must be lowered before they get fewer copies, by the new value.
    pub lower_min_in_sync: BTreeMap<usize, Vec<String>>,
    /// The partitions that get other brokers: topic, number of the partition, and its new replicas.
    pub reassigned: Vec<(String, u32, Vec<u32>)>,
    /// Why the current copies cannot be relied on yet: a partition without a leader, or a copy that is incomplete.
    pub not_in_sync: Option<String>,
    /// Topics whose `min.insync.replicas` can be raised, now that they have their copies, by the new value.
    pub raise_min_in_sync: BTreeMap<usize, Vec<String>>,
}

impl Plan {
    /// The moves as a file for `kafka-reassign-partitions.sh`.
    pub fn file(&self) -> Value {
        let partitions = self.reassigned.iter().map(|(topic, partition, replicas)| {
            json!({"topic": topic, "partition": partition, "replicas": replicas})
        });
        json!({"version": 1, "partitions": partitions.collect::<Vec<_>>()})
    }
}

/// Plans the changes after which all copies are on brokers of `all`, and each topic has as many as it should. New copies go
/// to those brokers of `up`, the running ones, that have the fewest.
pub fn plan(topics: &[Topic], all: &BTreeSet<u32>, up: &BTreeSet<u32>) -> Plan {
    let mut plan = Plan::default();
    let mut load: BTreeMap<u32, usize> = up.iter().map(|id| (*id, 0)).collect();
    let replicas = topics.iter().flat_map(|it| &it.partitions);
    for broker in replicas.flat_map(|it| &it.replicas) {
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
                    .map(|it| *it.0)
                else {
                    break;
                };
                load.entry(id).and_modify(|it| *it = it.saturating_add(1));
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

/// Names the first topic of which a broker should have a complete copy and has none; `None` when it is in sync.
pub fn missing_on_broker(topics: &[Topic], broker: u32) -> Option<String> {
    let lacking = |it: &Partition| {
        it.replicas.contains(&broker) && (it.leader.is_none() || !it.in_sync.contains(&broker))
    };
    let topic = topics.iter().find(|it| it.partitions.iter().any(lacking))?;
    Some(format!("it has not caught up on topic {}", topic.name))
}

/// Says which topic takes no messages, and why; `None` when ordering works.
pub fn unwritable_topic(topics: &[Topic]) -> Option<String> {
    let short = |topic: &&Topic| {
        let mut all = topic.partitions.iter();
        all.any(|it| it.leader.is_none() || it.in_sync.len() < topic.min_in_sync)
    };
    topics.iter().find(short).map(|topic| {
        let fewest = topic.partitions.iter().map(|it| it.in_sync.len()).min();
        format!(
            "topic {} is not writable: {} of its replicas are in sync, but min.insync.replicas is {}",
            topic.name,
            fewest.unwrap_or(0),
            topic.min_in_sync
        )
    })
}
