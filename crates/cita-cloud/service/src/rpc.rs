//! Encodes gRPC calls to a running node as operation steps, and decodes the responses.

use chain_plugin_sdk::{Act, Http, Outcome};
use cita_cloud_formats::protobuf::{BlockNumber, Message as _, SystemConfig};
use serde_json::Value;

/// The name of the controller's gRPC port.
pub const PORT: &str = "rpc";

/// The gRPC method that returns a node's block height. It takes a `Flag` and returns a `BlockNumber`.
pub const GET_BLOCK_NUMBER: &str = "/controller.RPCService/GetBlockNumber";

/// The block at a height: takes a `BlockNumber`, returns a `CompactBlock`.
pub const GET_BLOCK: &str = "/controller.RPCService/GetBlockByNumber";

/// The hash of the block at a height: takes a `BlockNumber`, returns a `Hash`.
pub const GET_BLOCK_HASH: &str = "/controller.RPCService/GetBlockHash";

/// The name of the network service's gRPC port.
pub const NETWORK_PORT: &str = "network-grpc";

/// The peer count, from the network service: takes `Empty`, returns a `NetworkStatusResponse`.
pub const GET_NETWORK_STATUS: &str = "/network.NetworkService/GetNetworkStatus";

/// The chain's settings: takes `Empty`, returns a `SystemConfig`.
pub const GET_SYSTEM_CONFIG: &str = "/controller.RPCService/GetSystemConfig";

/// Submits a transaction: takes a `RawTransaction`, returns its hash.
pub const SEND_RAW_TRANSACTION: &str = "/controller.RPCService/SendRawTransaction";

/// The gRPC method that finds the block that contains a transaction. It takes a `Hash` and returns a `BlockNumber`. The call fails while
/// the transaction is still in the pool.
pub const GET_TRANSACTION_BLOCK: &str = "/controller.RPCService/GetTransactionBlockNumber";

/// Builds an operation step that calls a gRPC method (`method`) of a node's controller. `message` is the encoded protobuf request.
#[must_use]
pub fn call(method: &str, message: &[u8]) -> Act {
    call_at(PORT, method, message)
}

/// Like [`call`], for the service at the named port.
#[must_use]
pub fn call_at(port: &str, method: &str, message: &[u8]) -> Act {
    let header = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    // A gRPC frame starts with the compression flag (0) and the message length.
    let mut body = vec![0];
    body.extend(u32::try_from(message.len()).unwrap_or(0).to_be_bytes());
    body.extend_from_slice(message);
    Act::Http(Http {
        port: port.to_owned(),
        h2: true,
        tls: None,
        method: "POST".to_owned(),
        path: method.to_owned(),
        headers: vec![
            header("content-type", "application/grpc"),
            header("te", "trailers"),
        ],
        body,
    })
}

/// Extracts the protobuf message from the controller's response.
///
/// Fails if the node did not respond or rejected the call. The error text is a phrase that callers append to their own message.
pub fn answer(outcome: &Outcome) -> Result<&[u8], String> {
    answer_of("controller", outcome)
}

/// Like [`answer`], for any service. The `who` argument is the service's name in error messages.
pub fn answer_of<'a>(who: &str, outcome: &'a Outcome) -> Result<&'a [u8], String> {
    let response = outcome
        .answer
        .as_ref()
        .map_err(|failure| format!("the {who} does not respond: {}", failure.message))?;
    if response.code != 200 {
        return Err(format!("the {who} returned HTTP status {}", response.code));
    }
    let more: Value = serde_json::from_str(&response.more).unwrap_or_default();
    let grpc = |key: &str| {
        let text = |map: &str| more.get(map)?.get(key)?.as_str().map(str::to_owned);
        text("trailers").or_else(|| text("headers"))
    };
    match grpc("grpc-status").as_deref() {
        None | Some("0") => {}
        Some(code) => {
            let message = grpc("grpc-message").unwrap_or_default();
            return Err(format!("the {who} returned gRPC status {code} {message}"));
        }
    }
    message(&response.body).ok_or_else(|| format!("cannot parse the {who}'s response"))
}

