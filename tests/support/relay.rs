//! A TCP relay on loopback that forwards every connection to the control plane. It can act as a proxy, and it can hang.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// The handshake that the relay expects before it forwards a connection.
#[derive(Clone, Copy)]
pub enum Handshake {
    None,
    /// No handshake, but a wait, as for a distant server.
    Delay(Duration),
    HttpConnect,
    Socks {
        needs_password: bool,
    },
}

pub struct Relay {
    pub port: u16,
    handshakes: Arc<Mutex<Vec<String>>>,
    paused: watch::Sender<bool>,
}

impl Relay {
    pub async fn start(server: &str, handshake: Handshake) -> Self {
        let url = url::Url::parse(server).unwrap();
        let target = url.socket_addrs(|| None).unwrap()[0];
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let relay = Self {
            port: listener.local_addr().unwrap().port(),
            handshakes: Arc::default(),
            paused: watch::Sender::new(false),
        };
        let (handshakes, paused) = (Arc::clone(&relay.handshakes), relay.paused.clone());
        tokio::spawn(async move {
            loop {
                let (mut client, _) = listener.accept().await.unwrap();
                let (handshakes, mut paused) = (Arc::clone(&handshakes), paused.subscribe());
                tokio::spawn(async move {
                    let request = accept(&mut client, handshake).await?;
                    handshakes.lock().unwrap().push(request);
                    let mut upstream = TcpStream::connect(target).await?;
                    let copy = tokio::io::copy_bidirectional(&mut client, &mut upstream);
                    let mut copy = std::pin::pin!(copy);
                    loop {
                        let is_paused = *paused.borrow_and_update();
                        tokio::select! {
                            biased;
                            _ = paused.changed() => {}
                            result = &mut copy, if !is_paused => return result,
                        }
                    }
                });
            }
        });
        relay
    }

    /// Stops or resumes forwarding. Connections stay open.
    pub fn set_paused(&self, is_paused: bool) {
        self.paused.send_replace(is_paused);
    }

    /// Returns the handshakes since the last call, one for each connection.
    pub fn take_handshakes(&self) -> Vec<String> {
        std::mem::take(&mut *self.handshakes.lock().unwrap())
    }
}

/// Completes the handshake. Returns the HTTP request, or `USER:PASSWORD@HOST:PORT` for SOCKS (RFC 1928 and RFC 1929).
async fn accept(client: &mut TcpStream, handshake: Handshake) -> io::Result<String> {
    match handshake {
        Handshake::None => Ok(String::new()),
        Handshake::Delay(time) => {
            tokio::time::sleep(time).await;
            Ok(String::new())
        }
        Handshake::HttpConnect => {
            let mut request = String::new();
            while !request.ends_with("\r\n\r\n") {
                request.push(client.read_u8().await?.into());
            }
            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
            Ok(request)
        }
        Handshake::Socks { needs_password } => {
            let method: u8 = if needs_password { 2 } else { 0 };
            client.read_u8().await?;
            if !read_field(client).await?.contains(char::from(method)) {
                client.write_all(&[5, 0xff]).await?;
                return Err(io::ErrorKind::PermissionDenied.into());
            }
            client.write_all(&[5, method]).await?;
            let mut login = String::new();
            if needs_password {
                client.read_u8().await?;
                let user = read_field(client).await?;
                login = format!("{user}:{}@", read_field(client).await?);
                client.write_all(&[1, 0]).await?;
            }
            assert_eq!(client.read_u32().await?, 0x0501_0003, "CONNECT by name");
            let (host, port) = (read_field(client).await?, client.read_u16().await?);
            client.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).await?;
            Ok(format!("{login}{host}:{port}"))
        }
    }
}

/// Reads a length byte and that many bytes.
async fn read_field(client: &mut TcpStream) -> io::Result<String> {
    let mut bytes = vec![0; client.read_u8().await?.into()];
    client.read_exact(&mut bytes).await?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
