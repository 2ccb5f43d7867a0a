//! Properties without a fuzz target, because they depend on packages that are too large to instrument.

use chain_model::spec::text;
use chain_plugin_toolchain::section;
use chain_signature::Signer;
use cita_cloud_formats::syncthing::device_id::DeviceId;
use kubectl_chain::cli::selector;
use parser_properties::{Parser, check_text, text_seeds};
use proptest::prelude::*;

use crate::mutation::{config, run};

#[test]
fn a_label_selector_survives_a_round_trip() {
    run(Parser {
        seeds: || {
            text_seeds(&[
                "env=prod,tier in (a, b),!test",
                "example.com/team!=x,zone notin (c),a==1",
            ])
        },
        check: |input| {
            check_text(input, |text| {
                let round_trip = selector::parse(text).inspect(|parsed| {
                    assert_eq!(selector::parse(&parsed.to_string()).as_ref(), Ok(parsed));
                });
                round_trip.is_ok()
            })
        },
    });
}

#[test]
fn a_file_decodes_to_the_same_text_in_utf8_and_utf16() {
    fn utf16(text: &str) -> Vec<u8> {
        format!("\u{feff}{text}")
            .encode_utf16()
            .flat_map(u16::to_be_bytes)
            .collect()
    }
    run(Parser {
        seeds: || vec!["name: Zürich\r\n".into(), utf16("name: 链😀\n")],
        check: |input| {
            let decoded = match text::decode(input) {
                Ok(decoded) => decoded,
                Err(error) => {
                    assert!((1..=input.len() + 1).contains(&error.line));
                    return false;
                }
            };
            // The decoder rejects NUL, and removes a byte order mark.
            let file = format!("#{}\n", decoded.replace('\0', ""));
            assert_eq!(text::decode(file.as_bytes()).as_ref(), Ok(&file));
            assert_eq!(text::decode(&utf16(&file)), Ok(file));
            true
        },
    });
}

proptest! {
    #![proptest_config(config())]

    // Generate valid IDs directly. Random mutation cannot produce them, because they have check characters.
    #[test]
    fn a_syncthing_device_id_detects_any_changed_character(
        hash: [u8; 32],
        position in 0..63_usize,
        replacement in "[A-Z2-7]|.",
    ) {
        let id = DeviceId::from_hash(&hash).to_string();
        let parsed: DeviceId = id.parse().unwrap();
        prop_assert_eq!(parsed.as_str(), &id);
        let mut changed = id.clone();
        changed.replace_range(position..=position, &replacement);
        prop_assert_eq!(changed.parse::<DeviceId>().is_ok(), changed == id);
    }
}

#[test]
fn a_descriptor_can_be_replaced() {
    run(Parser {
        seeds: || vec![b"\0asm\x0d\0\x01\0\0\x20\x10chain:descriptor{\"name\":\"demo\"}".to_vec()],
        check: |component| {
            let Ok(mut stamped) = section::without(component, &[section::DESCRIPTOR]) else {
                return false;
            };
            section::append(&mut stamped, section::DESCRIPTOR, b"{}");
            assert_eq!(
                section::read(&stamped, section::DESCRIPTOR)
                    .unwrap()
                    .unwrap(),
                b"{}"
            );
            true
        },
    });
}

#[test]
fn a_public_key_survives_a_round_trip() {
    run(Parser {
        seeds: || {
            text_seeds(&[
                include_str!("../../../../tests/fixtures/signatures/cosign-3.0.4/cosign.pub"),
                "untrusted comment: minisign public key\nRWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3\n",
            ])
        },
        check: |input| {
            check_text(input, |text| {
                let round_trip = Signer::parse(text).inspect(|signer| {
                    assert_eq!(&Signer::parse(&signer.to_string()).unwrap(), signer);
                });
                round_trip.is_ok()
            })
        },
    });
}
