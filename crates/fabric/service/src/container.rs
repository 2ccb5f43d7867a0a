//! Container settings that Fabric's plugins share: resource requests, ports, environment, and the identity directory.

use chain_plugin_sdk::{Change, Delivery, Ref, RenderedBuilder, reference};
use serde_json::{Value, json};

pub use plugin_pods::container::{ports, requests};

use crate::facts::OrgIdentity;
use crate::{item, role};

/// The container directory that holds a node's or user's identity, in `msp/` and `tls/`.
pub const IDENTITY: &str = "/etc/hyperledger/id";

/// Converts name-value pairs to a container's `env`.
pub fn environment<N: AsRef<str>, V: AsRef<str>>(all: &[(N, V)]) -> Vec<Value> {
    all.iter()
        .map(|(name, value)| json!({"name": name.as_ref(), "value": value.as_ref()}))
        .collect()
}

/// Extends the options schema of a peer or orderer plugin. The added rules define which environment variables the user may set in `env`.
///
/// `prefix` is the common prefix of the program's variables. `presets` names the variables for limits and timeouts. The plugin sets these
/// variables, but the user may override them.
#[doc(hidden)]
pub fn with_variable_rules(mut options: Value, prefix: &str, presets: &[&str]) -> Value {
    let mut rules = json!({
        "FABRIC_LOGGING_SPEC": {"option": "logging"},
        "FABRIC_CFG_PATH": {"path": true, "values": ["/etc/hyperledger/fabric"]},
        format!("{prefix}_OPERATIONS_TLS_ENABLED"): {
            "values": ["false", "0"], "reason": "probes and health checks use plain HTTP on the operations port",
        },
    });
    if let Some(rules) = rules.as_object_mut() {
        let preset = |name| (format!("{prefix}_{name}"), json!({"preset": true}));
        rules.extend(presets.iter().map(preset));
    }
    if let Some(keywords) = options.as_object_mut() {
        keywords.insert("x-chain-variables".to_owned(), rules);
    }
    options
}

/// Returns an HTTP probe for a named port.
pub fn probe(path: &str, port: &str, period: u32, failures: u32) -> Value {
    json!({
        "httpGet": {"path": path, "port": port},
        "periodSeconds": period,
        "failureThreshold": failures,
        "timeoutSeconds": 5,
    })
}

/// How long a container keeps running after the orderer or peer process has exited. This time covers two failed readiness probes, plus
/// the time that the cluster needs to update its routes.
const LINGER_SECONDS: u32 = 7;

/// Returns a shell script that runs the given command (`start`). On `SIGTERM`, the script stops the command, waits for the given number
/// of seconds, and exits.
fn lingering_script(start: &str, seconds: u32) -> String {
    format!("trap 'kill $!; wait $!; sleep {seconds}; exit' TERM; {{ {start}; }} & wait $!")
}

/// Sets the command and the readiness probe of an orderer or peer container. They keep the container running for a few seconds after the
/// node process exits, so that the pod keeps its IP address. `start` is the shell command that starts the node. That command must end with
/// `exec`, or forward `SIGTERM` to the node.
///
/// If a Service has no ready pod, it keeps routing to a terminating pod until that pod's readiness probe fails. So a `preStop` delay does
/// not help. If the pod's IP address disappears while the Service still routes to it, new connections hang for 20 seconds. Hanging
/// connections block a Raft leader, and every transaction of a Gateway. While the container keeps running, new connections are refused at
/// once instead.
pub fn linger_after_stop(container: &mut Value, start: &str) {
    let script = lingering_script(start, LINGER_SECONDS);
    if let Some(container) = container.as_object_mut() {
        container.insert("command".to_owned(), json!(["sh", "-c", script]));
    }
    if let Some(Value::Object(probe)) = container.get_mut("readinessProbe") {
        probe.insert("periodSeconds".to_owned(), json!(2));
        probe.insert("failureThreshold".to_owned(), json!(2));
    }
}

