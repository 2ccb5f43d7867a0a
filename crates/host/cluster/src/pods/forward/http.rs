//! Sends one HTTP request over a stream, using HTTP/1.1 or HTTP/2 with prior knowledge. Supports trailers, for gRPC.

use std::time::Duration;

use bytes::Bytes;
use http::header::HOST;
use http::{HeaderMap, Request};
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};

use super::http2::Http2Sender;
use super::tls::{self, TlsSettings};
use super::{ForwardError, ForwardStream, PodPort};

/// The maximum size of a response body, in bytes.
pub(crate) const LARGEST_ANSWER: usize = 16 * 1024 * 1024;

/// An HTTP request. Corresponds to the `http` record of the plugin contract.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpRequest {
    /// Whether to use HTTP/2 with prior knowledge, as gRPC servers require, instead of HTTP/1.1.
    pub h2: bool,
    /// The TLS settings, or `None` for plain HTTP.
    pub tls: Option<TlsSettings>,
    /// The method, such as `GET` or `POST`.
    pub method: String,
    /// The path and query, starting with `/`.
    pub path: String,
    /// The request headers. `host` is added if it is missing.
    pub headers: Vec<(String, String)>,
    /// The request body.
    pub body: Vec<u8>,
    /// The time limit for receiving the complete response.
    pub timeout: Duration,
}

/// An HTTP response. It can have any status code, including 4xx and 5xx.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpResponse {
    /// The status code.
    pub code: u16,
    /// The response body.
    pub body: Vec<u8>,
    /// The headers in order of arrival, with lowercase names. A name can occur more than once.
    pub headers: Vec<(String, String)>,
    /// The trailers, such as `grpc-status`.
    pub trailers: Vec<(String, String)>,
}

/// Sends a request to a pod port over a new connection. To reuse HTTP/2 connections, use [`super::ConnectionPool`].
pub async fn request(
    client: &kube::Client,
    to: &PodPort,
    request: &HttpRequest,
) -> Result<HttpResponse, ForwardError> {
    let exchange = async {
        let mut stream = ForwardStream::open(client, to).await?;
        let kubelet_error = stream.take_kubelet_error();
        match exchange(stream, request).await {
            Ok(response) => Ok(response),
            Err(error) => Err(explain_error(error, to, kubelet_error).await),
        }
    };
    with_timeout(request.timeout, Box::pin(exchange)).await
}

/// Replaces a stream error with the kubelet's message, if one arrives. A port without a listener only closes the stream. The reason
/// arrives on a separate channel, sometimes slightly later.
pub(super) async fn explain_error(
    error: ForwardError,
    to: &PodPort,
    kubelet_error: Option<impl Future<Output = Option<String>>>,
) -> ForwardError {
    let (ForwardError::Http(_) | ForwardError::Handshake(_), Some(kubelet_error)) =
        (&error, kubelet_error)
    else {
        return error;
    };
    match tokio::time::timeout(Duration::from_millis(300), kubelet_error).await {
        Ok(Some(message)) => ForwardError::Port {
            port: to.port,
            pod: to.pod.clone(),
            message: message.trim().to_owned(),
        },
        _ => error,
    }
}

/// Sends a request over an existing stream.
pub async fn request_over<S>(stream: S, request: &HttpRequest) -> Result<HttpResponse, ForwardError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    with_timeout(request.timeout, Box::pin(exchange(stream, request))).await
}

pub(super) async fn with_timeout<T>(
    time: Duration,
    work: impl Future<Output = Result<T, ForwardError>>,
) -> Result<T, ForwardError> {
    match tokio::time::timeout(time, work).await {
        Ok(result) => result,
        Err(_) => Err(ForwardError::Timeout { after: time }),
    }
}

async fn exchange<S>(stream: S, request: &HttpRequest) -> Result<HttpResponse, ForwardError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    match &request.tls {
        Some(settings) => send(tls::connect(stream, settings, request.h2).await?, request).await,
        None => send(stream, request).await,
    }
}

