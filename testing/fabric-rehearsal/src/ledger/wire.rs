//! Builds HTTP and gRPC responses in the form that the host passes to plugins.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use chain_rehearsal::{Http, Response};
use fabric_proto::Message;
use fabric_proto::peer::{AnyErrorDetail, ErrorDetail, GatewayStatus};
use fabric_transaction::grpc::{self, Method};
use serde_json::{Value, json};

fn answer(code: i32, headers: &Value, trailers: &Value, body: Vec<u8>) -> Response {
    Response {
        code,
        body,
        more: json!({"headers": headers, "trailers": trailers}).to_string(),
    }
}

/// Builds an HTTP response with a JSON body.
pub fn plain(code: i32, body: &Value) -> Response {
    let headers = json!([["content-type", "application/json"]]);
    let body = if body.is_null() {
        Vec::new()
    } else {
        body.to_string().into_bytes()
    };
    answer(code, &headers, &json!([]), body)
}

/// Builds an HTTP response with a text body.
pub fn text(code: i32, body: &str) -> Response {
    let headers = json!([["content-type", "text/plain; version=0.0.4"]]);
    answer(code, &headers, &json!([]), body.as_bytes().to_vec())
}

/// Builds the response to a successful gRPC call.
pub fn messages<M: Message>(all: &[M]) -> Response {
    let body = all
        .iter()
        .map(|message| grpc::frame(&message.encode_to_vec()))
        .collect::<Vec<_>>()
        .concat();
    answer(
        200,
        &json!([["content-type", "application/grpc"]]),
        &json!([["grpc-status", "0"], ["grpc-message", ""]]),
        body,
    )
}

/// Builds the response to a failed gRPC call. It has no body, so the status is in the headers. Peers use code 2 for their own errors.
pub fn refused(code: u8, message: &str) -> Response {
    let encoded: String = message
        .bytes()
        .map(|byte| match byte {
            b'%' => "%25".to_owned(),
            b' '..=b'~' => char::from(byte).to_string(),
            _ => format!("%{byte:02X}"),
        })
        .collect();
    answer(
        200,
        &json!([
            ["content-type", "application/grpc"],
            ["grpc-status", code.to_string()],
            ["grpc-message", encoded]
        ]),
        &json!([]),
        Vec::new(),
    )
}

/// Builds the response to a failed Gateway call, with the address and the error of each node.
pub fn aborted(message: &str, errors: Vec<(String, String)>) -> Response {
    let details = errors.into_iter().map(|(address, message)| AnyErrorDetail {
        value: Some(ErrorDetail { address, message }),
    });
    let details = STANDARD_NO_PAD.encode(
        GatewayStatus {
            details: details.collect(),
        }
        .encode_to_vec(),
    );
    let headers = json!([
        ["content-type", "application/grpc"],
        ["grpc-status", "10"],
        ["grpc-message", message],
        ["grpc-status-details-bin", details]
    ]);
    answer(200, &headers, &json!([]), Vec::new())
}

/// Returns the gRPC method and the single message of a request.
pub fn call(http: &Http) -> Result<(Method, Vec<u8>), Response> {
    let all = [
        Method::ProcessProposal,
        Method::Broadcast,
        Method::OrdererDeliver,
        Method::PeerDeliver,
        Method::DeliverFiltered,
        Method::DeliverWithPrivateData,
        Method::Discover,
        Method::GatewayEndorse,
        Method::GatewaySubmit,
    ];
    let Some(method) = all.into_iter().find(|method| method.path() == http.path) else {
        return Err(refused(12, &format!("unknown service {}", http.path)));
    };
    let has = |name: &str, value: &str| {
        http.headers
            .iter()
            .any(|(key, said)| key == name && said == value)
    };
    if http.method != "POST" || !http.h2 || !has("content-type", "application/grpc") {
        return Err(plain(415, &Value::Null));
    }
    if !has("te", "trailers") {
        return Err(refused(13, "no te: trailers"));
    }
    match grpc::single_message(&http.body, grpc::MAX_MESSAGE) {
        Ok(message) => Ok((method, message.to_vec())),
        Err(fault) => Err(refused(13, &fault.to_string())),
    }
}

/// Extracts the only file from a multipart form.
pub fn form_file(http: &Http, part: &str) -> Result<Vec<u8>, String> {
    let kind = http
        .headers
        .iter()
        .find(|(key, _)| key.eq_ignore_ascii_case("content-type"))
        .map(|(_, value)| value.as_str())
        .unwrap_or_default();
    let boundary = kind
        .strip_prefix("multipart/form-data; boundary=")
        .ok_or_else(|| format!("unsupported Content-Type: {kind:?}"))?;
    let (start, end) = (
        format!("--{boundary}\r\n"),
        format!("\r\n--{boundary}--\r\n"),
    );
    let inner = http
        .body
        .strip_prefix(start.as_bytes())
        .and_then(|rest| rest.strip_suffix(end.as_bytes()))
        .ok_or("cannot read form from request body")?;
    let split = inner
        .windows(4)
        .position(|window| window == b"\r\n\r\n")
        .ok_or("part without headers")?;
    let (head, file) = inner.split_at(split);
    let head = String::from_utf8_lossy(head);
    if !head.contains(&format!("name=\"{part}\"")) || !head.contains("filename=") {
        return Err(format!("form does not contain part key: {part}"));
    }
    Ok(file.get(4..).unwrap_or_default().to_vec())
}
