//! Calls of a running node by operations: gRPC as a step of the contract, and what comes back.

use chain_plugin_sdk::{Act, Http, Outcome};
use cita_cloud_formats::protobuf::{BlockNumber, Message as _, SystemConfig};
use serde_json::Value;

/// The port of the controller, by its name.
pub const PORT: &str = "rpc";

/// The height of a node's chain: a `Flag`, then a `BlockNumber`.
pub const GET_BLOCK_NUMBER: &str = "/controller.RPCService/GetBlockNumber";

/// The block at a height: a `BlockNumber`, then a `CompactBlock`.
pub const GET_BLOCK: &str = "/controller.RPCService/GetBlockByNumber";

/// The hash of the block at a height: takes a `BlockNumber`, returns a `Hash`.
pub const GET_BLOCK_HASH: &str = "/controller.RPCService/GetBlockHash";

/// The name of the network service's gRPC port.
pub const NETWORK_PORT: &str = "network-grpc";

/// The peer count, from the network service: takes `Empty`, returns a `NetworkStatusResponse`.
pub const GET_NETWORK_STATUS: &str = "/network.NetworkService/GetNetworkStatus";

/// The settings that the super admin changes: `Empty`, then a `SystemConfig`.
pub const GET_SYSTEM_CONFIG: &str = "/controller.RPCService/GetSystemConfig";

/// Takes a transaction: a `RawTransaction`, then its hash.
pub const SEND_RAW_TRANSACTION: &str = "/controller.RPCService/SendRawTransaction";

/// The block of a transaction: takes a `Hash`, returns a `BlockNumber`. Fails while the transaction is in the pool.
pub const GET_TRANSACTION_BLOCK: &str = "/controller.RPCService/GetTransactionBlockNumber";

/// A call of `method` with a message in protobuf, on the controller of the step's subject.
#[must_use]
pub fn call(method: &str, message: &[u8]) -> Act {
    call_at(PORT, method, message)
}

/// The same for the service that listens at the port of this name.
#[must_use]
pub fn call_at(port: &str, method: &str, message: &[u8]) -> Act {
    let header = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    // Not compressed, then the length.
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

/// The message in an answer.
///
/// # Errors
/// Why there is none, in words that follow a colon: the node does not answer, or refuses.
pub fn answer(outcome: &Outcome) -> Result<&[u8], String> {
    answer_of("controller", outcome)
}

/// The message in the answer of a service, which errors call `who`.
///
/// # Errors
/// As for [`answer`].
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
/// # Errors
/// As for [`answer`], or if the message is malformed.
pub fn system_config(outcome: &Outcome) -> Result<SystemConfig, String> {
    SystemConfig::read(answer(outcome)?)
        .ok_or_else(|| "cannot parse the controller's response".to_owned())
}

/// The height in an answer to [`GET_BLOCK_NUMBER`].
///
/// # Errors
/// As for [`answer`].
pub fn block_number(outcome: &Outcome) -> Result<u64, String> {
    let message = answer(outcome)?;
    match BlockNumber::decode(message) {
        // The decoder skips unknown fields, so without the length check, another message would count as height 0.
        Ok(height) if height.encoded_len() == message.len() => Ok(height.block_number),
        _ => Err("the controller's response is not a block number".to_owned()),
    }
}

/// The message in a frame.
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
