//! Forwarded connections reuse tunnels, keep their data apart, and do not block each other.

use std::io::{BufRead as _, BufReader, ErrorKind, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Child, Stdio};
use std::time::Duration;

use chain_cluster::ConnectFlags;
use chain_cluster::forward::{HttpRequest, PodPort};
use chain_rehearsal::TextAssertions as _;

use super::*;
use crate::support::operator::Operator;
use crate::support::relay::{Handshake, Relay};

/// The byte with which a client asks the pod for endless data instead of an echo.
const FLOOD: u8 = 0xff;

/// Creates a chain whose node echoes on port 8545.
async fn echoing_chain(test: &str) -> Operator {
    let user = Operator::new(plane(), test).await;
    user.run("create demo --stack quorum --nodes 1");
    user.run("wait demo --for condition=NodesReady");
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let pod = plane().pods_folder().join(&user.admin.namespace);
    let ports = pod.join("demo-node0-0/ports");
    std::fs::create_dir_all(&ports).unwrap();
    let port = server.local_addr().unwrap().port();
    std::fs::write(ports.join("8545"), port.to_string()).unwrap();
    std::thread::spawn(move || {
        for mut stream in server.incoming().map(Result::unwrap) {
            std::thread::spawn(move || -> std::io::Result<()> {
                let mut buffer = vec![0; 1 << 16];
                loop {
                    match stream.read(&mut buffer)? {
                        0 => return Ok(()),
                        1 if buffer[0] == FLOOD => loop {
                            stream.write_all(&buffer)?;
                        },
                        count => stream.write_all(&buffer[..count])?,
                    }
                }
            });
        }
    });
    user
}

/// A process that is killed on drop, and the address on which it listens.
struct Listening(Child, String);

impl Listening {
    /// Starts a command whose first line has the address.
    fn start(command: &mut std::process::Command) -> Self {
        let piped = command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = piped.spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let first = lines.next().unwrap().unwrap();
        std::thread::spawn(move || lines.count());
        let address = first.split(' ').find(|word| word.starts_with("127."));
        Self(child, address.unwrap().to_owned())
    }

    fn forward(user: &Operator, port: u16) -> Self {
        let line = format!("port-forward node0 :{port} --address 127.0.0.1");
        Self::start(user.program().args(user.command(&line).get_args()))
    }

    fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(&self.1).unwrap();
        stream
            .set_read_timeout(Some(Duration::from_mins(1)))
            .unwrap();
        stream
    }

    fn next_warning(&mut self) -> String {
        let mut line = String::new();
        let errors = self.0.stderr.as_mut().unwrap();
        BufReader::new(errors).read_line(&mut line).unwrap();
        line
    }
}