async fn send<S>(stream: S, request: &HttpRequest) -> Result<HttpResponse, ForwardError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let message = build_request(request)?;
    if request.h2 {
        let sender = Http2Sender::start(stream).await?;
        let response = sender.send(message).await;
        read_response(response.map_err(|error| ForwardError::Http(error.into_error()))?).await
    } else {
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream))
            .await
            .map_err(ForwardError::Http)?;
        // Queue the request before the connection task starts. This avoids a race in hyper, which is described in the module `http2`.
        let response = sender.send_request(message);
        let _driver = Driver(tokio::spawn(async { drop(connection.await) }));
        read_response(response.await.map_err(ForwardError::Http)?).await
    }
}

/// The task that drives a connection. It is aborted on drop, so it never outlives the exchange.
struct Driver(tokio::task::JoinHandle<()>);

impl Drop for Driver {
    fn drop(&mut self) {
        self.0.abort();
    }
}

pub(super) fn build_request(request: &HttpRequest) -> Result<Request<Full<Bytes>>, ForwardError> {
    let host = request
        .tls
        .as_ref()
        .map_or("localhost", |tls| tls.server_name.as_str());
    let has_host = request
        .headers
        .iter()
        .any(|(name, _)| name.eq_ignore_ascii_case("host"));
    let mut builder = Request::builder().method(request.method.as_str());
    if request.h2 {
        // HTTP/2 takes the scheme and authority from the URI.
        let scheme = if request.tls.is_some() {
            "https"
        } else {
            "http"
        };
        builder = builder.uri(format!("{scheme}://{host}{}", request.path));
    } else {
        builder = builder.uri(request.path.as_str());
        if !has_host {
            builder = builder.header(HOST, host);
        }
    }
    for (name, value) in &request.headers {
        if request.h2 && name.eq_ignore_ascii_case("host") {
            continue;
        }
        builder = builder.header(name, value);
    }
    builder
        .body(Full::new(Bytes::from(request.body.clone())))
        .map_err(ForwardError::Request)
}

pub(super) async fn read_response(
    response: hyper::Response<Incoming>,
) -> Result<HttpResponse, ForwardError> {
    let (head, body) = response.into_parts();
    let collected = Limited::new(body, LARGEST_ANSWER)
        .collect()
        .await
        .map_err(|error| {
            if error.is::<LengthLimitError>() {
                return ForwardError::Truncated {
                    limit: LARGEST_ANSWER,
                };
            }
            match error.downcast::<hyper::Error>() {
                Ok(error) => ForwardError::Http(*error),
                Err(_) => ForwardError::Truncated {
                    limit: LARGEST_ANSWER,
                },
            }
        })?;
    let trailers = collected.trailers().map(pairs).unwrap_or_default();
    Ok(HttpResponse {
        code: head.status.as_u16(),
        headers: pairs(&head.headers),
        trailers,
        body: collected.to_bytes().to_vec(),
    })
}

