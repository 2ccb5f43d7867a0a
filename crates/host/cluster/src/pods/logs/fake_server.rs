//! A fake API server on loopback that serves one pod and its logs, and breaks connections on request.
//!
//! It behaves like a real server. It truncates `sinceTime` to whole seconds, and loses the log of a replaced pod. With the parameter
//! `previous`, it serves the log of the container's prior run. It ends a followed log when the container exits.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// A run of the container and its log.
#[derive(Debug, Clone)]
pub struct FakeRun {
    pub restarts: i32,
    pub log: Vec<u8>,
    pub ended: bool,
}

/// The fake server's state.
#[derive(Debug, Default)]
pub struct ServerState {
    /// The pod's UID, or `None` if the pod does not exist.
    pub pod: Option<String>,
    pub runs: Vec<FakeRun>,
    /// Whether the `previous` log is still available.
    pub keeps_previous: bool,
    pub has_set: bool,
    /// Whether an init container has failed. The main container has then not started, and the init container's log is served.
    pub init_fails: bool,
    /// For each upcoming log connection, the number of bytes after which it breaks.
    pub cuts: VecDeque<Option<usize>>,
    /// For each upcoming log request, the status code to reject it with. `None` accepts the request.
    pub refusals: VecDeque<Option<u16>>,
    /// Whether the pod's status omits the latest restart.
    pub status_lags: bool,
    /// The query strings of the log requests received.
    pub asked: Vec<String>,
}

/// The fake server. It stops with the test's runtime.
#[derive(Clone)]
pub struct FakeServer {
    pub server_state: Arc<Mutex<ServerState>>,
    port: u16,
}

