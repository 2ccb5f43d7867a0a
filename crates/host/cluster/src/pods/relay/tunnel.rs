//! One SPDY connection through the API server to a pod, which carries any number of forwarded connections.
//!
//! Each forwarded connection is a pair of streams. The first has the kubelet's error message, and the second has the data.

use std::collections::HashMap;
use std::io::{self, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use flate2::Compression;
use flate2::write::ZlibEncoder;
use futures::StreamExt as _;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufWriter};
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::codec::LengthDelimitedCodec;

use super::frame::{self, Frame};
use crate::forward::{ForwardError, PodPort};

/// The size of the kubelet's data frames, and of ours.
const FRAME_SIZE: usize = 32 << 10;
/// How many frames may wait for a connection's client, and for the API server.
const QUEUED_FRAMES: usize = 32;
/// How long a client that does not read may block the other connections of its tunnel. The kubelet has no flow control for a stream.
const MAX_BLOCKING: Duration = Duration::from_secs(5);
/// The time after which a silent tunnel sends a ping, so that load balancers keep it open.
const PING_AFTER: Duration = Duration::from_secs(15);

/// A frame to send. A data frame holds a permit, which limits the queue.
type Outgoing = (Vec<u8>, Option<OwnedSemaphorePermit>);

/// What happens to a forwarded connection.
enum Event {
    Accepted,
    Data(Bytes),
    /// The pod sends no more data.
    DataEnded,
    Failed(Bytes),
    /// The kubelet has closed the error stream.
    Ended,
}

/// The tunnel's side of a forwarded connection.
#[derive(Clone)]
struct Inbox {
    events: mpsc::Sender<Event>,
    has_blocked: Arc<AtomicBool>,
    /// Whether the client has closed its direction. Such a client has usually left, although the kubelet keeps its connection for a second.
    is_closing: bool,
}

struct Connections {
    /// The open connections, by the ID of their error stream. The ID of the data stream is greater by 2.
    open: HashMap<u32, Inbox>,
    /// The ID of the next error stream, or `None` once the tunnel accepts no connections.
    next: Option<u32>,
    headers: ZlibEncoder<Vec<u8>>,
}

struct Shared {
    connections: Mutex<Connections>,
    outgoing: mpsc::UnboundedSender<Outgoing>,
}

impl Shared {
    fn connections(&self) -> MutexGuard<'_, Connections> {
        let connections = self.connections.lock();
        connections.unwrap_or_else(PoisonError::into_inner)
    }

    fn send(&self, frame: Vec<u8>) {
        // If the tunnel has closed, each connection notices that in its inbox.
        let _ = self.outgoing.send((frame, None));
    }

    fn close(&self, id: u32) {
        if self.connections().open.remove(&id).is_some() {
            self.send([frame::reset(id + 2), frame::reset(id)].concat());
        }
    }

    fn has_other_client(&self, id: u32) -> bool {
        let connections = self.connections();
        let mut open = connections.open.iter();
        open.any(|(other, inbox)| *other != id && !inbox.is_closing)
    }

    /// Tells the kubelet that the client sends no more data.
    fn end_upload(&self, id: u32) {
        if let Some(inbox) = self.connections().open.get_mut(&id) {
            inbox.is_closing = true;
        }
        self.send(frame::data(id + 2, &[]));
    }

    /// Passes an event to the connection with this stream. Waits while that connection's queue is full.
    async fn deliver(&self, stream: u32, of_data: Option<Event>, of_error: Option<Event>) {
        let id = stream & !2;
        let event = if stream == id { of_error } else { of_data };
        let (Some(event), Some(inbox)) = (event, self.connections().open.get(&id).cloned()) else {
            return;
        };
        loop {
            match timeout(MAX_BLOCKING, inbox.events.reserve()).await {
                Ok(Ok(permit)) => return permit.send(event),
                Ok(Err(_)) => return,
                Err(_) if !self.has_other_client(id) => {}
                Err(_) => {
                    inbox.has_blocked.store(true, Ordering::Relaxed);
                    return self.close(id);
                }
            }
        }
    }

    /// Handles the kubelet's frames until the tunnel breaks.
    async fn read(&self, reader: impl AsyncRead + Unpin) -> Option<()> {
        let mut frames = LengthDelimitedCodec::builder()
            .length_field_offset(frame::HEADER - 3)
            .length_field_length(3)
            .length_adjustment(frame::HEADER.cast_signed())
            .num_skip(0)
            .new_read(reader);
        loop {
            let bytes = frames.next().await?.ok()?.freeze();
            match Frame::parse(&bytes)? {
                Frame::Data {
                    stream,
                    data,
                    is_last,
                } => {
                    if !data.is_empty() {
                        let data = bytes.slice_ref(data);
                        let of_data = Event::Data(data.clone());
                        self.deliver(stream, Some(of_data), Some(Event::Failed(data)))
                            .await;
                    }
                    if is_last {
                        self.deliver(stream, Some(Event::DataEnded), Some(Event::Ended))
                            .await;
                    }
                }
                Frame::Reply(stream) => self.deliver(stream, Some(Event::Accepted), None).await,
                Frame::Reset(stream) => self.close(stream & !2),
                Frame::Ping(id) if id.is_multiple_of(2) => self.send(frame::ping(id)),
                Frame::GoAway => self.connections().next = None,
                Frame::Ping(_) | Frame::Other => {}
            }
        }
    }
}

