//! Transactions with which the super admin changes a chain's settings, in v5.0.0 and later.
//!
//! A change includes the setting's lock ID, and the hash of the last transaction that changed the setting. So if two changes are
//! concurrent, the controller rejects the second. The format was verified against CITA-Cloud's controller and `cloud-cli`.

use crate::protobuf::{
    Message as _, RawTransaction, SystemConfig, UnverifiedUtxoTransaction, UtxoTransaction, Witness,
};
use crate::signature::sign;
use crate::v6::Family;

/// A new value for one setting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// The address of the super admin.
    Admin(Vec<u8>),
    /// Seconds between blocks.
    BlockInterval(u32),
    /// The complete new list of validators.
    Validators(Vec<Vec<u8>>),
    /// Whether the chain rejects all transactions except the super admin's changes.
    EmergencyBrake(bool),
}

impl Change {
    /// Returns whether the chain's settings (`config`) already contain the new value, so that no transaction is needed.
    #[must_use]
    pub fn is_made(&self, config: &SystemConfig) -> bool {
        match self {
            Self::BlockInterval(seconds) => config.block_interval == u64::from(*seconds),
            Self::Admin(address) => config.admin == *address,
            Self::Validators(all) => config.validators == *all,
            Self::EmergencyBrake(on) => config.emergency_brake == *on,
        }
    }

    /// Returns the lock ID that identifies the setting, and the hash of the last transaction that changed the setting.
    fn lock<'a>(&self, config: &'a SystemConfig) -> (u64, &'a [u8]) {
        match self {
            Self::Admin(_) => (1002, &config.admin_pre_hash),
            Self::BlockInterval(_) => (1003, &config.block_interval_pre_hash),
            Self::Validators(_) => (1004, &config.validators_pre_hash),
            Self::EmergencyBrake(_) => (1005, &config.emergency_brake_pre_hash),
        }
    }

    /// Encodes the new value in the controller's format.
    fn output(&self) -> Vec<u8> {
        match self {
            Self::BlockInterval(seconds) => seconds.to_be_bytes().to_vec(),
            Self::Validators(all) => all.concat(),
            Self::Admin(address) => address.clone(),
            // Encode "brake on" as one byte and "brake off" as no bytes. The controller treats any non-empty value as "on".
            Self::EmergencyBrake(on) => vec![0; usize::from(*on)],
        }
    }

    /// Signs the change and encodes it as a `RawTransaction`. `admin` is the address of the key.
    /// Returns `None` if `private` is not a valid key.
    #[must_use]
    pub fn transaction(
        &self,
        config: &SystemConfig,
        family: Family,
        private: &[u8; 32],
        admin: &[u8],
    ) -> Option<Vec<u8>> {
        let (lock_id, last_change) = self.lock(config);
        let transaction = UtxoTransaction {
            version: config.version,
            pre_tx_hash: last_change.to_vec(),
            output: self.output(),
            lock_id,
        };
        let hash = family.hash(&transaction.encode_to_vec());
        let witness = Witness {
            signature: sign(family, private, &hash)?,
            sender: admin.to_vec(),
        };
        let signed = UnverifiedUtxoTransaction {
            transaction: Some(transaction),
            transaction_hash: hash.to_vec(),
            witnesses: vec![witness],
        };
        Some(
            RawTransaction {
                normal_tx: None,
                utxo_tx: Some(signed),
            }
            .encode_to_vec(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the settings of a new chain with three validators. No setting has changed yet, so each previous transaction hash is 33 zero
    /// bytes.
    fn config() -> SystemConfig {
        SystemConfig {
            admin: vec![2; 20],
            block_interval: 3,
            validators: (0..3).map(|validator| vec![validator; 20]).collect(),
            block_interval_pre_hash: vec![0; 33],
            validators_pre_hash: vec![0; 33],
            emergency_brake_pre_hash: vec![0; 33],
            ..SystemConfig::default()
        }
    }

    #[test]
    fn the_settings_are_read() {
        let config = config();
        assert_eq!((config.block_interval, config.validators.len()), (3, 3));
        assert!(!config.emergency_brake);
        assert!(Change::BlockInterval(3).is_made(&config));
        assert!(!Change::EmergencyBrake(true).is_made(&config));
    }

    #[test]
    fn a_change_names_its_lock_and_the_one_before_and_is_signed_by_its_hash() {
        let config = config();
        for (change, output, lock) in [
            (Change::BlockInterval(6), vec![0, 0, 0, 6], 1003),
            (
                Change::Validators(vec![vec![1; 20], vec![4; 20]]),
                [[1; 20], [4; 20]].concat(),
                1004,
            ),
            (Change::EmergencyBrake(true), vec![0], 1005),
        ] {
            let raw = change.transaction(&config, Family::Sm, &[7; 32], &[2; 20]);
            let raw = raw.unwrap();
            let signed = RawTransaction::decode(raw.as_slice())
                .unwrap()
                .utxo_tx
                .unwrap();
            let inner = signed.transaction.unwrap();
            assert_eq!(inner.pre_tx_hash, [0; 33]);
            assert_eq!(inner.output, output);
            assert_eq!(inner.lock_id, lock);
            let hash = Family::Sm.hash(&inner.encode_to_vec());
            assert_eq!(signed.transaction_hash, hash);
            let signature = sign(Family::Sm, &[7; 32], &hash).unwrap();
            assert_eq!(
                signed.witnesses,
                [Witness {
                    signature,
                    sender: vec![2; 20]
                }]
            );
        }
    }

    /// This crate must encode a transaction exactly as the controller does, because the controller encodes it again to compute the hash.
    /// For example, the transaction that turns the emergency brake off must omit the empty `output` field.
    #[test]
    fn transactions_have_the_canonical_encoding() {
        let config = SystemConfig {
            version: 1,
            block_interval_pre_hash: b"x".to_vec(),
            validators_pre_hash: b"y".to_vec(),
            emergency_brake_pre_hash: b"z".to_vec(),
            ..config()
        };
        let field = |key: u8, bytes: &[u8]| {
            let mut encoded = vec![key];
            prost::encode_length_delimiter(bytes.len(), &mut encoded).unwrap();
            [&encoded, bytes].concat()
        };
        for (change, inner) in [
            (
                Change::BlockInterval(6),
                &b"\x08\x01\x12\x01x\x1a\x04\0\0\0\x06\x20\xeb\x07"[..],
            ),
            (
                Change::Validators(vec![b"v".to_vec()]),
                b"\x08\x01\x12\x01y\x1a\x01v\x20\xec\x07",
            ),
            (
                Change::EmergencyBrake(false),
                b"\x08\x01\x12\x01z\x20\xed\x07",
            ),
        ] {
            let hash = Family::Eth.hash(inner);
            let signature = sign(Family::Eth, &[7; 32], &hash).unwrap();
            let witness = [field(0x0a, &signature), field(0x12, &[2; 20])].concat();
            let signed = [
                field(0x0a, inner),
                field(0x12, &hash),
                field(0x1a, &witness),
            ]
            .concat();
            let raw = change.transaction(&config, Family::Eth, &[7; 32], &[2; 20]);
            assert_eq!(raw.unwrap(), field(0x12, &signed));
        }
    }
}
