//! Records a call before it is sent. A record holds a salted hash of the call, and the nonce and time of its transaction. Repeating an
//! interrupted call therefore produces the same transaction. See [`committed_call`](crate::client::committed_call).

use std::collections::BTreeMap;

use chain_plugin_sdk::Host;
use fabric_proto::common::Timestamp;
use fabric_transaction::proposal::{Call, NONCE, Stamp};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// How long the record of an interrupted call is kept, in milliseconds.
pub(super) const REMEMBER_FOR_MS: i64 = 86_400_000;

/// A record of the chaincode calls that were started but have no known outcome yet. It does not reveal the contents of the calls.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Journal {
    pub(super) salt: String,
    pub(super) calls: BTreeMap<String, StartedCall>,
    /// The error, if the journal could not be stored.
    #[serde(skip)]
    pub(super) write_error: Option<String>,
}

/// A transaction's ID, with the nonce and time needed to rebuild the transaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StartedCall {
    pub(super) transaction: String,
    nonce: String,
    seconds: i64,
    nanos: i32,
}

pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn unhex(text: &str) -> Option<[u8; NONCE]> {
    let mut bytes = [0; NONCE];
    if text.len() != NONCE * 2 {
        return None;
    }
    for (at, byte) in bytes.iter_mut().enumerate() {
        *byte = u8::from_str_radix(text.get(at * 2..at * 2 + 2)?, 16).ok()?;
    }
    Some(bytes)
}

impl StartedCall {
    pub(super) fn of(transaction: String, stamp: &Stamp) -> Self {
        Self {
            transaction,
            nonce: hex(&stamp.nonce),
            seconds: stamp.time.seconds,
            nanos: stamp.time.nanos,
        }
    }

    /// Returns the recorded nonce and time, or `None` if the nonce is malformed.
    pub(super) fn stamp(&self) -> Option<Stamp> {
        Some(Stamp {
            nonce: unhex(&self.nonce)?,
            time: Timestamp {
                seconds: self.seconds,
                nanos: self.nanos,
            },
            tls_cert_hash: None,
        })
    }

    pub(super) fn age_ms(&self, now_ms: u64) -> i64 {
        let now = i64::try_from(now_ms).unwrap_or(i64::MAX);
        now.saturating_sub(self.seconds.saturating_mul(1000))
    }
}

impl Journal {
    /// Loads the journal of a chaincode. An unparsable journal comes from another version of this plugin and is treated as empty.
    pub fn of(host: &dyn Host, chaincode: &str) -> Self {
        let state = host.state(chaincode);
        state
            .and_then(|text| serde_json::from_str(&text).ok())
            .unwrap_or_default()
    }

    pub(super) fn key(&self, call: &Call, creator: &[u8]) -> String {
        let mut hash = Sha256::new();
        let mut add = |part: &[u8]| {
            hash.update((part.len() as u64).to_be_bytes());
            hash.update(part);
        };
        add(self.salt.as_bytes());
        add(creator);
        add(call.channel.as_bytes());
        add(call.chaincode.as_bytes());
        add(&[u8::from(call.is_init)]);
        for arg in &call.args {
            add(arg);
        }
        add(b"transient");
        for (name, value) in &call.transient {
            add(name.as_bytes());
            add(value);
        }
        hex(&hash.finalize())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(args: &[&str], secret: &str) -> Call {
        let args = args.iter().map(|arg| arg.as_bytes().to_vec()).collect();
        let mut call = Call::new("c", "kv", args);
        call.transient
            .insert("k".to_owned(), secret.as_bytes().to_vec());
        call
    }

    #[test]
    fn calls_are_told_apart_and_not_told() {
        let journal = Journal {
            salt: "s".to_owned(),
            ..Journal::default()
        };
        let key = |call: &Call| journal.key(call, b"me");
        let one = key(&call(&["put", "a"], "x"));
        assert_eq!(one, key(&call(&["put", "a"], "x")));
        assert_ne!(one, key(&call(&["puta"], "x")));
        assert_ne!(one, key(&call(&["put", "a"], "y")));
        assert_ne!(one, journal.key(&call(&["put", "a"], "x"), b"you"));
        let other = Journal {
            salt: "t".to_owned(),
            ..Journal::default()
        };
        assert_ne!(one, other.key(&call(&["put", "a"], "x"), b"me"));
    }

    #[test]
    fn what_is_remembered_gives_the_same_transaction() {
        let stamp = Stamp {
            nonce: [7; NONCE],
            time: Timestamp {
                seconds: 12,
                nanos: 5,
            },
            tls_cert_hash: None,
        };
        let started = StartedCall::of("t".to_owned(), &stamp);
        assert_eq!(started.stamp(), Some(stamp));
        assert_eq!(started.age_ms(13_000), 1_000);
        let broken = StartedCall {
            nonce: "zz".to_owned(),
            ..started
        };
        assert_eq!(broken.stamp(), None);
    }
}
