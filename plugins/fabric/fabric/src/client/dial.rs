//! Tests whether an address is reachable from a node's pod. The test must run in a pod, because the workstation has different DNS and
//! routes.

use super::context::OperationContext;

use chain_plugin_sdk::{Act, Exec, Step};

/// The container in an orderer's pod that runs the connection test.
pub const CONTAINER: &str = "orderer";

/// Resolves the host `$1`, and connects to the port `$2` if it is set. Fabric's images have either bash or the `nc` of `BusyBox`.
const SCRIPT: &str = r#"has() { command -v "$1" >/dev/null; }
if has getent; then
getent ahosts "$1" >/dev/null
[ $? != 2 ] || exit 20
[ -n "$2" ] || exit 0
fi
[ -n "$2" ] || exit 1
if has bash && has timeout; then timeout 5 bash -c ': <"/dev/tcp/$0/$1"' "$1" "$2" || exit 21
elif has nc; then nc -w 5 -- "$1" "$2" </dev/null || exit 21
else exit 1
fi"#;

/// The timeout of the script, in milliseconds.
const TIMEOUT_MS: u32 = 30_000;

/// The result of a connection test.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialed {
    /// The host name resolves, and the port, if one was given, accepts connections.
    Reached,
    /// The host name does not resolve.
    Unresolved,
    /// The port does not accept connections.
    Unanswered,
    /// The image lacks a required program, or the user may not execute commands in pods.
    NotTried,
}

impl Dialed {
    fn of(exit_code: i32) -> Self {
        match exit_code {
            0 => Self::Reached,
            20 => Self::Unresolved,
            21 => Self::Unanswered,
            _ => Self::NotTried,
        }
    }
}

fn command(host: &str, port: Option<u16>) -> Vec<String> {
    let host = host.trim_matches(['[', ']']);
    let port = port.map(|number| number.to_string()).unwrap_or_default();
    Vec::from(["sh", "-c", SCRIPT, "dial", host, &port].map(str::to_owned))
}

/// Tests whether an address is reachable from the pod of an orderer or peer (`from`). If `port` is `None`, only resolves the host name.
pub async fn dial(context: &OperationContext, from: &str, host: &str, port: Option<u16>) -> Dialed {
    // The nodes of a copy dial through a proxy, which the script would bypass.
    let Some(runner) = context.runner().ok().filter(|_| !context.network.is_copy()) else {
        return Dialed::NotTried;
    };
    let step = Step {
        on: from.to_owned(),
        says: String::new(),
        sensitive: false,
        timeout_ms: TIMEOUT_MS,
        act: Act::Exec(Exec {
            // Run the test in the pod's main container, which is named `orderer` or `peer`.
            container: from
                .split_once('/')
                .map_or(CONTAINER, |(kind, _)| kind)
                .to_owned(),
            command: command(host, port),
            stdin: Vec::new(),
            tty: false,
        }),
    };
    let answer = runner.act(step).await.answer;
    answer.map_or(Dialed::NotTried, |response| Dialed::of(response.code))
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::net::TcpListener;

    use super::*;

    /// Runs the connection test script on the local machine. The argument `first` is shell code that runs before the script.
    fn dialed(first: &str, host: &str, port: Option<u16>) -> Dialed {
        let mut words = command(host, port);
        words[2].insert_str(0, first);
        let ended = pod_shell::command(&words).output().unwrap();
        Dialed::of(ended.status.code().unwrap())
    }

    #[test]
    fn the_script_tells_names_ports_and_missing_programs_apart() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = Some(listener.local_addr().unwrap().port());
        // `nc` waits until the server closes the connection.
        let server = std::thread::spawn(move || drop(listener.accept()));
        assert_eq!(dialed("", "127.0.0.1", port), Dialed::Reached);
        server.join().unwrap();
        assert_eq!(dialed("", "127.0.0.1", port), Dialed::Unanswered);
        assert_eq!(dialed("", "127.0.0.1", None), Dialed::Reached);
        let no_programs = "command() { return 1; }\n";
        assert_eq!(dialed(no_programs, "127.0.0.1", port), Dialed::NotTried);
        let busybox = "PATH=/none\nnc() { return 1; }\n";
        assert_eq!(dialed(busybox, "127.0.0.1", port), Dialed::Unanswered);
        let unknown = "getent() { return 2; }\n";
        assert_eq!(dialed(unknown, "127.0.0.1", port), Dialed::Unresolved);
    }
}
