//! Proxies, credential plugins, an API server that does not respond, and readable errors of streams.

use std::io::{BufRead as _, BufReader, Read};
use std::process::{Child, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::*;
use crate::support::relay::{Handshake, Relay};

/// A name that only the test's proxy can reach.
const REMOTE: &str = "api.example.test";

/// Runs the program with a separate kubeconfig and no inherited proxy variables.
struct Client {
    tool: Tool,
    admin: Connection,
    kubeconfig: Value,
}

impl Client {
    async fn new() -> Self {
        let admin = plane().namespace("connections").await;
        let text = std::fs::read_to_string(&plane().kubeconfig).unwrap();
        let mut client = Self {
            tool: Tool::new(&admin.namespace),
            kubeconfig: serde_yaml::from_str(&text).unwrap(),
            admin,
        };
        let server = url::Url::parse(&client.admin.server).unwrap();
        client.set_cluster("tls-server-name", server.host_str().unwrap());
        client
    }

    fn set_cluster(&mut self, key: &str, value: &str) {
        self.kubeconfig["clusters"][0]["cluster"][key] = value.into();
    }

    async fn relay(&self, handshake: Handshake) -> Relay {
        Relay::start(&self.admin.server, handshake).await
    }

    fn command(&self, line: &str, variables: &[(&str, &str)]) -> Command {
        let path = self.tool.path("kubeconfig");
        // A running command may be reading the file, so replace it atomically.
        let draft = self.tool.path("kubeconfig.new");
        std::fs::write(&draft, self.kubeconfig.to_string()).unwrap();
        std::fs::rename(draft, &path).unwrap();
        let mut command = self.tool.command(line);
        for name in ["HTTPS_PROXY", "HTTP_PROXY", "ALL_PROXY", "NO_PROXY"] {
            command.env_remove(name).env_remove(name.to_lowercase());
        }
        // Disable DNS queries. With `attempts` set to 0, glibc sends no query for the host name in `REMOTE`.
        command.env("RES_OPTIONS", "attempts:0");
        command
            .env("KUBECONFIG", path)
            .envs(variables.iter().copied());
        command
    }

    /// Returns an `exec` command line that already contains `-n`. `Tool` appends `-n` at the end, where it has no effect because it follows
    /// `--`.
    fn exec_line(&self) -> String {
        format!("exec node0 -n {} -- true", self.admin.namespace)
    }

    fn succeeds(&self, line: &str, variables: &[(&str, &str)]) {
        self.command(line, variables).assert().success();
    }

    /// Returns stderr, which must have no debug dump and no secret.
    fn errors(&self, line: &str, variables: &[(&str, &str)]) -> String {
        let errors = text(&self.command(line, variables).output().unwrap().stderr);
        for forbidden in [
            " { ",
            "Some(",
            "DnsName(",
            "ApiError",
            "ServiceError",
            "hunter2",
        ] {
            assert!(!errors.contains(forbidden), "{line}\n{errors}");
        }
        errors
    }

    fn start(&self, line: &str) -> Running {
        let template = self.command(line, &[]);
        let mut command = launcher::with_variables(launcher::PROGRAM, template.get_envs());
        command.args(template.get_args()).stdin(Stdio::null());
        let mut child = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let (sender, lines) = mpsc::channel();
        let streams: [Box<dyn Read + Send>; 2] = [
            Box::new(child.stdout.take().unwrap()),
            Box::new(child.stderr.take().unwrap()),
        ];
        for stream in streams {
            let sender = sender.clone();
            std::thread::spawn(move || {
                let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
                let _ = lines.try_for_each(|line| sender.send(line));
            });
        }
        Running { child, lines }
    }
}

/// A command in the background, which is killed on drop.
struct Running {
    child: Child,
    lines: mpsc::Receiver<String>,
}

impl Running {
    /// Waits for a line of stdout or stderr that contains `part`.
    fn wait_for(&self, part: &str) -> String {
        let mut skipped = Vec::new();
        while let Ok(line) = self.lines.recv_timeout(Duration::from_secs(20)) {
            if line.contains(part) {
                return line;
            }
            skipped.push(line);
        }
        panic!("no line contains {part:?}: {skipped:#?}");
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_proxy_is_matched_against_the_server() {
    let mut client = Client::new().await;
    let server = client.relay(Handshake::None).await;
    let proxy = client.relay(Handshake::HttpConnect).await;
    let url = format!("http://127.0.0.1:{}", proxy.port);
    let with_port = format!("0.0.0.0:{}", server.port);
    // 0.0.0.0 is not a loopback address, but a direct connection to it reaches the relay.
    for (host, no_proxy, is_proxied) in [
        ("127.0.0.1", "", false),
        ("localhost", "", false),
        ("0.0.0.0", "localhost,127.0.0.1", true),
        ("0.0.0.0", "other.test,", true),
        ("0.0.0.0", "0.0.0.0:1", true),
        ("0.0.0.0", "other.test, 0.0.0.0,", false),
        ("0.0.0.0", "0.0.0.0/8", false),
        ("0.0.0.0", with_port.as_str(), false),
    ] {
        client.set_cluster("server", &format!("https://{host}:{}", server.port));
        client.succeeds("get", &[("HTTPS_PROXY", &url), ("no_proxy", no_proxy)]);
        let was_proxied = !proxy.take_handshakes().is_empty();
        assert_eq!(was_proxied, is_proxied, "{host} with {no_proxy:?}");
    }

    client.set_cluster("proxy-url", &url);
    client.succeeds("get", &[("NO_PROXY", "*")]);
    assert!(
        !proxy.take_handshakes().is_empty(),
        "proxy-url always applies"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_and_streams_use_each_kind_of_proxy() {
    let mut client = Client::new().await;
    client.succeeds("create c --nodes 1 --wait", &[]);
    client.set_cluster("server", &format!("https://{REMOTE}"));
    let exec = client.exec_line();
    let socks = |needs_password| Handshake::Socks { needs_password };
    for (handshake, prefix, expected) in [
        (Handshake::HttpConnect, "", "CONNECT api.example.test:443 "),
        (Handshake::HttpConnect, "ann:p%40ss@", "Basic YW5uOnBAc3M="),
        (
            socks(true),
            "socks5://ann:p%40ss@",
            "ann:p@ss@api.example.test:443",
        ),
        (
            socks(false),
            "socks5h://ann:unused@",
            "api.example.test:443",
        ),
    ] {
        let proxy = client.relay(handshake).await;
        let url = format!("{prefix}127.0.0.1:{}", proxy.port);
        for line in ["logs node0 -c controller", &exec] {
            client.succeeds(line, &[("https_proxy", &url)]);
            let seen = proxy.take_handshakes();
            assert!(
                seen.len() >= 2,
                "one for requests and one for streams: {seen:?}"
            );
            assert!(
                seen.iter().all(|request| request.contains(expected)),
                "{seen:?}"
            );
        }
    }
    client.tool.run("delete c --purge --yes");
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_name_the_proxy_without_its_password() {
    let mut client = Client::new().await;
    client.set_cluster("server", &format!("https://{REMOTE}"));
    let errors = client.errors("get", &[("HTTPS_PROXY", "ftp://ann:hunter2@127.0.0.1")]);
    errors.assert_contains("unsupported proxy scheme in HTTPS_PROXY");

    // The control plane behind this relay does not speak the proxy protocol.
    let relay = client.relay(Handshake::None).await;
    let url = format!("ann:hunter2@127.0.0.1:{}", relay.port);
    let errors = client.errors("version", &[("HTTPS_PROXY", &url)]);
    let expected = format!(
        "the proxy http://127.0.0.1:{} (from HTTPS_PROXY)",
        relay.port
    );
    errors.assert_contains(&expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn plugin_downloads_follow_the_same_proxy_rules() {
    let client = Client::new().await;
    let server = client.relay(Handshake::None).await;
    let proxy = client.relay(Handshake::HttpConnect).await;
    let url = format!("127.0.0.1:{}", proxy.port);
    let with_port = format!("0.0.0.0:{}", server.port);
    for (host, no_proxy, is_proxied) in [
        ("0.0.0.0", "", true),
        ("0.0.0.0", with_port.as_str(), false),
        ("127.0.0.1", "", false),
    ] {
        let line = format!("plugin install oci://{host}:{}/team/tool:1", server.port);
        let errors = client.errors(&line, &[("HTTPS_PROXY", &url), ("NO_PROXY", no_proxy)]);
        let used = (
            !proxy.take_handshakes().is_empty(),
            !server.take_handshakes().is_empty(),
        );
        assert_eq!(used, (is_proxied, !is_proxied), "{line}\n{errors}");
        errors.assert_contains("invalid TLS certificate: ");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn plugin_downloads_use_each_kind_of_proxy() {
    let client = Client::new().await;
    let line = format!("plugin install oci://{REMOTE}/team/tool:1");
    let socks = |needs_password| Handshake::Socks { needs_password };
    for (handshake, prefix, expected) in [
        (Handshake::HttpConnect, "ann:p%40ss@", "Basic YW5uOnBAc3M="),
        (
            socks(true),
            "socks5://ann:p%40ss@",
            "ann:p@ss@api.example.test:443",
        ),
        (
            socks(false),
            "socks5://ann:hunter2@",
            "api.example.test:443",
        ),
    ] {
        let proxy = client.relay(handshake).await;
        let url = format!("{prefix}127.0.0.1:{}", proxy.port);
        // Expect a TLS error. The proxy forwards the download to the test control plane, and the client does not trust the control plane's
        // certificate.
        let errors = client.errors(&line, &[("ALL_PROXY", &url)]);
        let seen = proxy.take_handshakes();
        assert!(
            seen.iter().any(|request| request.contains(expected)),
            "{seen:?}"
        );
        errors.assert_contains("invalid TLS certificate: ");
        let name = format!("127.0.0.1:{} (from ALL_PROXY)", proxy.port);
        errors.assert_contains(&name);
    }
    let errors = client.errors(&line, &[("HTTPS_PROXY", "ftp://ann:hunter2@127.0.0.1")]);
    errors.assert_contains("unsupported proxy scheme in HTTPS_PROXY");
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_name_the_exec_plugin_and_hide_its_secrets() {
    let mut client = Client::new().await;
    let expired =
        r#"{"status": {"token": "hunter2", "expirationTimestamp": "2000-01-01T00:00:00Z"}}"#;
    let fails_on_refresh = format!("test -e ~/ran && exit 4; touch ~/ran; echo '{expired}'");
    for (command, script, expected) in [
        (
            "no-such-login",
            "",
            "executable not found\nhint: ask the platform team",
        ),
        (
            "sh",
            "echo hunter2; echo log in >&2; exit 3",
            "the plugin failed (exit status: 3): log in",
        ),
        (
            "sh",
            "echo '{status: [hunter2'",
            "the plugin did not print a valid ExecCredential",
        ),
        (
            "sh",
            fails_on_refresh.as_str(),
            "the plugin failed (exit status: 4)",
        ),
    ] {
        client.kubeconfig["users"][0]["user"] = json!({"exec": {
            "apiVersion": "client.authentication.k8s.io/v1",
            "command": command,
            "args": ["-c", script],
            "env": [{"name": "PASSWORD", "value": "hunter2"}],
            "interactiveMode": "Never",
            "installHint": "ask the platform team",
        }});
        let errors = client.errors("get", &[]);
        let expected = format!("exec plugin \"{command}\": {expected}");
        errors.assert_contains(&expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_server_is_reported_once_after_three_seconds() {
    let mut client = Client::new().await;
    let server = client.relay(Handshake::None).await;
    let url = format!("https://127.0.0.1:{}", server.port);
    client.set_cluster("server", &url);
    server.set_paused(true);
    let started = Instant::now();
    let lines = [
        "get",
        "get --request-timeout 1s",
        "apply c --stack cita-cloud",
        "logs node0",
        "version",
    ];
    let commands = lines.map(|line| client.start(line));
    for command in &commands {
        let notice = command.wait_for("has not responded for 3 s");
        notice.assert_contains(&url);
        assert!(started.elapsed() >= Duration::from_secs(3));
    }
    std::thread::sleep(Duration::from_secs(1));
    for command in &commands {
        assert!(
            !command
                .lines
                .try_iter()
                .any(|line| line.contains("has not responded"))
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watched_status_is_marked_stale_until_the_server_responds() {
    let mut client = Client::new().await;
    client.succeeds("create c --nodes 1", &[]);
    let server = client.relay(Handshake::None).await;
    client.set_cluster("server", &format!("https://127.0.0.1:{}", server.port));
    let watch = client.start("status c -w");
    watch.wait_for("node0");
    server.set_paused(true);
    watch.wait_for("warning: the status is stale (last updated ");
    server.set_paused(false);
    watch.wait_for("node0");
    client.tool.run("delete c --purge --yes");
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_of_streams_have_no_debug_dump() {
    let client = Client::new().await;
    client.succeeds("create c --nodes 1 --controller-image nosuch:1", &[]);
    let errors = client.errors("logs node0 -c controller --as nobody", &[]);
    errors.assert_contains("cannot list pods");

    let errors = client.errors("version --tls-server-name other.test", &[]);
    errors.assert_contains("not valid for the name other.test");

    // Retry until the pod is scheduled. Only then does the API server return the expected error for the log request.
    let deadline = Instant::now() + Duration::from_mins(1);
    while !client
        .errors("logs node0 -c controller", &[])
        .contains("cannot read the log of")
    {
        assert!(Instant::now() < deadline, "the pod was not scheduled");
        std::thread::sleep(Duration::from_millis(200));
    }

    client.succeeds("stop c --all", &[]);
    wait_until_gone(&client.admin, "c-0-0").await;
    let errors = client.errors(&client.exec_line(), &[]);
    let hint = format!("kubectl chain status c -n {}\n", client.admin.namespace);
    errors.assert_contains("pods \"c-0-0\" not found\n");
    errors.assert_ends_with(&hint);
    let line = format!("cp node0:/data/file {}", client.tool.path("file").display());
    let errors = client.errors(&line, &[]);
    errors.assert_contains("not found");
    client.tool.run("delete c --purge --yes");
}