impl Drop for Listening {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn assert_echoes(stream: &mut TcpStream) {
    stream.write_all(b"ping").unwrap();
    let mut answer = [0; 4];
    stream.read_exact(&mut answer).unwrap();
    assert_eq!(&answer, b"ping");
}

#[tokio::test(flavor = "multi_thread")]
async fn connections_reuse_tunnels_and_keep_their_data_apart() {
    let user = echoing_chain("tunnel-reuse").await;
    let relay = Relay::start(&user.admin.server, Handshake::None).await;
    let relayed = user.through(&format!("https://127.0.0.1:{}", relay.port));
    let forward = Listening::forward(&relayed, 8545);
    std::thread::scope(|scope| {
        for number in 0..60_u8 {
            let (mut stream, sent) = (forward.connect(), vec![number; 200_000]);
            let (mut writer, expected) = (stream.try_clone().unwrap(), sent.clone());
            scope.spawn(move || {
                writer.write_all(&sent).unwrap();
                writer.shutdown(Shutdown::Write).unwrap();
            });
            scope.spawn(move || {
                let mut received = Vec::new();
                stream.read_to_end(&mut received).unwrap();
                assert!(received == expected, "connection {number}");
            });
        }
    });
    // A busy computer can miss a timeout, after which the next connection opens a new tunnel.
    assert_echoes(&mut forward.connect());
    relay.take_handshakes();
    for _ in 0..40 {
        assert_echoes(&mut forward.connect());
    }
    let opened = relay.take_handshakes().len();
    assert!(opened <= 16, "{opened} connections to the API server");

    let mut closed = Listening::forward(&user, 9);
    assert_eq!(closed.connect().read(&mut [0]).unwrap(), 0);
    closed
        .next_warning()
        .assert_contains("nothing is listening on port 9: connection refused");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_stops_reading_is_closed_only_if_it_blocks_others() {
    let user = echoing_chain("tunnel-stall").await;
    let mut forward = Listening::forward(&user, 8545);
    let open = |_| {
        let mut stream = forward.connect();
        assert_echoes(&mut stream);
        stream
    };
    let mut streams: Vec<TcpStream> = (0..16).map(open).collect();
    let mut stalled = streams.remove(0);
    stalled.write_all(&[FLOOD]).unwrap();
    std::thread::sleep(Duration::from_secs(7));
    streams.iter_mut().for_each(assert_echoes);
    stalled.read_exact(&mut vec![0; 50 << 20]).unwrap();

    // With this many connections, every tunnel is shared.
    drop(stalled);
    streams.extend((0..33).map(open));
    let mut stalled = streams.pop().unwrap();
    stalled.write_all(&[FLOOD]).unwrap();
    std::thread::sleep(Duration::from_secs(7));
    streams.iter_mut().for_each(assert_echoes);
    let error = std::io::copy(&mut stalled.take(1 << 30), &mut std::io::sink()).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    forward
        .next_warning()
        .assert_contains("read nothing for 5 s");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proxy_that_allows_only_websockets_still_forwards() {
    let user = echoing_chain("tunnel-proxy").await;
    let mut kubectl = std::process::Command::new("kubectl");
    let plain = Listening::start(
        kubectl
            .args(["proxy", "--port=0"])
            .env("KUBECONFIG", &user.kubeconfig),
    );
    let (filter, upstream) = (TcpListener::bind("127.0.0.1:0").unwrap(), plain.1.clone());
    let filtered = user.through(&format!("http://{}", filter.local_addr().unwrap()));
    let (refusals, refused) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        for mut client in filter.incoming().map(Result::unwrap) {
            let mut server = TcpStream::connect(&upstream).unwrap();
            let (mut from, mut to) = (server.try_clone().unwrap(), client.try_clone().unwrap());
            let refusals = refusals.clone();
            std::thread::spawn(move || std::io::copy(&mut from, &mut to));
            std::thread::spawn(move || -> std::io::Result<()> {
                let mut buffer = vec![0; 1 << 16];
                while let count @ 1.. = client.read(&mut buffer)? {
                    if text(&buffer[..count]).contains("SPDY/3.1") {
                        let _ = refusals.send(());
                        client.write_all(b"HTTP/1.1 400 Bad\r\ncontent-length: 0\r\n\r\n")?;
                    } else {
                        server.write_all(&buffer[..count])?;
                    }
                }
                Ok(())
            });
        }
    });
    let forward = Listening::forward(&filtered, 8545);
    assert_echoes(&mut forward.connect());
    refused.try_recv().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_closed_port_is_recognized_through_a_distant_api_server() {
    let user = echoing_chain("tunnel-distant").await;
    let to = PodPort {
        namespace: user.admin.namespace.clone(),
        pod: "demo-node0-0".to_owned(),
        port: 8545,
    };
    // The first connection ends without the kubelet's message, as it does when that message is lost. The port is then closed.
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let pod = plane().pods_folder().join(&to.namespace).join(&to.pod);
    let (file, port) = (pod.join("ports/8545"), server.local_addr().unwrap().port());
    std::fs::write(&file, port.to_string()).unwrap();
    std::thread::spawn(move || {
        let (mut stream, _) = server.accept().unwrap();
        std::fs::remove_file(file).unwrap();
        stream.shutdown(Shutdown::Write).unwrap();
        std::io::copy(&mut stream, &mut std::io::sink())
    });
    let delay = Handshake::Delay(Duration::from_secs(2));
    let relay = Relay::start(&user.admin.server, delay).await;
    let distant = user.through(&format!("https://127.0.0.1:{}", relay.port));
    let flags = ConnectFlags {
        kubeconfig: Some(distant.kubeconfig.clone()),
        ..ConnectFlags::default()
    };
    let request = HttpRequest {
        h2: false,
        tls: None,
        method: "GET".to_owned(),
        path: "/".to_owned(),
        headers: Vec::new(),
        body: Vec::new(),
        timeout: Duration::from_mins(1),
    };
    let connection = Connection::open(&flags).await.unwrap();
    let error = connection.pod_request(&to, &request).await.unwrap_err();
    assert_eq!(
        error.to_string(),
        "nothing is listening on port 8545: connection refused"
    );
}
