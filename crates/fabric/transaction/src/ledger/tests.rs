use fabric_proto::rwset::{
    CollectionHashedReadWriteSet, HashedRwSet, KvRead, KvReadHash, KvRwSet, KvWrite, KvWriteHash,
    RangeQueryInfo,
};

use super::*;

const POSITION: Version = Version {
    block_num: 7,
    tx_num: 1,
};

fn entry(code: TxValidationCode, public: KvRwSet, private: HashedRwSet) -> Entry {
    let collection = CollectionHashedReadWriteSet {
        collection_name: "secrets".to_owned(),
        hashed_rwset: Some(private),
        pvt_rwset_hash: Vec::new(),
    };
    Entry {
        code: code as i32,
        position: POSITION,
        namespaces: vec![NsReadWriteSet {
            namespace: "kv".to_owned(),
            rwset: Some(public),
            collection_hashed_rwset: vec![collection],
        }],
        ..Entry::default()
    }
}

/// A transaction that writes the public key `m`, and the private key with the hash `ab`.
fn writer() -> Entry {
    let writes = vec![KvWrite {
        key: "m".to_owned(),
        ..KvWrite::default()
    }];
    let hashed_writes = vec![KvWriteHash {
        key_hash: vec![0xab],
        ..KvWriteHash::default()
    }];
    entry(
        TxValidationCode::Valid,
        KvRwSet {
            writes,
            ..KvRwSet::default()
        },
        HashedRwSet {
            hashed_writes,
            ..HashedRwSet::default()
        },
    )
}

#[test]
fn a_read_conflicts_only_with_a_newer_write() {
    let older = Version {
        block_num: 6,
        tx_num: 9,
    };
    for (version, conflicts) in [(None, true), (Some(older), true), (Some(POSITION), false)] {
        let (code, writer) = (TxValidationCode::MvccReadConflict, writer());
        let reads = ["a", "m"]
            .map(|key| KvRead {
                key: key.to_owned(),
                version,
            })
            .into();
        let public = entry(
            code,
            KvRwSet {
                reads,
                ..KvRwSet::default()
            },
            HashedRwSet::default(),
        );
        assert_eq!(
            public.conflict(&writer).map(|key| key.name),
            conflicts.then(|| "m".to_owned())
        );
        let hashed_reads = vec![KvReadHash {
            key_hash: vec![0xab],
            version,
        }];
        let private = entry(
            code,
            KvRwSet::default(),
            HashedRwSet {
                hashed_reads,
                ..HashedRwSet::default()
            },
        );
        let key = Key {
            chaincode: "kv",
            collection: Some("secrets"),
            name: "ab".to_owned(),
        };
        assert_eq!(private.conflict(&writer), conflicts.then_some(key));
    }
}

#[test]
fn a_range_includes_its_end_only_if_the_chaincode_stopped_there() {
    for (start, end, itr_exhausted, conflicts) in [
        ("m", "n", true, true),
        ("a", "", true, true),
        ("a", "m", true, false),
        ("a", "m", false, true),
        ("n", "", true, false),
    ] {
        let range = RangeQueryInfo {
            start_key: start.to_owned(),
            end_key: end.to_owned(),
            itr_exhausted,
            ..RangeQueryInfo::default()
        };
        let set = KvRwSet {
            range_queries_info: vec![range],
            ..KvRwSet::default()
        };
        let reader = entry(
            TxValidationCode::PhantomReadConflict,
            set,
            HashedRwSet::default(),
        );
        assert_eq!(
            reader.conflict(&writer()).is_some(),
            conflicts,
            "{start}..{end}"
        );
    }
}