/// Decodes the settings in a response to [`GET_SYSTEM_CONFIG`].
///
/// Fails in the same cases as [`answer`], or if the message is malformed.
pub fn system_config(outcome: &Outcome) -> Result<SystemConfig, String> {
    SystemConfig::read(answer(outcome)?)
        .ok_or_else(|| "cannot parse the controller's response".to_owned())
}

/// Decodes the height in a response to [`GET_BLOCK_NUMBER`].
///
/// Fails in the same cases as [`answer`], or if the message is not a block number.
pub fn block_number(outcome: &Outcome) -> Result<u64, String> {
    let message = answer(outcome)?;
    match BlockNumber::decode(message) {
        // Check the length, because the decoder skips unknown fields and would decode a message of another type as height 0.
        Ok(height) if height.encoded_len() == message.len() => Ok(height.block_number),
        _ => Err("the controller's response is not a block number".to_owned()),
    }
}

/// Extracts the message from an uncompressed gRPC frame.
fn message(frame: &[u8]) -> Option<&[u8]> {
    let (head, message) = frame.split_first_chunk::<5>()?;
    let [0, length @ ..] = head else { return None };
    message.get(..usize::try_from(u32::from_be_bytes(*length)).ok()?)
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::{Failure, Response};
    use serde_json::json;

    use super::*;

    fn outcome(code: i32, body: &[u8], more: &Value) -> Outcome {
        Outcome {
            at_ms: 0,
            answer: Ok(Response {
                code,
                body: body.to_vec(),
                more: more.to_string(),
            }),
        }
    }

    #[test]
    fn a_message_travels_in_a_frame() {
        let Act::Http(http) = call(GET_SYSTEM_CONFIG, &[8, 1]) else {
            panic!("no request")
        };
        assert_eq!(http.body, [0, 0, 0, 0, 2, 8, 1]);
        let fine = json!({"trailers": {"grpc-status": "0"}});
        let read = outcome(200, &[0, 0, 0, 0, 1, 7, 9], &fine);
        assert_eq!(answer(&read).unwrap(), [7]);
    }

    #[test]
    fn large_heights_are_read_and_garbage_is_not() {
        let height = |body: &[u8]| block_number(&outcome(200, body, &json!({}))).ok();
        assert_eq!(height(&[0, 0, 0, 0, 0]), Some(0));
        assert_eq!(height(&[0, 0, 0, 0, 3, 8, 0xac, 2]), Some(300));
        let most = [
            0, 0, 0, 0, 11, 8, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1,
        ];
        assert_eq!(height(&most), Some(u64::MAX));
        for garbage in [
            &[][..],
            &[1, 0, 0, 0, 0],
            &[0, 0, 0, 0, 9, 8],
            &[0, 0, 0, 0, 1, 9],
            &[0, 0, 0, 0, 2, 8, 128],
            &[0, 0, 0, 0, 2, 16, 1],
        ] {
            assert_eq!(height(garbage), None, "{garbage:?}");
        }
    }

    #[test]
    fn a_refusal_is_told_in_the_controllers_words() {
        let refused = json!({"headers": {"grpc-status": "13", "grpc-message": "forbidden"}});
        let told = answer(&outcome(200, &[], &refused)).unwrap_err();
        assert!(told.contains("13 forbidden"), "{told}");
        assert!(answer(&outcome(502, &[], &json!({}))).is_err());
        assert!(answer(&outcome(200, &[1, 0, 0, 0, 0], &json!({}))).is_err());
        let away = Outcome {
            at_ms: 0,
            answer: Err(Failure {
                kind: "refused".to_owned(),
                message: "refused".to_owned(),
            }),
        };
        assert!(answer(&away).unwrap_err().contains("does not respond"));
    }
}
