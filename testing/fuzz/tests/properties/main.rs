//! Checks the properties of every hand-written parser on mutations of valid example inputs. The random seed is fixed.

#![allow(clippy::unwrap_used, clippy::panic, clippy::indexing_slicing)]

mod mutation;
mod not_fuzzed;

/// Defines one test for each parser, and checks that each has a fuzz target.
macro_rules! fuzzed {
    ($($name:ident: $parser:ident,)*) => {
        $(
            #[test]
            fn $name() {
                mutation::run(parser_properties::$parser);
            }
        )*

        #[test]
        fn each_parser_has_a_fuzz_target() {
            let manifest = include_str!("../../libfuzzer/Cargo.toml");
            $(
                assert!(manifest.contains(concat!("\"fuzz_targets/", stringify!($name), ".rs\"")));
                let target = include_str!(concat!("../../libfuzzer/fuzz_targets/", stringify!($name), ".rs"));
                assert!(target.contains(concat!("target!(", stringify!($parser), ")")));
            )*
        }
    };
}

fuzzed! {
    auth_challenge: AUTH_CHALLENGE,
    certificate: CERTIFICATE,
    chaincode_package: CHAINCODE_PACKAGE,
    client_version: CLIENT_VERSION,
    device_id: DEVICE_ID,
    enode: ENODE,
    ethereum_quantity: ETHEREUM_QUANTITY,
    extra_data: EXTRA_DATA,
    glob: GLOB,
    go_duration: GO_DURATION,
    grpc_frames: GRPC_FRAMES,
    grpc_message: GRPC_MESSAGE,
    image_reference: IMAGE_REFERENCE,
    jsonpath: JSONPATH,
    kubernetes_quantity: KUBERNETES_QUANTITY,
    link_header: LINK_HEADER,
    no_proxy: NO_PROXY,
    oci_reference: OCI_REFERENCE,
    pem: PEM,
    policy: POLICY,
    prometheus: PROMETHEUS,
    revocation_list: REVOCATION_LIST,
    rlp: RLP,
    spdy_frame: SPDY_FRAME,
    sqlite: SQLITE,
    yaml: YAML,
    yaml_repair: YAML_REPAIR,
}