fn pairs(headers: &HeaderMap) -> Vec<(String, String)> {
    let text = |value: &http::HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
    headers
        .iter()
        .map(|(name, value)| (name.as_str().to_owned(), text(value)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    fn get(path: &str) -> HttpRequest {
        HttpRequest {
            h2: false,
            tls: None,
            method: "GET".into(),
            path: path.into(),
            headers: vec![("x-a".into(), "1".into())],
            body: Vec::new(),
            timeout: Duration::from_secs(5),
        }
    }

    /// Sends `request` to a server that writes `answer` and closes. Returns the result and the request that the server received.
    async fn ask(
        request: HttpRequest,
        answer: &[u8],
    ) -> (Result<HttpResponse, ForwardError>, String) {
        let (ours, mut theirs) = tokio::io::duplex(64 * 1024);
        let answer = answer.to_vec();
        let server = tokio::spawn(async move {
            let mut asked = vec![0; 4096];
            let length = theirs.read(&mut asked).await.unwrap();
            asked.truncate(length);
            let _ = theirs.write_all(&answer).await;
            drop(theirs);
            String::from_utf8_lossy(&asked).into_owned()
        });
        let response = request_over(ours, &request).await;
        (response, server.await.unwrap())
    }

    #[tokio::test]
    async fn an_exchange_over_http1() {
        let answer = b"HTTP/1.1 503 Busy\r\nX-B: 2\r\nContent-Length: 2\r\n\r\nno";
        let (response, asked) = ask(get("/healthz?x=1"), answer).await;
        let response = response.unwrap();
        assert!(
            asked.starts_with("GET /healthz?x=1 HTTP/1.1\r\n"),
            "{asked}"
        );
        assert!(
            asked.contains("x-a: 1") && asked.contains("host: localhost"),
            "{asked}"
        );
        assert_eq!((response.code, response.body), (503, b"no".to_vec()));
        assert_eq!(
            response.headers.first().unwrap(),
            &("x-b".to_owned(), "2".to_owned())
        );
    }

    #[tokio::test]
    async fn a_connection_that_breaks_is_an_error() {
        let (response, _) = ask(get("/"), b"HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nno").await;
        assert_eq!(response.unwrap_err().kind(), "broken");
    }

    #[tokio::test]
    async fn an_answer_is_bounded_and_so_is_the_time() {
        let mut answer = format!(
            "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n",
            LARGEST_ANSWER + 1
        )
        .into_bytes();
        answer.resize(answer.len() + LARGEST_ANSWER + 1, b'x');
        let (response, _) = ask(get("/"), &answer).await;
        assert_eq!(response.unwrap_err().kind(), "truncated");
        let (ours, _theirs) = tokio::io::duplex(1024);
        let hasty = HttpRequest {
            timeout: Duration::from_millis(20),
            ..get("/")
        };
        assert_eq!(
            request_over(ours, &hasty).await.unwrap_err().kind(),
            "timeout"
        );
    }

    #[tokio::test]
    async fn a_request_that_is_not_one_is_refused() {
        let (ours, _theirs) = tokio::io::duplex(1024);
        let bad = HttpRequest {
            method: "GE T".into(),
            ..get("/")
        };
        assert_eq!(
            request_over(ours, &bad).await.unwrap_err().kind(),
            "invalid"
        );
    }

    /// A gRPC response has a body followed by trailers.
    #[tokio::test]
    async fn http2_brings_trailers() {
        let (ours, theirs) = tokio::io::duplex(64 * 1024);
        tokio::spawn(async move {
            let mut connection = h2::server::handshake(theirs).await.unwrap();
            let (request, mut respond) = connection.accept().await.unwrap().unwrap();
            assert_eq!(request.uri().path(), "/status.Service/Get");
            assert_eq!(request.headers().get("te").unwrap(), "trailers");
            let mut send = respond
                .send_response(http::Response::new(()), false)
                .unwrap();
            send.send_data(Bytes::from_static(b"\0\0\0\0\0"), false)
                .unwrap();
            let mut trailers = HeaderMap::new();
            trailers.insert("grpc-status", "0".parse().unwrap());
            send.send_trailers(trailers).unwrap();
            while connection.accept().await.is_some() {}
        });
        let request = HttpRequest {
            h2: true,
            method: "POST".into(),
            headers: vec![
                ("content-type".into(), "application/grpc".into()),
                ("te".into(), "trailers".into()),
            ],
            ..get("/status.Service/Get")
        };
        let response = request_over(ours, &request).await.unwrap();
        assert_eq!((response.code, response.body), (200, vec![0; 5]));
        assert_eq!(
            response.trailers,
            [("grpc-status".to_owned(), "0".to_owned())]
        );
    }
}
