//! Reads the `Orderer` section of a profile: consensus type, consenters and batch settings.

use chain_plugin_sdk::Diagnostics;
use fabric_service::Release;
use serde_json::{Map, Value, json};

use super::notes::Notes;
use super::place::Place;

/// A consensus type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Consensus {
    /// A single orderer.
    Solo,
    /// Ordering through Kafka brokers.
    Kafka,
    /// Raft (`etcdraft`).
    Raft,
    /// `SmartBFT`.
    Bft,
}

impl Consensus {
    /// Reads `OrdererType` from a section. Defaults to `solo`, as configtxgen does.
    pub fn of(at: &Place<'_>, notes: &mut Notes) -> Result<Self, Diagnostics> {
        let Some((text, place)) = notes.text(at, "OrdererType")? else {
            return Ok(Self::Solo);
        };
        match text {
            "solo" => Ok(Self::Solo),
            "kafka" => Ok(Self::Kafka),
            "etcdraft" => Ok(Self::Raft),
            "BFT" => Ok(Self::Bft),
            _ => {
                let message = format!("unknown orderer type {text:?}");
                Err(notes.refuse(&place, &message, "use solo, kafka, etcdraft or BFT"))
            }
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Solo => "solo",
            Self::Kafka => "kafka",
            Self::Raft => "etcdraft",
            Self::Bft => "BFT",
        }
    }

    const fn plugin(self) -> &'static str {
        match self {
            Self::Solo => "orderer_solo",
            Self::Kafka => "orderer_kafka",
            Self::Raft => "orderer_raft",
            Self::Bft => "orderer_bft",
        }
    }
}

/// A consenter in a profile.
#[derive(Debug)]
pub struct Consenter<'a> {
    /// The location in the file.
    pub place: Place<'a>,
    /// The host that other nodes connect to.
    pub host: Option<(&'a str, Place<'a>)>,
    /// The port that other nodes connect to.
    pub port: Option<(u64, Place<'a>)>,
    /// The MSP ID of the consenter's organization, if specified.
    pub msp_id: Option<&'a str>,
    /// The consenter's common name and domain. They are parsed from the certificate's file path, if that path follows cryptogen's folder
    /// layout.
    pub path: Option<(&'a str, &'a str)>,
}

/// The parsed contents of an `Orderer` section.
#[derive(Debug)]
pub struct Ordering<'a> {
    /// The entry for the `orderer` service.
    pub service: Value,
    /// The number of brokers, if the consensus type is Kafka.
    pub brokers: Option<usize>,
    /// The stack options that the section sets.
    pub options: Map<String, Value>,
    /// The listed consenters.
    pub consenters: Vec<Consenter<'a>>,
    /// The orderer addresses, with their file locations.
    pub addresses: Vec<(&'a str, Place<'a>)>,
}

/// The largest block size that can be configured, in bytes.
const MOST_BYTES: u64 = 102_760_448;
/// The smallest block size that can be configured, in bytes.
const LEAST_BYTES: u64 = 1024;

