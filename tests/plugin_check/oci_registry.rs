//! An in-process OCI registry on loopback. It supports push and pull, and can inject failures.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

/// A mock OCI registry that also serves static files.
pub struct OciRegistry {
    /// `127.0.0.1:PORT`.
    pub address: String,
    pub state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub struct State {
    /// Blobs by digest.
    pub blobs: BTreeMap<String, Vec<u8>>,
    /// Manifests by `REPOSITORY:TAG` or `REPOSITORY:DIGEST`.
    pub manifests: BTreeMap<String, Vec<u8>>,
    /// The static files, by URL path.
    pub files: BTreeMap<String, Vec<u8>>,
    /// If set, only the user `ann` with the password `secret` may read and write.
    pub is_closed: bool,
    /// If set, blob downloads are truncated.
    pub is_cut: bool,
    /// The `METHOD PATH` of each request so far.
    pub requests: Vec<String>,
    /// The `Authorization` headers of all requests that had one.
    pub authorizations: Vec<String>,
    /// Scripted replies, each with a request prefix. A reply is sent once, to the first request whose `METHOD PATH` starts with that
    /// prefix.
    pub scripted: Vec<(String, Reply)>,
}

struct Request {
    method: String,
    path: String,
    authorization: String,
    accept: String,
    has_length: bool,
    body: Vec<u8>,
}

pub struct Reply {
    pub status: u16,
    /// Header lines, each with its line ending. `Transfer-Encoding` replaces the default `Content-Length`.
    pub headers: String,
    pub body: Vec<u8>,
}

pub fn digest(bytes: &[u8]) -> String {
    format!("sha256:{}", hex::encode(Sha256::digest(bytes)))
}

impl OciRegistry {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let state: Arc<Mutex<State>> = Arc::default();
        let (shared, host) = (Arc::clone(&state), address.clone());
        // The thread runs until the process exits.
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (shared, host) = (Arc::clone(&shared), host.clone());
                std::thread::spawn(move || serve(&stream, &shared, &host));
            }
        });
        Self { address, state }
    }

    pub fn set(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state.lock().unwrap());
    }

    /// Sends this reply once, to the next request whose `METHOD PATH` starts with `request`.
    pub fn reply_once(&self, request: &str, status: u16, header: &str, body: &[u8]) {
        let reply = Reply {
            headers: format!("{header}\r\n"),
            ..reply(status, body)
        };
        self.set(|state| state.scripted.push((request.to_owned(), reply)));
    }

    /// Counts the requests whose `METHOD PATH` starts with `begin`.
    pub fn count(&self, begin: &str) -> usize {
        let state = self.state.lock().unwrap();
        let requests = state.requests.iter();
        requests
            .filter(|request| request.starts_with(begin))
            .count()
    }
}

/// Answers one request. The client opens a new connection for the next request.
fn serve(stream: &TcpStream, state: &Mutex<State>, host: &str) -> Option<()> {
    let request = read(stream)?;
    let mut state = state.lock().unwrap();
    let line = format!("{} {}", request.method, request.path);
    let scripted = state
        .scripted
        .iter()
        .position(|(start, _)| line.starts_with(start));
    let reply = match scripted {
        Some(position) => state.scripted.remove(position).1,
        None => state.answer(&request, host),
    };
    state.requests.push(line);
    if !request.authorization.is_empty() {
        state.authorizations.push(request.authorization.clone());
    }
    let is_cut = state.is_cut && request.method == "GET" && request.path.contains("/blobs/");
    drop(state);
    let length = reply.body.len();
    let framing = if reply.headers.contains("Transfer-Encoding") {
        String::new()
    } else {
        format!("Content-Length: {length}\r\n")
    };
    let head = format!(
        "HTTP/1.1 {} x\r\nConnection: close\r\n{framing}{}\r\n",
        reply.status, reply.headers
    );
    let mut stream = stream;
    stream.write_all(head.as_bytes()).ok()?;
    let sent = match request.method.as_str() {
        "HEAD" => 0,
        _ if is_cut => length / 2,
        _ => length,
    };
    stream.write_all(&reply.body[..sent]).ok()
}