/// Sends the queued frames until the tunnel breaks.
async fn write(
    writer: impl AsyncWrite + Unpin,
    mut queue: mpsc::UnboundedReceiver<Outgoing>,
) -> io::Result<()> {
    let mut writer = BufWriter::new(writer);
    let ping = |_| Some((frame::ping(1), None));
    while let Some((frame, _permit)) = timeout(PING_AFTER, queue.recv()).await.unwrap_or_else(ping)
    {
        writer.write_all(&frame).await?;
        if queue.is_empty() {
            writer.flush().await?;
        }
    }
    Ok(())
}

/// An open tunnel. It closes when it and all its streams are dropped.
pub(super) struct Tunnel {
    shared: Arc<Shared>,
    permits: Arc<Semaphore>,
    _task: JoinSet<()>,
}

impl Tunnel {
    /// Starts to use a connection that the API server has upgraded.
    pub fn new(upgraded: impl AsyncRead + AsyncWrite + Send + 'static) -> Self {
        let (outgoing, queue) = mpsc::unbounded_channel();
        let connections = Mutex::new(Connections {
            open: HashMap::new(),
            next: Some(1),
            headers: ZlibEncoder::new(Vec::new(), Compression::fast()),
        });
        let shared = Arc::new(Shared {
            connections,
            outgoing,
        });
        let (mut task, of_task) = (JoinSet::new(), Arc::clone(&shared));
        task.spawn(async move {
            let (reader, writer) = tokio::io::split(upgraded);
            tokio::select! {
                _ = of_task.read(reader) => {}
                _ = write(writer, queue) => {}
            }
            let mut connections = of_task.connections();
            connections.next = None;
            connections.open.clear();
        });
        Self {
            shared,
            permits: Arc::new(Semaphore::new(QUEUED_FRAMES)),
            _task: task,
        }
    }

    /// Returns whether the tunnel accepts connections.
    pub fn is_open(&self) -> bool {
        self.shared.connections().next.is_some()
    }

    /// Opens a connection to a port. Returns `None` if the tunnel has closed, or the kubelet refuses the streams.
    pub async fn connect(self: &Arc<Self>, port: u16) -> Option<TunnelStream> {
        let mut stream = self.request(port)?;
        matches!(stream.events.recv().await?, Event::Accepted).then_some(stream)
    }

    fn request(self: &Arc<Self>, port: u16) -> Option<TunnelStream> {
        let mut connections = self.shared.connections();
        let id = connections.next?;
        connections.next = Some(id + 4).filter(|next| next + 2 < 1 << 31);
        let (port, request, mut frames) = (port.to_string(), id.to_string(), Vec::new());
        for (stream, kind) in [(id, "error"), (id + 2, "data")] {
            let headers = [
                ("streamtype", kind),
                ("port", &port),
                ("requestid", &request),
            ];
            let zlib = &mut connections.headers;
            zlib.write_all(&frame::header_block(&headers)).ok()?;
            zlib.flush().ok()?;
            frames.extend(frame::open(stream, &std::mem::take(zlib.get_mut())));
        }
        let ((sender, events), has_blocked) = (mpsc::channel(QUEUED_FRAMES), Arc::default());
        let inbox = Inbox {
            events: sender,
            has_blocked: Arc::clone(&has_blocked),
            is_closing: false,
        };
        connections.open.insert(id, inbox);
        self.shared.send(frames);
        Some(TunnelStream {
            handle: Handle(Arc::clone(self), id),
            events,
            has_blocked,
        })
    }
}

