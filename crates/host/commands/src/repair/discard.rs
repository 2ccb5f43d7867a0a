//! Discards data on the volume of a stopped node.

use std::io;

use anyhow::{Context as _, Result};
use chain_cluster::exec::{ExecRequest, exec};
use chain_diagnostic::{diagnostic, suggest, text};

use super::RepairError;
use crate::backup::size;
use chain_engine::stored::ChainContext;

/// A shell script that prints two sizes in KiB. The first is the size of the data to discard, which the node must download again. The
/// second is the free space that the volume will have. The script takes the same arguments as [`DISCARD`].
const MEASURE: &str = r#"for folder; do :; done
cd "$folder" && free=$(df -Pk . | awk 'END { print $(NF - 2) }') && [ -n "$free" ] || exit 0
size() { du -sk "$1" 2>/dev/null | { read -r size _; echo "${size:-0}"; }; }
needed=0
while [ $# -gt 1 ]; do
	[ ! -e "./$1" ] || needed=$((needed + $(size "./$1"))) free=$((free + $(size ".discarded/$1")))
	[ "$1" != . ] || needed=$((needed - $(size .discarded)))
	shift
done
echo $needed $free"#;

/// A shell script that moves paths on a volume into the folder `.discarded`. The last argument is the volume's mount folder. The other
/// arguments are the paths to move, and the path `.` means everything on the volume.
const DISCARD: &str = r#"set -e
for folder; do :; done
cd "$folder"
rm -rf .chain-checkpoint ./*/.chain-checkpoint
discard() {
	[ -e "./$1" ] || [ -L "./$1" ] || return 0
	case $1 in .discarded | lost+found) return 0 ;; esac
	rm -rf ".discarded/$1"
	case $1 in */*) mkdir -p ".discarded/${1%/*}" ;; *) mkdir -p .discarded ;; esac
	mv "./$1" ".discarded/$1"
}
while [ $# -gt 1 ]; do
	if [ "$1" = . ]; then
		for entry in * .[!.]* ..?*; do discard "$entry"; done
	else
		discard "$1"
	fi
	shift
done"#;

/// A shell script that moves everything after the first `$2` bytes of the file `$1` into the folder `.discarded` of the volume `$3`.
const DISCARD_TAIL: &str = r#"set -e
cd "$3"
[ "$(wc -c <"./$1")" -gt "$2" ] || exit 0
mkdir -p "$(dirname ".discarded/$1")"
tail -c "+$(($2 + 1))" "./$1" >".discarded/$1.tail"
dd if=/dev/null of="./$1" bs=1 seek="$2"
sync"#;

/// A PVC that is mounted in a temporary pod, so that scripts can run on its files.
pub(super) struct Volume<'a> {
    pub client: &'a kube::Client,
    pub pod: &'a ExecRequest,
    pub node: &'a str,
    pub claim: &'a str,
}

impl Volume<'_> {
    /// Moves paths into the folder `.discarded`. The volume needs room for both the old data and the data that the node downloads again.
    ///
    /// If there is not enough room, the result depends on `may_delete`. If it is true, the paths are deleted permanently. If it is false,
    /// the call fails.
    pub(super) async fn discard(
        &self,
        paths: &[String],
        chain: &ChainContext,
        may_delete: bool,
    ) -> Result<()> {
        let measured = parse(&self.run(MEASURE, paths).await?);
        // Require 10% more free space than the size of the data, because a database needs extra room for compactions.
        let Some((needed, free)) = measured.filter(|(needed, free)| needed + needed / 10 > *free)
        else {
            return self.run(DISCARD, paths).await.map(drop);
        };
        if may_delete {
            let script = format!("{DISCARD}\nrm -rf .discarded");
            return self.run(&script, paths).await.map(drop);
        }
        let (name, home) = (&chain.head.chain, &chain.resolved.namespace);
        let repair = suggest!("repair", self.node, "--chain", name).in_namespace(home);
        let apply = suggest!("apply", name).in_namespace(home);
        let reason = diagnostic!("the node will fetch about {} again, but only {} are free; the node stays stopped", size(needed), size(free)).hint(text!("to keep the old data, pass a larger size to `{apply} --storage-size`; then run: {repair}")).hint(text!("to delete the old data permanently instead, run: {repair} --allow-data-loss"));
        Err(io::Error::other(reason)).context(format!(
            "PVC {} has no room for a second ledger",
            self.claim
        ))
    }

    /// Moves everything after the first `keep` bytes of each file into the folder `.discarded`.
    pub(super) async fn discard_tail(&self, paths: &[String], keep: u64) -> Result<()> {
        for path in paths {
            self.run(DISCARD_TAIL, &[path.clone(), keep.to_string()])
                .await?;
        }
        Ok(())
    }

    async fn run(&self, script: &str, paths: &[String]) -> Result<Vec<u8>> {
        let request = ExecRequest {
            command: command(script, paths, self.claim),
            ..self.pod.clone()
        };
        let output = exec(self.client, &request).await?;
        if output.code == 0 {
            return Ok(output.stdout);
        }
        Err(RepairError::MoveFailed {
            claim: self.claim.to_owned(),
            node: self.node.to_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
        .into())
    }
}

