//! The formats of Hyperledger Fabric.

use std::collections::BTreeMap;

use fabric_channel::policy;
use fabric_identity::revocation::RevocationList;
use fabric_identity::{Certificate, pem};
use fabric_transaction::package::{self, Code, Limits};
use fabric_transaction::{grpc, metrics};
use percent_encoding::percent_decode_str;

use crate::{Parser, check_text, text_seeds};

/// Checks that splitting a body into messages loses no byte and respects the size limit. The messages must be the same if the body arrives
/// in two parts.
pub const GRPC_FRAMES: Parser = Parser {
    seeds: || {
        let stream = [
            grpc::frame(b""),
            grpc::frame(b"block"),
            grpc::frame(&[0; 40]),
        ];
        vec![
            grpc::frame(b"the response of a unary call"),
            stream.concat(),
        ]
    },
    check: |body| {
        const LIMIT: usize = 64;
        let Ok(frames) = grpc::split_frames(body, LIMIT) else {
            assert!(grpc::all_messages(body, LIMIT).is_err());
            return false;
        };
        assert!(frames.messages.iter().all(|message| message.len() <= LIMIT));
        let framed: Vec<u8> = frames
            .messages
            .iter()
            .copied()
            .flat_map(grpc::frame)
            .collect();
        assert_eq!([&framed, frames.rest].concat(), body);

        let (start, end) = body.split_at(body.len() / 2);
        let first = grpc::split_frames(start, LIMIT).unwrap();
        let remainder = [first.rest, end].concat();
        let second = grpc::split_frames(&remainder, LIMIT).unwrap();
        assert_eq!([first.messages, second.messages].concat(), frames.messages);

        let is_complete = frames.rest.is_empty();
        assert_eq!(grpc::all_messages(body, LIMIT).is_ok(), is_complete);
        is_complete
    },
};

/// The `grpc-message` trailer is decoded as by the `percent-encoding` crate.
pub const GRPC_MESSAGE: Parser = Parser {
    seeds: || text_seeds(&["access%20denied%3a 100%", "%E5%90%8D %zz %ff%4"]),
    check: |input| {
        check_text(input, |text| {
            let trailers = [("grpc-status", "2"), ("grpc-message", text)];
            let error = grpc::check(200, &[], &trailers).unwrap_err();
            assert_eq!(error.message, percent_decode_str(text).decode_utf8_lossy());
            true
        })
    },
};

/// Checks three properties: every escaped label value is parsed back unchanged, repeated samples change nothing, and an error names the
/// first invalid line.
pub const PROMETHEUS: Parser = Parser {
    seeds: || {
        text_seeds(&[
            "# TYPE up gauge\nledger_blockchain_height{channel=\"main\"} 1.5e+01 1700000000\n",
            "participation_status{a=\"\\\"}\\n\",channel=\"b\",} 1\nduration_bucket{le=\"+Inf\"} NaN\n",
            "consensus_smartbft_pool_count_of_elements 3\nconsensus_BFT_is_leader{channel=\"c\"} 0\n",
        ])
    },
    check: |input| check_text(input, check_metrics),
};

fn check_metrics(text: &str) -> bool {
    let label = text
        .replace('\\', r"\\")
        .replace('"', "\\\"")
        .replace('\n', r"\n");
    let sample = format!("ledger_blockchain_height{{channel=\"{label}\"}} 7");
    let channels = metrics::read(&sample).unwrap().channels;
    assert_eq!(channels.get(text).unwrap().height, Some(7));

    let first_invalid = text.lines().position(|line| metrics::read(line).is_err());
    match metrics::read(text) {
        Ok(parsed) => assert_eq!(metrics::read(&format!("{text}\n{text}")), Ok(parsed)),
        Err(error) => assert_eq!(first_invalid, Some(error.line - 1)),
    }
    first_invalid.is_none()
}

/// Checks that any bytes are unchanged after PEM encoding and decoding. Also checks that line endings and surrounding text do not change
/// the decoded PEM blocks.
pub const PEM: Parser = Parser {
    seeds: || {
        text_seeds(&[
            "subject=CN = example.com\n-----BEGIN CERTIFICATE-----\nMAMCAQE=\n-----END CERTIFICATE-----\n",
            "-----BEGIN A-----\r\nProc-Type: 4,ENCRYPTED\r\n\r\nAAEC\r\n AwQF\r\n-----END A-----\r\n-----BEGIN B-----\n-----END B-----",
        ])
    },
    check: |input| {
        let encoded = pem::encode("DATA", input);
        assert_eq!(
            pem_blocks(&encoded),
            Some(vec![("DATA".to_owned(), input.to_vec())])
        );
        check_text(input, |text| {
            let blocks = pem_blocks(text);
            let variant = format!("comment\n{}\ncomment", text.replace('\n', "\r\n"));
            assert_eq!(pem_blocks(&variant), blocks);
            blocks.is_some_and(|blocks| !blocks.is_empty())
        })
    },
};