/// Reads the `Orderer` section of the selected profile.
pub fn read<'a>(
    at: &Place<'a>,
    consensus: Consensus,
    release: Release,
    notes: &mut Notes,
) -> Result<Ordering<'a>, Diagnostics> {
    let legacy = matches!(consensus, Consensus::Solo | Consensus::Kafka);
    let taken = if legacy && release != Release::V1_4 {
        let reason = format!(
            "orderer type {} is supported only in release 1.4; release {} uses Raft with the same number of orderers",
            consensus.name(),
            release.name()
        );
        notes.warn(at, &reason, "three orderers tolerate the failure of one");
        Consensus::Raft
    } else {
        consensus
    };
    let mut service = Map::new();
    service.insert("plugin".to_owned(), json!(taken.plugin()));
    let mut consenters = Vec::new();
    let mut settings = Map::new();
    if let Some(section) = notes.map(at, "EtcdRaft")? {
        if consensus == Consensus::Raft {
            consenters = self::consenters(&section, "Consenters", notes)?;
            if let Some(options) = notes.map(&section, "Options")? {
                settings = options_of(&options, &RAFT, notes)?;
            }
        } else {
            ignore_section(&section, consensus, notes);
        }
    }
    for (key, brings) in [("SmartBFT", true), ("ConsenterMapping", false)] {
        let Some(section) = notes.take(at, key) else {
            continue;
        };
        if consensus != Consensus::Bft {
            ignore_section(&section, consensus, notes);
        } else if brings {
            notes.is_map(&section)?;
            settings = options_of(&section, &BFT, notes)?;
        } else {
            consenters = self::consenters(at, key, notes)?;
        }
    }
    if !settings.is_empty() {
        service.insert("options".to_owned(), Value::Object(settings));
    }
    let mut brokers = None;
    if let Some(section) = notes.map(at, "Kafka")? {
        if taken == Consensus::Kafka {
            let all = notes.words(&section, "Brokers")?;
            brokers = Some(all.len().max(1));
            if let Some((_, first)) = all.first() {
                let message = "the chain runs its own ZooKeeper ensemble and as many brokers as are listed; their Service addresses replace these addresses";
                notes.inform(first, message);
            }
        } else {
            ignore_section(&section, consensus, notes);
        }
    } else if taken == Consensus::Kafka {
        brokers = Some(1);
    }
    if let Some((most, place)) = notes.number(at, "MaxChannels", u64::MAX)?
        && most > 0
    {
        notes.ignore(&place, "ignored: the number of channels is not limited", "");
    }
    Ok(Ordering {
        service: Value::Object(service),
        brokers,
        options: batch(at, taken == Consensus::Bft, notes)?,
        consenters,
        addresses: notes.words(at, "Addresses")?,
    })
}

fn ignore_section(section: &Place<'_>, consensus: Consensus, notes: &mut Notes) {
    let reason = format!(
        "ignored: orderers of type {} do not read this section",
        consensus.name()
    );
    notes.ignore(section, &reason, "");
}

/// The note for a batch setting that BFT ignores.
const NOT_OF_BFT: &str = "ignored: BFT orderers cut blocks by RequestBatchMaxInterval, MaxMessageCount and AbsoluteMaxBytes";

/// Reads the batch settings, with configtxgen's defaults. BFT uses only some of them.
fn batch(at: &Place<'_>, bft: bool, notes: &mut Notes) -> Result<Map<String, Value>, Diagnostics> {
    let mut options = Map::new();
    let timeout = match notes.text(at, "BatchTimeout")? {
        Some((text, _)) if duration(text) => text,
        Some((_, place)) => {
            let message = "expected a duration, such as 2s or 250ms";
            return Err(notes.refuse(&place, message, ""));
        }
        None => "2s",
    };
    if !bft {
        options.insert("batchTimeout".to_owned(), json!(timeout));
    } else if let Some(place) = notes.take(at, "BatchTimeout") {
        notes.ignore(&place, NOT_OF_BFT, "");
    }
    let section = notes.map(at, "BatchSize")?;
    let count = match &section {
        Some(section) => notes.number(section, "MaxMessageCount", u64::from(u32::MAX))?,
        None => None,
    };
    let count = match count {
        Some((0, _)) | None => 500,
        Some((count, place)) if count > 1_000_000 => {
            notes.warn(&place, "the value exceeds the maximum; using 1000000", "");
            1_000_000
        }
        Some((count, _)) => count,
    };
    options.insert("maxMessageCount".to_owned(), json!(count));
    for (key, name, usual) in [
        ("AbsoluteMaxBytes", "absoluteMaxBytes", 10 * 1024 * 1024),
        ("PreferredMaxBytes", "preferredMaxBytes", 2 * 1024 * 1024),
    ] {
        let said = match &section {
            Some(section) => notes.text(section, key)?,
            None => None,
        };
        if bft && key == "PreferredMaxBytes" {
            if let Some((_, place)) = said {
                notes.ignore(&place, NOT_OF_BFT, "");
            }
            continue;
        }
        let bytes = match said {
            None => usual,
            Some((text, place)) => match size(text) {
                Some(0) => usual,
                Some(bytes) if (LEAST_BYTES..=MOST_BYTES).contains(&bytes) => bytes,
                Some(bytes) => {
                    let clamped = bytes.clamp(LEAST_BYTES, MOST_BYTES);
                    let reason = format!("{text} is out of range; using {clamped} bytes");
                    let hint = "use a size from 1 KB to 98 MB; a gRPC message is limited to 100 MB";
                    notes.warn(&place, &reason, hint);
                    clamped
                }
                None => return Err(notes.refuse(&place, "expected a size, such as 98 MB", "")),
            },
        };
        options.insert(name.to_owned(), json!(bytes));
    }
    Ok(options)
}

