//! Relays a local TCP connection to a port of a pod.

use std::time::Duration;

use tokio::net::TcpStream;

use crate::forward::{ForwardError, ForwardStream, PodPort};

/// How long to wait for the kubelet's error message after a stream has ended without data.
const KUBELET_ERROR_DELAY: Duration = Duration::from_millis(200);

impl ForwardStream {
    /// Copies data in both directions until either side closes the connection. Fails if no process in the pod listens on the port.
    pub async fn relay(mut self, mut local: TcpStream, to: &PodPort) -> Result<(), ForwardError> {
        let kubelet_error = self.take_kubelet_error();
        let copied = tokio::io::copy_bidirectional(&mut local, &mut self).await;
        let received = copied.map_or(0, |(_, received)| received);
        if received == 0
            && let Some(error) = kubelet_error
            && let Ok(Some(message)) = tokio::time::timeout(KUBELET_ERROR_DELAY, error).await
        {
            return Err(ForwardError::Port {
                port: to.port,
                pod: to.pod.clone(),
                message: message.trim().to_owned(),
            });
        }
        Ok(())
    }
}