fn pem_blocks(text: &str) -> Option<Vec<(String, Vec<u8>)>> {
    let blocks = pem::decode_all(text).ok()?.into_iter();
    Some(
        blocks
            .map(|block| (block.label, block.der.to_vec()))
            .collect(),
    )
}

/// Checks that a certificate's bytes are unchanged after PEM encoding and decoding. Also checks that its names and extensions can be
/// printed.
pub const CERTIFICATE: Parser = Parser {
    seeds: || {
        let files = [
            include_str!(
                "../../../crates/fabric/identity/tests/fixtures/certs25/peer0-tls-server.crt"
            ),
            include_str!("../../../crates/fabric/identity/tests/fixtures/foreign/ed25519-root.pem"),
        ];
        files
            .map(|file| Certificate::parse_pem(file).unwrap().der().to_vec())
            .into()
    },
    check: |input| {
        let Ok(certificate) = Certificate::parse_der(input) else {
            return false;
        };
        let again = Certificate::parse_pem(&certificate.to_pem()).unwrap();
        assert_eq!(again.der(), input);
        let describe = |certificate: &Certificate| {
            let (subject, issuer) = (certificate.subject(), certificate.issuer());
            format!(
                "{subject} {issuer} {:?} {:?}",
                certificate.validity(),
                certificate.extensions()
            )
        };
        assert_eq!(describe(&again), describe(&certificate));
        true
    },
};

/// Checks that merging a certificate revocation list with itself does not change the list.
pub const REVOCATION_LIST: Parser = Parser {
    seeds: || {
        let file = include_str!("../../../crates/fabric/identity/tests/fixtures/written.pem");
        let blocks = pem::decode_all(file).unwrap().into_iter();
        let lists = blocks.filter(|block| block.label == "X509 CRL");
        lists.map(|block| block.der.to_vec()).collect()
    },
    check: |input| {
        let Ok(list) = RevocationList::parse_pem(&pem::encode("X509 CRL", input)) else {
            return false;
        };
        let mut merged = list.clone();
        merged.merge(&list);
        assert_eq!(merged, list);
        assert!(list.len() + list.key_id().len() < input.len());
        true
    },
};

/// Checks that a Fabric policy is unchanged after it is printed as text and parsed again.
pub const POLICY: Parser = Parser {
    seeds: || {
        text_seeds(&[
            "MAJORITY Admins",
            "OR('Org1MSP.member', and(\"Org2MSP.peer\", 'example.com.admin'))",
            "OutOf('2', 'A.client', 'B.orderer', OutOf(0))",
        ])
    },
    check: |input| {
        check_text(input, |text| {
            let Ok(parsed) = policy::parse(text) else {
                return false;
            };
            let written = policy::to_text(&parsed).unwrap();
            assert_eq!(policy::parse(&written).unwrap(), parsed);
            true
        })
    },
};

/// Checks that the `tar` and `flate2` crates can read the archives that our own tar and gzip code writes. The fuzz input is a file path, a
/// newline and the file's content.
pub const CHAINCODE_PACKAGE: Parser = Parser {
    seeds: || {
        let long_path = format!("src/{}/{}.go\n", "d".repeat(150), "f".repeat(96));
        text_seeds(&["src/go.mod\nmodule example", &long_path])
    },
    check: |input| {
        check_text(input, |text| {
            let (path, content) = text.split_once('\n').unwrap_or((text, ""));
            let files = BTreeMap::from([(path.to_owned(), content.into())]);
            let Ok(archive) = package::archive(&files) else {
                return false;
            };
            let code = Code::Archive {
                kind: "golang".to_owned(),
                path: "example".to_owned(),
                archive,
            };
            let built = package::build("example", &code, &[]).unwrap();
            let read = package::read(&built.bytes, &Limits::default()).unwrap();
            let name = path.strip_prefix("./").unwrap_or(path).to_owned();
            assert_eq!(read.files, [(name, content.len())]);
            assert_eq!(read.code, code);
            true
        })
    },
};