/// Whether a text is a Go duration that the schema of the stack's options also accepts. The schema allows no sign, no unit
/// below `ms`, and a period only between digits.
fn duration(text: &str) -> bool {
    let is_digit = |c: char| c.is_ascii_digit();
    chain_plugin_sdk::duration::parse_saturating(text).is_some()
        && text.starts_with(is_digit)
        && !text.ends_with(is_digit)
        && text
            .split(is_digit)
            .all(|part| ["", ".", "ms", "s", "m", "h"].contains(&part))
}

/// Parses a size in bytes, such as `98 MB`, `512k` or a plain number.
fn size(text: &str) -> Option<u64> {
    let digits = text.trim_start_matches(|c: char| c.is_ascii_digit());
    let number = text.get(..text.len().saturating_sub(digits.len()))?;
    let number: u64 = number.parse().ok()?;
    let unit = match digits.trim().to_ascii_lowercase().as_str() {
        "" => 1,
        "k" | "kb" => 1024,
        "m" | "mb" => 1024 * 1024,
        "g" | "gb" => 1024 * 1024 * 1024,
        _ => return None,
    };
    number.checked_mul(unit)
}

/// The type of a consensus option's value.
#[derive(Debug, Clone, Copy)]
enum ValueKind {
    Duration,
    Number,
    /// A size in bytes.
    Size,
    /// A Boolean.
    Switch,
    /// The leader rotation mode, as a number or a name.
    Rotation,
    /// The key has no corresponding option in this stack.
    None,
}

/// The Raft options: key in `configtx.yaml`, option name and value type.
const RAFT: [(&str, &str, ValueKind); 5] = [
    ("TickInterval", "tickInterval", ValueKind::Duration),
    ("ElectionTick", "electionTick", ValueKind::Number),
    ("HeartbeatTick", "heartbeatTick", ValueKind::Number),
    ("MaxInflightBlocks", "maxInflightBlocks", ValueKind::Number),
    (
        "SnapshotIntervalSize",
        "snapshotIntervalSize",
        ValueKind::Size,
    ),
];

/// The default batch limits: the number of requests and the size in bytes.
const BATCH: [Option<u64>; 2] = [Some(100), Some(10 * 1024 * 1024)];

/// The `SmartBFT` options, in the same form as [`RAFT`].
const BFT: [(&str, &str, ValueKind); 18] = [
    ("RequestBatchMaxCount", "", ValueKind::None),
    ("RequestBatchMaxBytes", "", ValueKind::None),
    (
        "RequestBatchMaxInterval",
        "requestBatchMaxInterval",
        ValueKind::Duration,
    ),
    (
        "IncomingMessageBufferSize",
        "incomingMessageBufferSize",
        ValueKind::Number,
    ),
    ("RequestPoolSize", "requestPoolSize", ValueKind::Number),
    (
        "RequestForwardTimeout",
        "requestForwardTimeout",
        ValueKind::Duration,
    ),
    (
        "RequestComplainTimeout",
        "requestComplainTimeout",
        ValueKind::Duration,
    ),
    (
        "RequestAutoRemoveTimeout",
        "requestAutoRemoveTimeout",
        ValueKind::Duration,
    ),
    ("RequestMaxBytes", "requestMaxBytes", ValueKind::Size),
    (
        "ViewChangeResendInterval",
        "viewChangeResendInterval",
        ValueKind::Duration,
    ),
    (
        "ViewChangeTimeout",
        "viewChangeTimeout",
        ValueKind::Duration,
    ),
    (
        "LeaderHeartbeatTimeout",
        "leaderHeartbeatTimeout",
        ValueKind::Duration,
    ),
    (
        "LeaderHeartbeatCount",
        "leaderHeartbeatCount",
        ValueKind::Number,
    ),
    ("CollectTimeout", "collectTimeout", ValueKind::Duration),
    ("SyncOnStart", "syncOnStart", ValueKind::Switch),
    ("SpeedUpViewChange", "speedUpViewChange", ValueKind::Switch),
    ("LeaderRotation", "leaderRotation", ValueKind::Rotation),
    (
        "DecisionsPerLeader",
        "decisionsPerLeader",
        ValueKind::Number,
    ),
];

