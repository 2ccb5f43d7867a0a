//! The dashboard's HTTP server on loopback. It serves static files, chain state and logs for the GET requests that the [`Guard`]
//! allows.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{
    ALLOW, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderName, HeaderValue, LOCATION,
    REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use http::request::Parts;
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpListener;

use super::board::{Board, Question};
use super::guard::Guard;
use super::page;

/// The timeout for reading the headers of a request.
const HEAD_TIMEOUT: Duration = Duration::from_secs(10);

/// The content type of the state and log responses.
const JSON: &str = "application/json";

/// The headers of every response. They disable caching, and prevent other sites from embedding or reading the response.
const HEADERS: [(HeaderName, &str); 6] = [
    (CONTENT_SECURITY_POLICY, page::CONTENT_SECURITY_POLICY),
    (CACHE_CONTROL, "no-store"),
    // Send no `Referer` header, because the page's URL contains the access token.
    (REFERRER_POLICY, "no-referrer"),
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (
        HeaderName::from_static("cross-origin-resource-policy"),
        "same-origin",
    ),
    (
        HeaderName::from_static("cross-origin-opener-policy"),
        "same-origin",
    ),
];

/// Answers requests for as long as the program runs.
pub async fn serve(listener: TcpListener, guard: Guard, board: Arc<Board>) {
    let guard = Arc::new(guard);
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            // Accepting can fail temporarily, for example if too many files are open. Wait and retry.
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };
        let (guard, board) = (Arc::clone(&guard), Arc::clone(&board));
        tokio::spawn(async move {
            let service = service_fn(move |request: Request<Incoming>| {
                let (guard, board) = (Arc::clone(&guard), Arc::clone(&board));
                let (head, _) = request.into_parts();
                async move { Ok::<_, Infallible>(answer(&guard, &board, &head).await) }
            });
            // Ignore errors, such as a browser that disconnects.
            let _ = http1::Builder::new()
                .timer(TokioTimer::new())
                .header_read_timeout(HEAD_TIMEOUT)
                .serve_connection(TokioIo::new(stream), service)
                .await;
        });
    }
}

async fn answer(guard: &Guard, board: &Board, request: &Parts) -> Response<Full<Bytes>> {
    let uri = &request.uri;
    let path = match guard.check(&request.method, uri.path(), &request.headers) {
        Ok(path) => path,
        Err(code) => return refusal(code),
    };
    let query = |name: &str| {
        let pairs = url::form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
        let mut values = pairs.filter(|(key, _)| key == name);
        values.next().map(|(_, value)| value.into_owned())
    };
    match path {
        "state" => {
            let after = query("after").and_then(|version| version.parse().ok());
            let state = board.newer_than(after.unwrap_or_default()).await;
            response(StatusCode::OK, JSON, state.json)
        }
        "log" | "transaction" => {
            let [chain, node, container, id] =
                ["chain", "node", "container", "id"].map(|name| query(name).unwrap_or_default());
            let question = if path == "log" {
                Question::Log { node, container }
            } else {
                Question::Transaction(id)
            };
            match board.ask(chain, question).await {
                Some(answer) => response(StatusCode::OK, JSON, answer),
                None => refusal(StatusCode::SERVICE_UNAVAILABLE),
            }
        }
        // The page's links are relative, so they work only below the slash.
        "" if !uri.path().ends_with('/') => {
            let mut moved = refusal(StatusCode::TEMPORARY_REDIRECT);
            moved.headers_mut().extend(
                HeaderValue::try_from(format!("{}/", uri.path()))
                    .ok()
                    .map(|target| (LOCATION, target)),
            );
            moved
        }
        path => match page::asset(path) {
            Some((kind, content)) => response(StatusCode::OK, kind, content.into()),
            None => refusal(StatusCode::NOT_FOUND),
        },
    }
}

/// Builds an error response with the status code's standard reason phrase as its body.
fn refusal(code: StatusCode) -> Response<Full<Bytes>> {
    let words = code.canonical_reason().unwrap_or_default();
    let mut refusal = response(code, "text/plain; charset=utf-8", words.into());
    if code == StatusCode::METHOD_NOT_ALLOWED {
        let headers = refusal.headers_mut();
        headers.insert(ALLOW, HeaderValue::from_static("GET"));
    }
    refusal
}

fn response(code: StatusCode, kind: &'static str, body: Bytes) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body));
    *response.status_mut() = code;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    for (name, value) in HEADERS {
        headers.insert(name, HeaderValue::from_static(value));
    }
    response
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt as _;

    use super::super::board::Snapshot;
    use super::*;

    async fn get(path: &str) -> (u16, http::HeaderMap, String) {
        let (board, mut logs) = Board::new();
        board.show(Snapshot {
            version: 1,
            json: Bytes::from_static(b"{}"),
        });
        let guard = Guard::new("secret".to_owned(), 8000);
        let request = Request::get(path)
            .header("host", "127.0.0.1:8000")
            .body(())
            .unwrap()
            .into_parts()
            .0;
        let reply = async {
            if let Some(asked) = logs.recv().await {
                let words = match asked.question {
                    Question::Log { node, container } => [asked.chain, node, container].join("|"),
                    Question::Transaction(id) => [asked.chain, id].join("|"),
                };
                asked.reply.send(words.into()).unwrap();
            }
            std::future::pending::<()>().await;
        };
        let response = tokio::select! {
            response = answer(&guard, &board, &request) => response,
            () = reply => unreachable!(),
        };
        let (head, body) = response.into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        let body = String::from_utf8(body.to_vec()).unwrap();
        (head.status.as_u16(), head.headers, body)
    }

    #[tokio::test]
    async fn page_state_and_logs_have_their_paths() {
        let (code, headers, page) = get("/secret/").await;
        assert_eq!(code, 200);
        assert!(page.starts_with("<!doctype html>"), "{page}");
        let policy = headers["content-security-policy"].to_str().unwrap();
        assert!(policy.starts_with("default-src 'none'"));
        assert_eq!(headers["cache-control"], "no-store");
        let (code, headers, state) = get("/secret/state?after=0").await;
        assert_eq!((code, state.as_str()), (200, "{}"));
        assert_eq!(headers["content-type"], JSON);
        let log = "/secret/log?chain=a&node=peer0.org1&container=x%26y";
        assert_eq!(get(log).await.2, "a|peer0.org1|x&y");
        assert_eq!(get("/secret/transaction?chain=a&id=5c").await.2, "a|5c");
        let (code, headers, _) = get("/secret").await;
        assert_eq!(
            (code, headers["location"].to_str().unwrap()),
            (307, "/secret/")
        );
        assert_eq!(get("/secret/nothing").await.0, 404);
    }

    #[tokio::test]
    async fn a_refusal_has_the_same_headers_and_says_nothing() {
        let (code, headers, words) = get("/other/").await;
        assert_eq!((code, words.as_str()), (403, "Forbidden"));
        assert_eq!(headers["cross-origin-resource-policy"], "same-origin");
    }
}
