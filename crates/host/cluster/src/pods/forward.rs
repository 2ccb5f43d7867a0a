//! Opens streams to pod ports by port forwarding, and sends HTTP over them. Plugins request this through the `http` action of the plugin
//! contract.

pub mod http;
mod http2;
mod pool;
mod tls;

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use chain_diagnostic::Diagnose;
use futures::FutureExt;
use futures::future::BoxFuture;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::Portforwarder;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};

use crate::error::ClientError;
use chain_process::certificate_error;

pub use http::{HttpRequest, HttpResponse, request, request_over};
pub use pool::ConnectionPool;
pub use tls::{Identity, TlsSettings};

/// A port of a pod.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PodPort {
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub pod: String,
    /// The port number on which the container listens.
    pub port: u16,
}

/// Drops the sandbox IDs from a container runtime's "connection refused" message, so that all pods with a closed port report the same
/// reason.
fn kubelets_reason(message: &str) -> &str {
    let reason = "connection refused";
    if message.contains(reason) {
        reason
    } else {
        message
    }
}

/// An error in a forwarded stream, or in an HTTP request over it.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum ForwardError {
    /// The API server refused the request, or the pod does not exist.
    #[error("cannot reach port {port} of pod {pod}: {reason}")]
    Refused {
        port: u16,
        pod: String,
        /// The server's message, or why the request failed.
        reason: ClientError,
    },
    /// No process in the pod listens on the port.
    #[error("nothing is listening on port {port}: {}", kubelets_reason(message))]
    Port {
        port: u16,
        pod: String,
        /// The kubelet's message.
        message: String,
    },
    /// A certificate or key is unusable. The message never contains a key.
    #[error("cannot use the {what}: {message}")]
    Certificates {
        /// One of `roots`, `identity` and `server name`.
        what: &'static str,
        message: String,
    },
    /// The TLS handshake failed, for example because the certificate has the wrong name or an untrusted issuer.
    #[error("TLS handshake failed: {}", certificate_error::describe(.0).unwrap_or_else(|| ToString::to_string(.0)))]
    Handshake(io::Error),
    /// The request is malformed.
    #[error("invalid HTTP request")]
    Request(#[source] ::http::Error),
    /// The response is malformed, or the connection broke.
    #[error("the HTTP request failed")]
    Http(#[source] hyper::Error),
    /// The response is too large.
    #[error("the response exceeds {limit} bytes")]
    Truncated {
        /// The size limit in bytes.
        limit: usize,
    },
    /// A local client has stopped reading, and has blocked other connections.
    #[error("closed a connection whose client read nothing for {} s while other connections waited", .0.as_secs())]
    Unread(Duration),
    /// The request timed out.
    #[error("no response within {} s", after.as_secs_f32())]
    Timeout { after: Duration },
}

impl ForwardError {
    /// Returns the plugin contract's `failure.kind` for this error.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Refused { reason, .. } => crate::exec::kind_of(reason),
            Self::Port { .. } => "refused",
            Self::Certificates { .. } | Self::Request(_) => "invalid",
            Self::Handshake(_) => "tls",
            Self::Http(_) | Self::Unread(_) => "broken",
            Self::Truncated { .. } => "truncated",
            Self::Timeout { .. } => "timeout",
        }
    }
}

impl crate::Connection {
    /// Sends an HTTP request to a pod port. HTTP/2 connections are reused for later requests.
    pub async fn pod_request(
        &self,
        to: &PodPort,
        request: &HttpRequest,
    ) -> Result<HttpResponse, ForwardError> {
        let answer = self.pod_connections.request(&self.client, to, request);
        match answer.await {
            Err(error @ (ForwardError::Http(_) | ForwardError::Handshake(_))) => {
                let refused = refused_port(&self.client, to);
                let refused = tokio::time::timeout(request.timeout, refused).await;
                Err(refused.ok().flatten().unwrap_or(error))
            }
            answer => answer,
        }
    }

    /// Fails if the API server does not forward ports to a pod, for example because the user lacks the permission.
    pub async fn check_port_forwarding(
        &self,
        namespace: &str,
        pod: &str,
    ) -> Result<(), ClientError> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), namespace);
        // The port does not matter, because a closed port is reported only on the stream.
        pods.portforward(pod, &[1]).await?.abort();
        Ok(())
    }
}

/// Checks whether a process listens on the port, and returns an error if none does. The kubelet reports a closed port, but its message can
/// be lost once data has been written to the stream. This function therefore opens a new connection and writes nothing to it.
async fn refused_port(client: &kube::Client, to: &PodPort) -> Option<ForwardError> {
    let mut idle = ForwardStream::open(client, to).await.ok()?;
    // If a process is listening, the kubelet sends no message and this times out. Opening the stream can take longer than this wait.
    let message = tokio::time::timeout(Duration::from_secs(1), idle.take_kubelet_error()?);
    Some(ForwardError::Port {
        port: to.port,
        pod: to.pod.clone(),
        message: message.await.ok()??.trim().to_owned(),
    })
}

/// A connection to a pod port. The connection closes on drop.
pub struct ForwardStream {
    stream: DuplexStream,
    forwarder: Portforwarder,
    kubelet_error: Option<BoxFuture<'static, Option<String>>>,
}

impl ForwardStream {
    /// Connects through the API server. Fails if the server refuses or the pod does not exist.
    ///
    /// A closed port is detected only when the stream is read; see [`ForwardStream::take_kubelet_error`].
    pub async fn open(client: &kube::Client, to: &PodPort) -> Result<Self, ForwardError> {
        let pods: Api<Pod> = Api::namespaced(client.clone(), &to.namespace);
        let refused = |error: kube::Error| ForwardError::Refused {
            port: to.port,
            pod: to.pod.clone(),
            reason: error.into(),
        };
        let mut forwarder = pods
            .portforward(&to.pod, &[to.port])
            .await
            .map_err(refused)?;
        let kubelet_error = forwarder.take_error(to.port).map(FutureExt::boxed);
        let Some(stream) = forwarder.take_stream(to.port) else {
            return Err(ForwardError::Port {
                port: to.port,
                pod: to.pod.clone(),
                message: "the port-forward stream could not be opened".to_owned(),
            });
        };
        Ok(Self {
            stream,
            forwarder,
            kubelet_error,
        })
    }

    /// Takes the future that yields the kubelet's error message, usually `connection refused`. Await it after the stream fails. Returns
    /// `None` after the first call.
    pub(crate) fn take_kubelet_error(&mut self) -> Option<BoxFuture<'static, Option<String>>> {
        self.kubelet_error.take()
    }
}

impl Drop for ForwardStream {
    fn drop(&mut self) {
        self.forwarder.abort();
    }
}

impl AsyncRead for ForwardStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for ForwardStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_for_a_closed_port_names_no_sandbox() {
        let containerd = "error forwarding port 7051 to pod 9721, uid : failed to connect to localhost:7051 inside \
            namespace \"9721\", IPv4: dial tcp4 127.0.0.1:7051: connect: connection refused IPv6 dial tcp6";
        assert_eq!(kubelets_reason(containerd), "connection refused");
        assert_eq!(kubelets_reason("no such sandbox"), "no such sandbox");
    }
}
