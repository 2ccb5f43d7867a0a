//! Runs sequences of commands and injected failures against the binary, and checks invariants after each step.
//! `docs/contributing/testing.md` describes the notation and the settings.

mod besu;
mod chains;
mod command;
mod external_keys;
mod generator;
mod infrastructure;
mod invariants;
mod lost_keys;
mod network;
mod nodes;
mod old_defaults;
mod permissions;
mod placement;
mod process;
mod regressions;
pub mod servers;
mod snapshot;
mod survivors;
mod unfinished;
mod upgrades;
mod verdict;
mod votes;
mod world;

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use tokio::runtime::Runtime;

use crate::support::plane::{self, ControlPlane};

/// Runs the simulated nodes and the API requests. The scenarios themselves are synchronous.
static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());

/// The fake `sh` of every pod. It runs on this computer, so it executes only scripts that copy or discard volume data. Other scripts are
/// not safe, because they would send signals to local processes. Each volume is a folder `store/NAMESPACE/CLAIM`, and a script's last
/// argument names the claim. If the file `store/NAMESPACE/links` exists, the node's container reports an empty checkpoint.
const SHELL: &str = r#"#!/bin/sh
store=${0%/exec/sh}/store/$POD_NAMESPACE
if [ "$CONTAINER_NAME" != volumes ]; then
  case $* in */.chain-checkpoint* | *' chain-copy-'*) ;; *) exit 0 ;; esac
  [ -e "$store/links" ] || { echo 'the volume has no hard links' >&2; exit 1; }
  mount=$store/$POD_NAME && mkdir -p "$mount"
  for word; do shift; case $word in /*) word=$mount ;; esac; set -- "$@" "$word"; done
  case $2 in *'cat ready'*) (cd "$mount/.chain-checkpoint" && mkdir -p data && touch link links ready) ;; esac
  exec /bin/sh "$@"
fi
for claim; do :; done
mkdir -p "$store/$claim" && cd "$store" || exit
case $2 in *'discard()'*) (shift 3; echo "$@" >>"$claim.discarded"; echo "$@" >>"$claim.discards") ;; esac
exec /bin/sh "$@"
"#;

/// Scenarios always use a dedicated control plane, because they need fixed namespaces and pods that run nothing.
static PLANE: LazyLock<ControlPlane> = LazyLock::new(|| {
    let kubeconfig = plane::start("-scenarios");
    write_program(&kubeconfig.with_file_name("exec").join("sh"), SHELL);
    ControlPlane { kubeconfig }
});

/// The timeout for anything that is expected to finish.
const TIMEOUT: Duration = Duration::from_mins(2);

fn plane_folder(name: &str) -> PathBuf {
    PLANE.kubeconfig.with_file_name(name)
}

fn write_program(path: &std::path::Path, script: &str) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, script).unwrap();
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
}

/// Polls until `is_done` returns true. Panics after [`TIMEOUT`].
fn wait_until(what: &str, mut is_done: impl FnMut() -> bool) {
    let started = Instant::now();
    while !is_done() {
        assert!(
            started.elapsed() < TIMEOUT,
            "timed out waiting until {what}"
        );
        std::thread::sleep(Duration::from_millis(20) + started.elapsed() / 20);
    }
}