fn read(stream: &TcpStream) -> Option<Request> {
    let mut from = BufReader::new(stream);
    let mut line = String::new();
    from.read_line(&mut line).ok()?;
    let mut words = line.split_whitespace().map(str::to_owned);
    let mut request = Request {
        method: words.next()?,
        path: words.next()?,
        authorization: String::new(),
        accept: String::new(),
        has_length: false,
        body: Vec::new(),
    };
    loop {
        let mut line = String::new();
        from.read_line(&mut line).ok()?;
        let Some((name, value)) = line.trim_end().split_once(": ") else {
            break;
        };
        match name.to_ascii_lowercase().as_str() {
            "authorization" => value.clone_into(&mut request.authorization),
            "accept" => value.clone_into(&mut request.accept),
            "content-length" => {
                request.has_length = true;
                request.body = vec![0; value.parse().ok()?];
            }
            _ => {}
        }
    }
    from.read_exact(&mut request.body).ok()?;
    Some(request)
}

fn reply(status: u16, body: &[u8]) -> Reply {
    Reply {
        status,
        headers: String::new(),
        body: body.to_vec(),
    }
}

fn found(body: Option<&Vec<u8>>) -> Reply {
    body.map_or_else(|| reply(404, b"{}"), |body| reply(200, body))
}

impl State {
    fn answer(&mut self, request: &Request, host: &str) -> Reply {
        let path = request.path.as_str();
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        if path == "/token" {
            let ann = format!("Basic {}", STANDARD.encode("ann:secret"));
            return if request.authorization == ann {
                reply(200, br#"{"token": "for-ann"}"#)
            } else {
                reply(401, br#"{"errors": [{"message": "who are you"}]}"#)
            };
        }
        let Some(path) = path.strip_prefix("/v2/") else {
            return found(self.files.get(path));
        };
        if self.is_closed && request.authorization != "Bearer for-ann" {
            return Reply {
                headers: format!(
                    "WWW-Authenticate: Bearer realm=\"http://{host}/token\",service=\"mock\"\r\n"
                ),
                ..reply(401, b"")
            };
        }
        let method = request.method.as_str();
        // Reject an upload that has no `Content-Length` header. Google's registry requires that header even for an empty body.
        if ["POST", "PUT"].contains(&method) && !request.has_length {
            return reply(411, b"");
        }
        if let Some((repository, version)) = path.split_once("/manifests/") {
            let key = |version: &str| format!("{repository}:{version}");
            if method == "PUT" {
                let body = &request.body;
                self.manifests.insert(key(&digest(body)), body.clone());
                self.manifests.insert(key(version), body.clone());
                return reply(201, b"");
            }
            // Return an image index only if the client accepts its media type. The CNCF Distribution registry behaves the same way.
            let is_accepted = |manifest: &&Vec<u8>| {
                let manifest: Value = serde_json::from_slice(manifest).unwrap_or_default();
                let media_type = manifest["mediaType"].as_str().unwrap_or_default();
                manifest["manifests"].is_null() || request.accept.contains(media_type)
            };
            return found(self.manifests.get(&key(version)).filter(is_accepted));
        }
        if let Some(repository) = path.strip_suffix("/tags/list") {
            let versions = self
                .manifests
                .keys()
                .filter_map(|key| key.strip_prefix(repository)?.strip_prefix(':'));
            let tags: Vec<&str> = versions.filter(|version| !version.contains(':')).collect();
            return reply(
                200,
                serde_json::json!({"tags": tags}).to_string().as_bytes(),
            );
        }
        let Some((_, blob)) = path.split_once("/blobs/") else {
            // Return 404 for all other paths. That includes the referrers API, which older registries do not support.
            return reply(404, b"{}");
        };
        match method {
            "POST" => Reply {
                headers: format!("Location: /v2/{path}1?state=x\r\n"),
                ..reply(202, b"")
            },
            "PUT" => {
                let is_whole = query.ends_with(&digest(&request.body).replace(':', "%3A"));
                assert!(is_whole, "{query}");
                let body = request.body.clone();
                self.blobs.insert(digest(&body), body);
                reply(201, b"")
            }
            _ => found(self.blobs.get(blob)),
        }
    }
}
