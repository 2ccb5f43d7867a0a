//! Mock nodes of a chain that produces one block per second. They serve JSON-RPC over HTTP/1.1 and gRPC over HTTP/2.

use std::convert::Infallible;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::{Value, json};
use tokio::net::TcpListener;

/// Returns the chain's age in seconds, which is also its block height.
fn age() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    now.as_secs() - 1_700_000_000
}

/// Routes one port of every pod in a namespace to this process. `number` is the port in the pods, and `here` is the local port.
pub fn lead(pods: &Path, namespace: &str, number: u16, here: u16) {
    for pod in std::fs::read_dir(pods.join(namespace)).unwrap() {
        let ports = pod.unwrap().path().join("ports");
        std::fs::create_dir_all(&ports).unwrap();
        std::fs::write(ports.join(number.to_string()), here.to_string()).unwrap();
    }
}

/// Starts a mock Ethereum client whose peers are `enodes`. The `validators` take turns as block author. Returns the client's port.
pub async fn ethereum(enodes: Vec<String>, validators: Vec<String>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let answer = move |method: &str, params: &Value| {
        let height = age();
        match method {
            "eth_getBlockByNumber" => json!({
                "number": format!("{height:#x}"), "difficulty": "0x1",
                "timestamp": format!("{:#x}", height + 1_700_000_000),
                "miner": validators[usize::try_from(height).unwrap() % validators.len()],
                "transactions": [format!("0x{height:064x}")],
            }),
            "eth_getBlockTransactionCountByNumber" => json!("0x1"),
            "eth_getTransactionReceipt" => {
                // One in sixteen transactions reverts.
                let reverts = params[0].as_str().is_some_and(|hash| hash.ends_with('7'));
                json!({"from": "0xa1", "to": "<b>0xb2</b>", "status": if reverts { "0x0" } else { "0x1" }, "blockNumber": "0x2a", "gasUsed": "0x5208"})
            }
            "istanbul_getValidators" | "qbft_getValidatorsByBlockNumber" => json!(validators),
            "istanbul_getSignersFromBlock" => {
                let turn = usize::try_from(height).unwrap() % validators.len();
                json!({"author": validators[turn]})
            }
            "admin_peers" => {
                let peers = enodes.iter().map(|enode| json!({"enode": enode}));
                peers.collect()
            }
            _ => Value::Null,
        }
    };
    tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            let answer = answer.clone();
            tokio::spawn(async move {
                let service = service_fn(move |request: Request<Incoming>| {
                    let answer = answer.clone();
                    async move {
                        let body = request.into_body().collect().await.unwrap().to_bytes();
                        let calls: Vec<Value> = serde_json::from_slice(&body).unwrap_or_default();
                        let answers = calls.iter().map(|call| {
                            let method = call["method"].as_str().unwrap_or_default();
                            json!({"jsonrpc": "2.0", "id": call["id"], "result": answer(method, &call["params"])})
                        });
                        let answers: Value = answers.collect();
                        let body = Full::new(Bytes::from(answers.to_string()));
                        Ok::<_, Infallible>(Response::new(body))
                    }
                });
                let connection =
                    http1::Builder::new().serve_connection(TokioIo::new(stream), service);
                let _ = connection.await;
            });
        }
    });
    port
}

/// Encodes a Protocol Buffers message with `value` as field 1.
fn number(mut value: u64) -> Vec<u8> {
    let mut message = vec![8];
    while value >= 0x80 {
        message.push(u8::try_from(value & 0x7f).unwrap() | 0x80);
        value >>= 7;
    }
    message.push(u8::try_from(value).unwrap());
    message
}

/// Starts the mock gRPC services of a CITA-Cloud node with this many peers. Returns their port.
pub async fn services(peers: u64) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            tokio::spawn(async move {
                let service = service_fn(move |request: Request<Incoming>| async move {
                    let message = match request.uri().path() {
                        "/controller.RPCService/GetBlockNumber" => number(age()),
                        "/network.NetworkService/GetNetworkStatus" => number(peers),
                        _ => Vec::new(),
                    };
                    let mut frame = vec![0, 0, 0, 0, u8::try_from(message.len()).unwrap()];
                    frame.extend(message);
                    Ok::<_, Infallible>(Response::new(Full::new(Bytes::from(frame))))
                });
                let connection = http2::Builder::new(TokioExecutor::new())
                    .serve_connection(TokioIo::new(stream), service);
                let _ = connection.await;
            });
        }
    });
    port
}
