//! Simulated Ethereum nodes and Fabric orderers. Each reports the block height that the test sets.

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::net::TcpListener;

/// A JSON object that maps additional JSON-RPC methods to their results.
pub type Results = Arc<Mutex<Value>>;

/// The JSON-RPC and metrics server of one pod.
pub struct Node {
    height: Arc<AtomicU64>,
    port: u16,
    folder: PathBuf,
}

impl Node {
    /// Starts the server for one pod. `folder` is the folder in which the test control plane keeps that pod's files.
    pub async fn serve(folder: &Path, height: u64) -> Self {
        Self::with_results(folder, height, Results::default()).await
    }

    pub async fn with_results(folder: &Path, height: u64, results: Results) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let node = Self {
            height: Arc::new(AtomicU64::new(height)),
            port: listener.local_addr().unwrap().port(),
            folder: folder.to_owned(),
        };
        let height = Arc::clone(&node.height);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (height, results) = (Arc::clone(&height), Arc::clone(&results));
                let service = service_fn(move |request| {
                    respond(request, Arc::clone(&height), Arc::clone(&results))
                });
                tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
            }
        });
        node.connect();
        node
    }

    /// Routes the pod's RPC and metrics ports to this server. The routes end when the pod is deleted.
    pub fn connect(&self) {
        self.try_connect().unwrap();
    }

    pub fn try_connect(&self) -> std::io::Result<()> {
        let ports = self.folder.join("ports");
        std::fs::create_dir_all(&ports)?;
        for port in ["8545", "8443"] {
            std::fs::write(ports.join("new"), self.port.to_string())?;
            std::fs::rename(ports.join("new"), ports.join(port))?;
        }
        Ok(())
    }

    pub fn set_height(&self, height: u64) {
        self.height.store(height, Ordering::Relaxed);
    }
}

async fn respond(
    request: Request<Incoming>,
    height: Arc<AtomicU64>,
    results: Results,
) -> Result<Response<Full<Bytes>>, Infallible> {
    if request.uri().path() == "/metrics" {
        let height = height.load(Ordering::Relaxed);
        let metrics = format!("ledger_blockchain_height{{channel=\"main\"}} {height}\n");
        return Ok(Response::new(Full::new(Bytes::from(metrics))));
    }
    let body = request.into_body().collect().await.unwrap().to_bytes();
    let results = results.lock().unwrap().clone();
    let answer = |call: &Value| match call["method"].as_str() {
        Some("eth_getBlockByNumber") => json!({"id": call["id"], "result": {
            "number": format!("{:#x}", height.load(Ordering::Relaxed)), "timestamp": "0x1", "hash": "0x1",
        }}),
        Some(method) if results.get(method).is_some() => {
            json!({"id": call["id"], "result": results[method]})
        }
        _ => json!({"id": call["id"], "error": {"code": -32601, "message": "no such method"}}),
    };
    let answers = match serde_json::from_slice(&body).unwrap() {
        Value::Array(calls) => calls.iter().map(answer).collect(),
        call => answer(&call),
    };
    Ok(Response::new(Full::new(Bytes::from(answers.to_string()))))
}