/// Parses the output of [`MEASURE`] into bytes. Returns `None` if the image could not measure the volume.
fn parse(output: &[u8]) -> Option<(u64, u64)> {
    let (needed, free) = str::from_utf8(output).ok()?.trim().split_once(' ')?;
    let bytes = |text: &str| {
        text.parse::<u64>()
            .ok()
            .filter(|kibibytes| *kibibytes < 1 << 50)
            .map(|kibibytes| kibibytes << 10)
    };
    Some((bytes(needed)?, bytes(free)?))
}

fn command(script: &str, paths: &[String], folder: &str) -> Vec<String> {
    let shell = ["sh", "-c", script, "sh"].into_iter();
    let words = shell
        .chain(paths.iter().map(String::as_str))
        .chain([folder]);
    words.map(ToOwned::to_owned).collect()
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::path::Path;

    use super::*;

    fn discard(volume: &Path, paths: &[&str]) {
        let paths: Vec<String> = paths.iter().map(|path| (*path).to_owned()).collect();
        let words = command(DISCARD, &paths, volume.to_str().unwrap());
        assert!(pod_shell::command(&words).status().unwrap().success());
    }

    #[test]
    fn discarded_data_is_moved_and_a_second_run_keeps_it() {
        let volume = tempfile::tempdir().unwrap();
        let path = |name: &str| volume.path().join(name);
        std::fs::create_dir_all(path("geth/raft-wal")).unwrap();
        std::fs::create_dir(path("lost+found")).unwrap();
        for name in ["geth/raft-wal/0", "geth/nodekey", "-rf", ".hidden"] {
            std::fs::write(path(name), name).unwrap();
        }
        for _ in 0..2 {
            discard(volume.path(), &["geth/raft-wal", "-rf", "missing"]);
        }
        assert!(path(".discarded/geth/raft-wal/0").exists() && path(".discarded/-rf").exists());
        assert!(!path("geth/raft-wal").exists() && path("geth/nodekey").exists());

        discard(volume.path(), &["."]);
        let entries = std::fs::read_dir(volume.path()).unwrap();
        let mut left: Vec<_> = entries.map(|entry| entry.unwrap().file_name()).collect();
        left.sort();
        assert_eq!(left, [".discarded", "lost+found"]);
        assert!(path(".discarded/.hidden").exists() && path(".discarded/geth/nodekey").exists());
    }

    #[test]
    fn a_discarded_tail_is_kept_and_a_second_run_changes_nothing() {
        let volume = tempfile::tempdir().unwrap();
        std::fs::create_dir(volume.path().join("wal")).unwrap();
        std::fs::write(volume.path().join("wal/0"), "whole torn").unwrap();
        let words = command(
            DISCARD_TAIL,
            &["wal/0".to_owned(), "6".to_owned()],
            volume.path().to_str().unwrap(),
        );
        for _ in 0..2 {
            assert!(
                pod_shell::command(&words)
                    .output()
                    .unwrap()
                    .status
                    .success()
            );
            let read = |name: &str| std::fs::read_to_string(volume.path().join(name)).unwrap();
            assert_eq!(
                [read("wal/0"), read(".discarded/wal/0.tail")],
                ["whole ", "torn"]
            );
        }
    }

    #[test]
    fn an_earlier_repair_makes_room_and_is_not_fetched_again() {
        let volume = tempfile::tempdir().unwrap();
        std::fs::create_dir(volume.path().join(".discarded")).unwrap();
        for (name, mebibytes) in [("ledger", 4), (".discarded/ledger", 2), ("other", 1)] {
            let mut content = vec![0; mebibytes << 20];
            getrandom::fill(&mut content).unwrap();
            std::fs::write(volume.path().join(name), content).unwrap();
        }
        for (path, expected) in [("ledger", (4, 3)), (".", (5, 3)), ("missing", (0, 1))] {
            let script = format!("df() {{ echo 'disk 9 9 1024 1% /'; }}\n{MEASURE}");
            let words = command(&script, &[path.to_owned()], volume.path().to_str().unwrap());
            let output = pod_shell::command(&words).output();
            let (needed, free) = parse(&output.unwrap().stdout).unwrap();
            assert_eq!((needed >> 20, free >> 20), expected, "{path}");
        }
    }
}