/// Mounts the certificates and private keys of a node or user (`subject`) under [`IDENTITY`]. `org` is the organization of that node or
/// user. The files have the layout that `peer`, `orderer` and the CLI expect. The plugin refers to the private keys by name, and does not
/// read them.
///
/// If `NodeOUs` is disabled, the MSP must also contain the certificates of its administrators. `administrators` holds the subject IDs of
/// those users.
pub fn identity(
    mut builder: RenderedBuilder,
    container: &str,
    subject: &str,
    org: &str,
    msp: &OrgIdentity,
    administrators: &[&str],
) -> RenderedBuilder {
    let of = |whose: &str, name: &str| reference(role::MSP, whose, name);
    let mut bind = |path: &str, from: Ref| {
        let all = std::mem::take(&mut builder);
        let path = format!("{IDENTITY}/{path}");
        builder = all.bind(container, &path, from, Delivery::Mounted, Change::Roll);
    };
    bind("msp/signcerts/cert.pem", of(subject, item::CERT));
    bind("msp/keystore/key.pem", of(subject, item::KEY));
    if msp.trusted_cas.is_empty() {
        bind("msp/cacerts/ca.pem", of(org, item::CA_CERT));
    } else {
        // During a CA rotation, mount the old and the new CA certificate as separate files, because an MSP reads only the first certificate
        // of a file. Neither file changes when the new CA is activated, so the activation needs no restart.
        bind("msp/cacerts/ca.pem", of(org, item::TRUSTED_CAS));
        bind(
            "msp/cacerts/next.pem",
            of(org, &chain_plugin_sdk::rotate::staged(item::CA_CERT)),
        );
    }
    let tls_roots = msp
        .changing_tls_cas()
        .map_or(item::TLS_CA_CERT, |_| item::TRUSTED_TLS_CAS);
    bind("msp/tlscacerts/tlsca.pem", of(org, tls_roots));
    for index in 0..msp.intermediates.len() {
        let name = format!("{}{index}", item::INTERMEDIATES);
        bind(
            &format!("msp/intermediatecerts/ca{index}.pem"),
            of(org, &name),
        );
    }
    if msp.node_ous {
        bind("msp/config.yaml", of(org, item::NODE_OUS));
    }
    for (index, user) in administrators.iter().enumerate() {
        let path = format!("msp/admincerts/admin{index}.pem");
        bind(&path, of(user, item::CERT));
    }
    bind("tls/server.crt", of(subject, item::TLS_CERT));
    bind("tls/server.key", of(subject, item::TLS_KEY));
    bind("tls/ca.crt", of(org, tls_roots));
    builder
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader};
    use std::process::Stdio;
    use std::time::{Duration, Instant};

    use super::lingering_script;

    #[test]
    fn a_crash_ends_the_container_at_once_with_the_exit_code_of_the_node() {
        let status = pod_shell::inline(&lingering_script("exec sh -c 'exit 3'", 600)).status();
        assert_eq!(status.unwrap().code(), Some(3));
    }

    #[test]
    fn sigterm_stops_the_node_before_the_delay() {
        let node = r#"exec sh -c 'trap "echo stopped; exit" TERM; echo started; while :; do sleep 0.05; done'"#;
        let mut container = pod_shell::inline(&lingering_script(node, 1));
        let mut container = container.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(container.stdout.take().unwrap()).lines();
        assert_eq!(lines.next().unwrap().unwrap(), "started");
        let signaled = Instant::now();
        pod_shell::inline(&format!("kill {}", container.id()))
            .status()
            .unwrap();
        assert_eq!(lines.next().unwrap().unwrap(), "stopped");
        // Do not check the exit code, because shells return different codes after a trap.
        container.wait().unwrap();
        assert!(signaled.elapsed() >= Duration::from_secs(1));
    }
}
