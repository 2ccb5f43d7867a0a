//! Tests that copying a volume resumes after a broken connection, and after the copying process was killed.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use chain_rehearsal::TextAssertions as _;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;

use super::consistency::replace_tar;
use super::operator::Operator;
use super::plane::plane;
use super::{volumes, write_data, write_keys};

const SIZE: u64 = 80 << 20;

/// Forwards connections to the API server, and drops all connections each time it has forwarded 1/11 of [`SIZE`].
#[derive(Default)]
struct Relay {
    bytes: AtomicU64,
    drop: Notify,
    down_until: Mutex<Option<Instant>>,
}

impl Relay {
    /// Starts the relay. Also returns the flags that route a command through it.
    async fn start(user: &Operator) -> (Arc<Self>, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let flags = format!("--server https://{}", listener.local_addr().unwrap());
        let server = user.admin.server.trim_start_matches("https://").to_owned();
        let relay = Arc::new(Self::default());
        let shared = Arc::clone(&relay);
        tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                let down_until = *shared.down_until.lock().unwrap();
                if down_until.is_none_or(|time| time < Instant::now()) {
                    let far = TcpStream::connect(&server).await.unwrap();
                    tokio::spawn(Arc::clone(&shared).forward(near, far));
                }
            }
        });
        (relay, flags)
    }

    async fn forward(self: Arc<Self>, mut near: TcpStream, mut far: TcpStream) {
        let (near, far) = (near.split(), far.split());
        tokio::select! {
            _ = self.copy(near.0, far.1) => {}
            _ = self.copy(far.0, near.1) => {}
            () = self.drop.notified() => {}
        }
    }

    async fn copy(
        &self,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
    ) -> std::io::Result<()> {
        let mut buffer = vec![0; 1 << 16];
        while let count @ 1.. = from.read(&mut buffer).await? {
            to.write_all(&buffer[..count]).await?;
            let before = self.bytes.fetch_add(count as u64, Ordering::Relaxed);
            let number = (before + count as u64) / (SIZE / 11);
            if number > before / (SIZE / 11) && number <= 10 {
                // Make one outage last six seconds. That is longer than a request keeps retrying by default.
                let outage = Duration::from_millis(if number == 5 { 6000 } else { 100 });
                *self.down_until.lock().unwrap() = Some(Instant::now() + outage);
                self.drop.notify_waiters();
            }
        }
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_ten_drops_within_one_file_repeat_few_bytes() {
    let store = volumes(plane());
    let user = Operator::new(plane(), "drops").await;
    write_keys(&user);
    user.run("create demo --nodes 1 --expose-type ClusterIP --wait");
    write_data(&store, &user).await;
    let file = store.join(&user.admin.namespace).join("demo-0-data/large");
    let count = u32::try_from(SIZE / 4).unwrap();
    let content: Vec<u8> = (0..count).flat_map(u32::to_le_bytes).collect();
    std::fs::write(&file, &content).unwrap();
    for line in [
        "backup demo -o demo.age -R backup.pub --allow-quorum-loss",
        "restore demo.age -i key.txt",
    ] {
        if line.starts_with("restore") {
            user.run("delete demo -y --purge");
            std::fs::remove_file(&file).unwrap();
        }
        let (relay, flags) = Relay::start(&user).await;
        let (code, _, stderr) = user.output(&format!("{line} {flags}"));
        assert_eq!(code, Some(0), "{stderr}");
        stderr.assert_contains("resuming the copy");
        stderr.assert_contains("iB/s");
        let bytes = relay.bytes.load(Ordering::Relaxed);
        // Allow up to 40 MB to be sent twice, which is a fifth of a 200 MB volume.
        assert!(
            (SIZE..SIZE + 40_000_000).contains(&bytes),
            "{line}: {bytes}"
        );
    }
    assert!(std::fs::read(file).unwrap() == content);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_tar_repeats_only_its_volume() {
    let store = volumes(plane());
    let user = Operator::new(plane(), "killed-tar").await;
    write_keys(&user);
    user.run("create demo --nodes 1 --expose-type ClusterIP --wait");
    user.run("stop demo --all");
    write_data(&store, &user).await;
    let folder = store.join(&user.admin.namespace);
    let content: Vec<u8> = (0..1_000_000_u32).flat_map(u32::to_le_bytes).collect();
    let file = folder.join("demo-0-data/large");
    std::fs::write(&file, &content).unwrap();
    let pods = plane().pods_folder().join(&user.admin.namespace);
    for (line, tar) in [
        (
            "backup demo -o demo.age -R backup.pub",
            r#"command -p tar "$@" | head -c 2500000"#,
        ),
        ("restore demo.age -i key.txt", "head -c 2500000 >partial"),
    ] {
        if line.starts_with("restore") {
            user.run("delete demo -y --purge");
            std::fs::remove_dir_all(&folder).unwrap();
        }
        // Make `tar` exit as if it were killed. This affects only the first attempt, because the fake `tar` is deleted with the first pod.
        replace_tar(&pods.join("demo-0-volumes"), &format!("{tar}; exit 137"));
        let (code, _, stderr) = user.output(line);
        assert_eq!(code, Some(0), "{stderr}");
        stderr.assert_contains("copying the volumes of ");
    }
    assert!(std::fs::read(file).unwrap() == content);
    assert!(!folder.join("demo-0-data/partial").exists());
}