fn options_of(
    section: &Place<'_>,
    known: &[(&str, &str, ValueKind)],
    notes: &mut Notes,
) -> Result<Map<String, Value>, Diagnostics> {
    let mut options = Map::new();
    for (key, name, value_kind) in known {
        let Some((text, place)) = notes.text(section, key)? else {
            continue;
        };
        let value = match value_kind {
            ValueKind::None if BATCH.contains(&size(text)) => continue,
            ValueKind::None => {
                let reason = "ignored: orderers use BatchSize instead";
                notes.ignore(&place, reason, "");
                continue;
            }
            ValueKind::Duration => duration(text).then(|| json!(text)),
            ValueKind::Number => place.node.number().map(|number| json!(number)),
            ValueKind::Size => size(text).map(|bytes| json!(bytes)),
            ValueKind::Switch => place.node.boolean().map(|on| json!(on)),
            ValueKind::Rotation => match text.to_ascii_lowercase().as_str() {
                "0" | "rotation_unspecified" | "unspecified" => Some(json!("unspecified")),
                "1" | "rotation_off" | "off" => Some(json!("off")),
                "2" | "rotation_on" | "on" => Some(json!("on")),
                _ => None,
            },
        };
        let Some(value) = value else {
            let expected = match value_kind {
                ValueKind::Duration => "expected a duration, such as 500ms",
                ValueKind::Number => "expected a number",
                ValueKind::Size => "expected a size, such as 16 MB",
                ValueKind::Switch => "expected `true` or `false`",
                ValueKind::Rotation | ValueKind::None => "expected 0, 1 or 2",
            };
            return Err(notes.refuse(&place, expected, ""));
        };
        options.insert((*name).to_owned(), value);
    }
    Ok(options)
}

fn consenters<'a>(
    section: &Place<'a>,
    key: &str,
    notes: &mut Notes,
) -> Result<Vec<Consenter<'a>>, Diagnostics> {
    let mut all = Vec::new();
    for (index, place) in notes.list(section, key)?.into_iter().enumerate() {
        notes.is_map(&place)?;
        let server = notes.text(&place, "ServerTLSCert")?;
        let client = notes.text(&place, "ClientTLSCert")?;
        notes.text(&place, "Identity")?;
        if let Some((id, at)) = notes.number(&place, "ID", u64::MAX)?
            && usize::try_from(id).ok() != index.checked_add(1)
        {
            let reason = "ignored: orderers are numbered in order, starting from 1";
            notes.ignore(&at, reason, "");
        }
        let path = server.as_ref().or(client.as_ref());
        all.push(Consenter {
            host: notes.text(&place, "Host")?,
            port: notes.number(&place, "Port", u64::from(u16::MAX))?,
            msp_id: notes.text(&place, "MSPID")?.map(|(id, _)| id),
            path: path.and_then(|(path, _)| of_tree(path)),
            place,
        });
    }
    Ok(all)
}

/// Extracts the orderer's name and domain from a file path that follows cryptogen's folder layout.
fn of_tree(path: &str) -> Option<(&str, &str)> {
    let mut parts = path
        .split('/')
        .skip_while(|part| !["ordererOrganizations", "peerOrganizations"].contains(part));
    parts.next()?;
    let domain = parts.next()?;
    matches!(parts.next()?, "orderers" | "peers").then_some(())?;
    Some((parts.next()?, domain))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_and_lengths_are_those_of_fabric_s_tools() {
        for (text, bytes) in [
            ("98 MB", Some(102_760_448)),
            ("512 KB", Some(524_288)),
            ("10m", Some(10_485_760)),
            ("77", Some(77)),
            ("1 TB", None),
            ("MB", None),
            ("99999999999999999999 GB", None),
            ("18446744073709551615 GB", None),
        ] {
            assert_eq!(size(text), bytes, "{text}");
        }
        for good in ["2s", "250ms", "1m30s", "1.5s"] {
            assert!(duration(good), "{good}");
        }
        for bad in [
            "", "2", "s", "2 s", "1..5s", ".5s", "5.s", "2x", "-2s", "0", "+2s", "1us", "1s.5s",
        ] {
            assert!(!duration(bad), "{bad}");
        }
        assert_eq!(
            of_tree("../ordererOrganizations/ord/orderers/orderer0.ord/tls/server.crt"),
            Some(("orderer0.ord", "ord"))
        );
        assert_eq!(of_tree("/etc/server.crt"), None);
    }
}
