//! The formats of GoQuorum and Besu.

use std::fmt::{Debug, Display};
use std::str::FromStr;
use std::sync::LazyLock;

use quorum_formats::address::Address;
use quorum_formats::enode::Enode;
use quorum_formats::extra_data::bft::Bft;
use quorum_formats::extra_data::clique::Clique;
use quorum_formats::extra_data::istanbul::Istanbul;
use quorum_formats::quantity::Quantity;
use quorum_formats::rlp::Item;
use quorum_formats::version::Version;
use regex_lite::Regex;

use crate::{Parser, check_text, grammar, text_seeds};

/// Parses `text`, and checks that the value survives a round trip through `Display`.
fn round_trip<T: FromStr + Display + Debug + PartialEq>(text: &str) -> Option<T> {
    let value = text.parse::<T>().ok()?;
    assert_eq!(value.to_string().parse().ok().as_ref(), Some(&value));
    Some(value)
}

/// Checks that the client version parser accepts the same texts as a reference grammar. Also checks that a parsed version sorts correctly
/// between a lower and a higher version.
pub const CLIENT_VERSION: Parser = Parser {
    seeds: || {
        text_seeds(&[
            "22.7.1",
            "v0.11",
            "22.7.1-RC2",
            "20.10.0-alpine",
            "1.2.3+beta.4",
        ])
    },
    check: |input| check_text(input, check_version),
};

fn check_version(text: &str) -> bool {
    static VERSION: LazyLock<Regex> =
        LazyLock::new(|| grammar(r"v?(\d+)\.(\d+)(?:\.(\d+))?(?:[-+].*)?"));
    let numbers = VERSION.captures(text).and_then(|groups| {
        let number = |index| {
            groups
                .get(index)
                .map_or("0", |digits| digits.as_str())
                .parse::<u64>()
                .ok()
        };
        Some((number(1)?, number(2)?, number(3)?))
    });
    let parsed = round_trip::<Version>(text);
    assert_eq!(parsed.is_some(), numbers.is_some());
    if !text.contains(['/', '@']) {
        let image = format!("registry.example:5000/client:{text}@sha256:00");
        assert_eq!(Version::of_image(&image).ok(), parsed);
    }
    let Some((version, (major, minor, patch))) = parsed.zip(numbers) else {
        return false;
    };
    assert!(version <= Version::new(major, minor, patch));
    assert!(patch == 0 || version > Version::new(major, minor, patch - 1));
    true
}

/// An enode URL survives a round trip.
pub const ENODE: Parser = Parser {
    seeds: || {
        // Use the generator point of the secp256k1 curve as a valid public key.
        let key = "79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798\
                   483ada7726a3c4655da4fbfc0e1108a8fd17b448a68554199c47d08ffb10d4b8";
        text_seeds(&[
            &format!("enode://{key}@node0.chain.svc.cluster.local:30303?discport=0&raftport=50400"),
            &format!("enode://{key}@[2001:db8::1]:30303/?discport=30301&unknown=parameter"),
        ])
    },
    check: |input| check_text(input, |text| round_trip::<Enode>(text).is_some()),
};

/// Checks that a 256-bit number is unchanged after it is printed and parsed again, in decimal and in hexadecimal. If the number fits in a
/// `u128`, it must also equal the `u128` value.
pub const ETHEREUM_QUANTITY: Parser = Parser {
    seeds: || {
        text_seeds(&[
            "0",
            "1000000000000000000000",
            "0X00aB",
            &format!("0x{}", "f".repeat(64)),
        ])
    },
    check: |input| check_text(input, check_quantity),
};

fn check_quantity(text: &str) -> bool {
    let hex = text.strip_prefix("0x").or(text.strip_prefix("0X"));
    let (digits, base) = hex.map_or((text, 10), |digits| (digits, 16));
    let expected = u128::from_str_radix(digits, base)
        .ok()
        .filter(|_| !digits.starts_with('+'));
    let parsed = round_trip::<Quantity>(text);
    assert_eq!(
        parsed
            .and_then(|number| number.as_array())
            .map(u128::from_be_bytes),
        expected
    );
    if let Some(number) = parsed {
        assert_eq!(number.hex().parse(), Ok(number));
    }
    parsed.is_some()
}

/// The decoder accepts only the canonical encoding.
pub const RLP: Parser = Parser {
    seeds: || {
        let nested = Item::List(vec![
            Item::List(vec![]),
            Item::bytes([1]),
            Item::bytes("text"),
        ]);
        vec![
            nested.encode(),
            Item::List(vec![nested, Item::bytes([7; 60])]).encode(),
        ]
    },
    check: |input| {
        let decoded = Item::decode(input);
        decoded
            .inspect(|item| assert_eq!(item.encode(), input))
            .is_ok()
    },
};

/// The `extraData` of Clique, Istanbul, IBFT 2 and QBFT survives a round trip.
pub const EXTRA_DATA: Parser = Parser {
    seeds: || {
        let validator = [7; 20];
        let bft = |vote, round| {
            let validators = Item::List(vec![Item::bytes(validator)]);
            let seals = Item::List(vec![Item::bytes([9; 65])]);
            Item::List(vec![Item::bytes([0; 32]), validators, vote, round, seals]).encode()
        };
        let vote = Item::List(vec![Item::bytes(validator), Item::bytes([0xff])]);
        vec![
            vec![0; 32 + 20 + 65],
            Istanbul::genesis(vec![Address::from_bytes(validator)]).encode(),
            bft(Item::bytes([]), Item::bytes([0; 4])),
            bft(vote, Item::bytes([3])),
        ]
    },
    check: |input| {
        let clique = Clique::decode(input).inspect(|extra| assert_eq!(extra.encode(), input));
        let istanbul = Istanbul::decode(input).inspect(|extra| assert_eq!(extra.encode(), input));
        // Do not compare the bytes after a round trip, because the decoder accepts two encodings of "no vote".
        let bft = Bft::decode(input).inspect(|extra| {
            let again = Bft::decode(&extra.encode()).unwrap();
            assert_eq!(&again, extra);
        });
        clique.is_ok() || istanbul.is_ok() || bft.is_ok()
    },
};