/// Aborts the streams of the connection with this ID when it is dropped.
struct Handle(Arc<Tunnel>, u32);

impl Drop for Handle {
    fn drop(&mut self) {
        self.0.shared.close(self.1);
    }
}

/// A connection to a pod's port through a tunnel.
pub(super) struct TunnelStream {
    handle: Handle,
    events: mpsc::Receiver<Event>,
    has_blocked: Arc<AtomicBool>,
}

impl TunnelStream {
    /// Copies data in both directions until the connection ends. Drops `usage` as soon as the client sends no more, because the kubelet
    /// may end the connection only a second later.
    pub async fn relay(
        mut self,
        mut local: TcpStream,
        to: &PodPort,
        usage: impl Send,
    ) -> Result<(), ForwardError> {
        let (Handle(tunnel, id), (mut reader, mut writer)) = (&self.handle, local.split());
        let upload = async {
            let mut buffer = Vec::with_capacity(FRAME_SIZE);
            while reader.read_buf(&mut buffer).await.ok()? > 0 {
                let permit = Arc::clone(&tunnel.permits).acquire_owned().await.ok();
                let data = frame::data(id + 2, &buffer);
                let _ = tunnel.shared.outgoing.send((data, permit));
                buffer.clear();
            }
            tunnel.shared.end_upload(*id);
            drop(usage);
            std::future::pending().await
        };
        let (mut has_received, mut message) = (false, Vec::new());
        let download = async {
            let (mut has_data_ended, mut has_ended) = (false, false);
            while !(has_data_ended && has_ended) {
                match self.events.recv().await? {
                    Event::Data(data) => {
                        has_received = true;
                        writer.write_all(&data).await.ok()?;
                    }
                    Event::DataEnded => {
                        has_data_ended = true;
                        writer.shutdown().await.ok()?;
                    }
                    Event::Failed(text) if message.len() < FRAME_SIZE => message.extend(text),
                    Event::Ended => has_ended = true,
                    Event::Failed(_) | Event::Accepted => {}
                }
            }
            Some(())
        };
        let ended: Option<()> = tokio::select! {
            ended = upload => ended,
            ended = download => ended,
        };
        drop(self.handle);
        let (port, pod) = (to.port, to.pod.clone());
        if !has_received && !message.is_empty() {
            let message = String::from_utf8_lossy(&message).trim().to_owned();
            return Err(ForwardError::Port { port, pod, message });
        }
        if self.has_blocked.load(Ordering::Relaxed) {
            // Reset the connection, so that the client cannot take the data for complete.
            let _ = local.set_zero_linger();
            return Err(ForwardError::Unread(MAX_BLOCKING));
        }
        if ended.is_some() || has_received {
            // Closing a socket with unread data would discard the end of the response.
            let _ = local.shutdown().await;
            let mut sink = tokio::io::sink();
            let _ = timeout(MAX_BLOCKING, tokio::io::copy(&mut local, &mut sink)).await;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Floods one connection of a tunnel that also has an idle connection. Returns whether the flooded connection was closed.
    async fn closes_stalled_client(is_other_closing: bool) -> bool {
        let (ours, mut kubelet) = tokio::io::duplex(1 << 16);
        let tunnel = Arc::new(Tunnel::new(ours));
        let (other, stalled) = (tunnel.request(80).unwrap(), tunnel.request(80).unwrap());
        if is_other_closing {
            tunnel.shared.end_upload(other.handle.1);
        }
        let flood = frame::data(stalled.handle.1 + 2, b"x").repeat(QUEUED_FRAMES + 1);
        kubelet.write_all(&flood).await.unwrap();
        tokio::time::sleep(2 * MAX_BLOCKING).await;
        stalled.has_blocked.load(Ordering::Relaxed)
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_client_is_closed_only_for_a_client_that_is_still_connected() {
        assert!(closes_stalled_client(false).await);
        assert!(!closes_stalled_client(true).await);
    }
}
