//! HTTP servers on the loopback interface: for simulated nodes, and for the S3 bucket of scheduled backups.

use bytes::Bytes;
use http::{Method, Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// A server that runs until it is dropped.
pub struct Server {
    pub port: u16,
    _task: JoinSet<()>,
}

impl Server {
    /// Serves gRPC or HTTP/1.1. If `answer` returns no body, the request is aborted.
    pub async fn start<F>(is_grpc: bool, answer: F) -> Self
    where
        F: Fn(Request<Bytes>) -> Option<Vec<u8>> + Clone + Send + Sync + 'static,
    {
        let service = hyper::service::service_fn(move |request: Request<Incoming>| {
            let answer = answer.clone();
            async move {
                let (head, body) = request.into_parts();
                let body = body.collect().await.map_err(std::io::Error::other)?;
                let body = answer(Request::from_parts(head, body.to_bytes()));
                let body = Bytes::from(body.ok_or(std::io::ErrorKind::ConnectionReset)?);
                let response =
                    Response::builder().header(if is_grpc { "grpc-status" } else { "etag" }, "0");
                std::io::Result::Ok(response.body(Full::new(body)).unwrap())
            }
        });
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let mut task = JoinSet::new();
        task.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                stream.set_nodelay(true).unwrap();
                let (stream, service) = (TokioIo::new(stream), service.clone());
                if is_grpc {
                    tokio::spawn(
                        http2::Builder::new(TokioExecutor::new()).serve_connection(stream, service),
                    );
                } else {
                    tokio::spawn(http1::Builder::new().serve_connection(stream, service));
                }
            }
        });
        Self { port, _task: task }
    }

    /// An S3 endpoint that accepts uploads and stores nothing.
    pub async fn bucket() -> Self {
        Self::start(false, |request| {
            Some(match *request.method() {
                Method::GET => "<ListBucketResult></ListBucketResult>".into(),
                Method::POST => "<Result><UploadId>1</UploadId><ETag>0</ETag></Result>".into(),
                _ => Vec::new(),
            })
        })
        .await
    }
}
