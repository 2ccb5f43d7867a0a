//! Readiness probes for v4.0.0 and v5.0.0. An open port is not enough, because an idle or lagging Raft node also listens.
//!
//! Restarts, drains and disruption budgets count the ready nodes. If an idle or lagging node counted as ready, another node could be
//! stopped, and the chain would lose quorum.

use chain_plugin_sdk::{CallContext, Change, Delivery, Diagnostics, RenderedBuilder};
use cita_cloud_service::container::{ServiceContainer, probe};

/// The file name of the probe script.
const FILE: &str = "takes-part.sh";

/// The mount path of the probe script.
pub const PATH: &str = "/opt/cita-cloud/probe/takes-part.sh";

const SCRIPT: &str = pod_script::include!("takes-part.sh");

const SCRIPT_V5: &str = pod_script::include!("catches-up.sh");

/// The number of seconds without progress after which a v5.0.0 node is assumed to be a non-voter.
const PATIENCE: u32 = 60;

/// Returns the probe script for a consensus service that listens on `port` and logs to `log`. `blocks` is the block folder.
pub fn script(log: &str, port: u16, blocks: &str) -> String {
    settings(log, port, blocks) + SCRIPT
}

/// Like [`script`], for v5.0.0. The script stores its state in `memory`, a folder that is empty when the pod starts.
pub fn script_v5(log: &str, port: u16, blocks: &str, memory: &str) -> String {
    let settings = settings(log, port, blocks);
    format!("{settings}SEEN='{memory}/raft.seen'\nPATIENCE={PATIENCE}\n{SCRIPT_V5}")
}

/// Renders the container with `script` as its readiness probe.
pub fn rendered(
    container: &ServiceContainer,
    at: &CallContext<'_>,
    image: &str,
    script: String,
) -> Result<RenderedBuilder, Diagnostics> {
    let ready = probe(&["bash", PATH].map(str::to_owned), 5, 3);
    let builder = container
        .rendered_with(at, image, &ready)?
        .file(FILE, script);
    Ok(builder.bind(
        "consensus",
        PATH,
        at.own(FILE),
        Delivery::Mounted,
        Change::Roll,
    ))
}

fn settings(log: &str, port: u16, blocks: &str) -> String {
    format!("LOG='{log}'\nPORT='{port}'\nBLOCKS='{blocks}'\n")
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::process::Command;

    use super::*;

    #[test]
    fn a_node_is_ready_when_its_raft_has_a_block_committed_and_is_level_with_the_others() {
        let folder = std::env::temp_dir().join(format!("ready-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let log = folder.join("raft.log");
        let ready = |said: &str, port: u16| {
            std::fs::write(&log, said).unwrap();
            let text = script(log.to_str().unwrap(), port, folder.to_str().unwrap());
            let mut probe = Command::new("bash");
            probe.args(["-c", &text]).status().unwrap().success()
        };
        let commits = |height: u64| {
            format!("Nov 29 INFO commiting proposal, entry: {height:016x}0c0c, tag: peer_1\n")
        };
        let starts = "Nov 29 INFO start raft\nNov 29 INFO start grpc server!\n";
        // The probe must ignore commits that were logged before the service last started.
        assert!(!ready(&format!("{}{starts}", commits(41)), port));
        let works = format!("{starts}{}", commits(42));
        assert!(ready(&works, port));
        assert!(!ready(&works, 1), "nobody listens");
        // The node stays ready if it has a block file that is one block ahead of Raft. Such a file may arrive from other nodes before Raft
        // commits the block.
        std::fs::write(folder.join("43"), "").unwrap();
        assert!(ready(&works, port));
        std::fs::write(folder.join("44"), "").unwrap();
        assert!(!ready(&works, port), "it is behind");
        assert!(ready(&format!("{works}{}", commits(43)), port));
        std::fs::remove_dir_all(&folder).unwrap();
    }

    #[test]
    fn a_raft_of_v5_is_not_ready_while_it_catches_up_and_is_when_it_has_lost_its_vote() {
        let folder = std::env::temp_dir().join(format!("ready-v5-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let (log, name) = (folder.join("raft.log"), folder.to_str().unwrap());
        let script = script_v5(log.to_str().unwrap(), port, name, name);
        let ready = |height: Option<u64>, now: u32| {
            let said = height.map(|number| {
                format!("INFO proposal `0c` committed at block height `{number}`, tag: peer_1\n")
            });
            std::fs::write(&log, said.unwrap_or_default()).unwrap();
            let text = format!("date() {{ echo {now}; }}\n{script}");
            Command::new("bash")
                .args(["-c", &text])
                .status()
                .unwrap()
                .success()
        };
        assert!(ready(None, 0), "it has never voted");
        assert!(!ready(Some(4), 0), "that is of an earlier start");
        std::fs::write(folder.join("7"), "").unwrap();
        assert!(!ready(Some(5), 50), "it is behind");
        assert!(!ready(Some(5), 100));
        assert!(ready(Some(5), 110), "it does not move");
        assert!(ready(Some(6), 111), "it is level");
        std::fs::remove_dir_all(&folder).unwrap();
    }
}
