//! The device IDs of Syncthing.

use crate::included::device_id::DeviceId;
use crate::{Parser, check_text};

/// Checks that the parser accepts only the canonical form of a device ID. A 32-byte input is treated as a certificate hash, because random
/// mutations almost never produce valid check characters.
pub const DEVICE_ID: Parser = Parser {
    seeds: || {
        let hash = *b"the hash of a device certificate";
        vec![hash.into(), DeviceId::from_hash(&hash).to_string().into()]
    },
    check: |input| {
        if let Ok(hash) = input.try_into() {
            let id = DeviceId::from_hash(hash);
            assert_eq!(id.as_str().parse::<DeviceId>().unwrap(), id);
            return true;
        }
        check_text(input, |text| {
            let parsed = text.parse::<DeviceId>();
            parsed.inspect(|id| assert_eq!(id.as_str(), text)).is_ok()
        })
    },
};