impl FakeServer {
    /// Starts a server with one pod whose container is in its first run.
    pub async fn start() -> Self {
        let server_state = ServerState {
            pod: Some("uid-1".into()),
            runs: vec![FakeRun {
                restarts: 0,
                log: Vec::new(),
                ended: false,
            }],
            keeps_previous: true,
            has_set: true,
            ..ServerState::default()
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let server = Self {
            server_state: Arc::new(Mutex::new(server_state)),
            port,
        };
        let own = server.clone();
        tokio::spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                let own = own.clone();
                tokio::spawn(async move {
                    let _ = own.answer(stream).await;
                });
            }
        });
        server
    }

    pub fn client(&self) -> kube::Client {
        let url = format!("http://127.0.0.1:{}", self.port);
        let mut config = kube::Config::new(url.parse().unwrap());
        config.default_retry = false;
        kube::Client::try_from(config).unwrap()
    }

    /// Appends a line to the current run.
    pub fn write(&self, stamp: &str, text: &str) {
        self.write_raw(format!("{stamp} {text}\n").as_bytes());
    }

    pub(crate) fn write_raw(&self, bytes: &[u8]) {
        self.with(|server_state| {
            server_state
                .runs
                .last_mut()
                .unwrap()
                .log
                .extend_from_slice(bytes);
        });
    }

    /// Terminates the container.
    pub(crate) fn end_run(&self) {
        self.with(|server_state| server_state.runs.last_mut().unwrap().ended = true);
    }

    /// Restarts the container in the same pod.
    pub fn restart(&self) {
        self.with(|server_state| {
            let last = server_state.runs.last_mut().unwrap();
            last.ended = true;
            let restarts = last.restarts + 1;
            server_state.runs.push(FakeRun {
                restarts,
                log: Vec::new(),
                ended: false,
            });
        });
    }

    /// Deletes the pod and its logs.
    pub(crate) fn delete_pod(&self) {
        self.with(|server_state| {
            server_state.pod = None;
            server_state.runs.clear();
        });
    }

    /// Creates a new pod with an empty log.
    pub(crate) fn new_pod(&self, uid: &str) {
        self.with(|server_state| {
            server_state.pod = Some(uid.into());
            server_state.runs = vec![FakeRun {
                restarts: 0,
                log: Vec::new(),
                ended: false,
            }];
        });
    }

    /// Makes each upcoming log connection break after the given number of bytes.
    pub fn cut(&self, after: impl IntoIterator<Item = usize>) {
        self.with(|server_state| server_state.cuts.extend(after.into_iter().map(Some)));
    }

    /// Accepts the given number of further log requests (`pass`). Then rejects all requests until [`FakeServer::release`] is called.
    pub(crate) fn hold_after(&self, pass: usize) {
        self.with(|server_state| {
            server_state.refusals = std::iter::repeat_n(None, pass)
                .chain(vec![Some(503); 1000])
                .collect();
        });
    }

    pub fn release(&self) {
        self.with(|server_state| server_state.refusals.clear());
    }

    pub fn with<R>(&self, change: impl FnOnce(&mut ServerState) -> R) -> R {
        change(&mut self.server_state.lock().unwrap())
    }

    async fn answer(&self, stream: TcpStream) -> std::io::Result<()> {
        let mut stream = BufReader::new(stream);
        let mut request = String::new();
        stream.read_line(&mut request).await?;
        let mut header = String::new();
        while stream.read_line(&mut header).await? > 2 {
            header.clear();
        }
        let path = request.split(' ').nth(1).unwrap_or_default().to_owned();
        let (path, query) = path.split_once('?').unwrap_or((&path, ""));
        let mut stream = stream.into_inner();
        if path.ends_with("/log") {
            return self.log(&mut stream, query).await;
        }
        let body = if path.contains("/statefulsets/") {
            self.set()
        } else {
            self.pod()
        };
        match body {
            Some(body) => respond(&mut stream, 200, &body).await,
            None => refuse(&mut stream, 404, "not found").await,
        }
    }

    fn set(&self) -> Option<Value> {
        self.with(|server_state| server_state.has_set.then(|| {
            json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "c-0"}, "spec": {
                "replicas": 1, "selector": {}, "serviceName": "c-0", "template": {}}})
        }))
    }

    fn pod(&self) -> Option<Value> {
        self.with(|server_state| {
            let uid = server_state.pod.clone()?;
            let shown = if server_state.status_lags { server_state.runs.len() - 2 } else { server_state.runs.len() - 1 };
            let run = &server_state.runs[shown];
            let id = |run: &FakeRun| format!("fake://{uid}-{}", run.restarts);
            let ended = |run: &FakeRun| json!({"terminated": {"exitCode": 1, "reason": "Error",
                "startedAt": "2026-01-01T00:00:00Z", "containerID": id(run)}});
            let state = if run.ended && !server_state.status_lags {
                ended(run)
            } else {
                json!({"running": {"startedAt": "2026-01-01T00:10:00Z"}})
            };
            let last = shown.checked_sub(1).map_or(json!({}), |at| ended(&server_state.runs[at]));
            if server_state.init_fails {
                let status = |name, state| json!([{"name": name, "image": "i", "imageID": "", "ready": false, "restartCount": 0, "state": state}]);
                return Some(json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "c-0-0", "uid": uid},
                    "spec": {"containers": [{"name": "main"}]},
                    "status": {"initContainerStatuses": status("seed", ended(run)),
                        "containerStatuses": status("main", json!({"waiting": {"reason": "PodInitializing"}}))}}));
            }
            Some(json!({"apiVersion": "v1", "kind": "Pod",
                "metadata": {"name": "c-0-0", "uid": uid, "ownerReferences": [
                    {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "c-0", "uid": "s"}]},
                "spec": {"containers": [{"name": "main"}]},
                "status": {"phase": "Running", "containerStatuses": [{"name": "main", "image": "i", "imageID": "",
                    "ready": true, "restartCount": run.restarts, "containerID": id(run),
                    "state": state, "lastState": last}]}}))
        })
    }

    async fn log(&self, stream: &mut TcpStream, query: &str) -> std::io::Result<()> {
        let find = |key: &str| {
            query
                .split('&')
                .filter_map(|pair| pair.split_once('='))
                .find(|(k, _)| *k == key)
                .map(|(_, v)| v.to_owned())
        };
        let follow = find("follow").is_some();
        let since = find("sinceTime").map(|since| {
            let since: Timestamp = since
                .replace("%3A", ":")
                .replace("%2B", "+")
                .parse()
                .unwrap();
            Timestamp::from_second(since.as_second()).unwrap()
        });
        let tail: Option<usize> = find("tailLines").map(|lines| lines.parse().unwrap());
        let (run, refusal, cut) = self.with(|server_state| {
            server_state.asked.push(query.to_owned());
            let refusal = server_state.refusals.pop_front().flatten();
            let run = if find("previous").is_some() {
                server_state
                    .runs
                    .len()
                    .checked_sub(2)
                    .filter(|_| server_state.keeps_previous)
            } else {
                server_state.runs.len().checked_sub(1)
            };
            let cut = if refusal.is_none() && run.is_some() {
                server_state.cuts.pop_front().flatten()
            } else {
                None
            };
            (
                run.map(|at| (server_state.pod.clone(), server_state.runs[at].restarts)),
                refusal,
                cut,
            )
        });
        if let Some(code) = refusal {
            return refuse(stream, code, "not now").await;
        }
        let Some(run) = run else {
            return refuse(
                stream,
                400,
                "previous terminated container \"main\" not found",
            )
            .await;
        };
        stream
            .write_all(
                b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n",
            )
            .await?;
        let mut left = cut.unwrap_or(usize::MAX);
        let mut at = 0;
        let mut first = true;
        loop {
            let (bytes, ended) = self.with(|server_state| {
                let own = server_state
                    .runs
                    .iter()
                    .find(|r| (server_state.pod.clone(), r.restarts) == run);
                own.map_or((Vec::new(), true), |own| {
                    (own.log.get(at..).unwrap_or_default().to_vec(), own.ended)
                })
            });
            at += bytes.len();
            let mut shown = select(&bytes, since);
            if let (true, Some(tail)) = (first, tail) {
                let from = shown.len().saturating_sub(tail);
                shown.drain(..from);
            }
            first = false;
            let out = shown.concat();
            let out = &out[..out.len().min(left)];
            left -= out.len();
            // Write small chunks, so that the reader receives partial lines.
            for piece in out.chunks(11) {
                stream
                    .write_all(format!("{:x}\r\n", piece.len()).as_bytes())
                    .await?;
                stream.write_all(piece).await?;
                stream.write_all(b"\r\n").await?;
            }
            if left == 0 {
                return Ok(());
            }
            if !follow || ended {
                return stream.write_all(b"0\r\n\r\n").await;
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    }
}

/// Returns the lines at or after `since`.
fn select(bytes: &[u8], since: Option<Timestamp>) -> Vec<Vec<u8>> {
    let lines = bytes.split_inclusive(|byte| *byte == b'\n');
    let new = |line: &&[u8]| {
        let stamp = line
            .split(|byte| *byte == b' ')
            .next()
            .and_then(|s| std::str::from_utf8(s).ok());
        let stamp: Option<Timestamp> = stamp.and_then(|stamp| stamp.parse().ok());
        since.is_none_or(|since| stamp.is_none_or(|stamp| stamp >= since))
    };
    lines.filter(new).map(<[u8]>::to_vec).collect()
}

async fn respond(stream: &mut TcpStream, code: u16, body: &Value) -> std::io::Result<()> {
    let body = body.to_string();
    let head = format!(
        "HTTP/1.1 {code} X\r\nContent-Type: application/json\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
        body.len()
    );
    stream.write_all(head.as_bytes()).await?;
    stream.write_all(body.as_bytes()).await
}

async fn refuse(stream: &mut TcpStream, code: u16, message: &str) -> std::io::Result<()> {
    let status = json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "message": message, "code": code,
        "reason": if code == 404 { "NotFound" } else { "" }});
    respond(stream, code, &status).await
}
