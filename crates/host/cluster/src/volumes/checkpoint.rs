//! Requests, reads and deletes the checkpoint of a volume, through the container of its running node.
//!
//! `chain-init` creates a requested checkpoint at the pod's next start. The checkpoint has a lease. When the lease expires, the pod deletes
//! the checkpoint, so a killed backup needs no cleanup.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use chain_model::object::{list, text};
use serde_json::Value;

use crate::copy::CopyError;
use crate::exec::ExecRequest;
use crate::labels::meta;
use crate::volume_stream::{SAVE, VolumeDownload, bytes_in, run};

/// How often a backup must call [`Checkpoint::renew`].
pub const RENEW_EVERY: Duration = Duration::from_secs(30);
/// The process name of the shell that watches a container's checkpoints. The container's `postStart` hook starts this shell.
const HOOK_NAME: &str = "chain-checkpoint";
/// The extra time by which a checkpoint's lease outlasts the timeout.
const LEASE_MARGIN: Duration = Duration::from_mins(2);
const BLOCK: u64 = 512;

/// A script that deletes a checkpoint. It deletes the marker file `ready` first, so that a reader can tell that the checkpoint is
/// incomplete.
const DELETE: &str = r#"own=$2/.chain-checkpoint; rm -f "$own/ready" && rm -rf "$own""#;
const RENEW: &str = r#"echo $(($(date +%s) + $1)) 1<>"$2/.chain-checkpoint/lease""#;
/// A script that tests whether hard links work, and looks for the programs that the copy needs.
const TRY: &str = r#"for program in awk dd df head md5sum mkfifo stat tail tar tr xargs; do
command -v $program >/dev/null || { echo "the image lacks $program" >&2; exit 1; }
done
ln "$own/lease" "$own/request" || { rm -rf "$own"; exit 1; }"#;
const READ: &str = r#"cd "$2/.chain-checkpoint" 2>/dev/null && cat ready 2>/dev/null && exit
head -n 1 failed 2>/dev/null | grep . >&2 || echo 'the pod has not created the checkpoint, or has deleted it' >&2
exit 1"#;

/// The checkpoint of one volume.
pub struct Checkpoint {
    client: kube::Client,
    request: ExecRequest,
    /// Where the container mounts the volume.
    folder: String,
}

impl Checkpoint {
    /// Returns the checkpoint of a PVC, if the pod supports one. `timeout` limits each wait.
    pub fn of(client: &kube::Client, pod: &Value, claim: &str, timeout: Duration) -> Option<Self> {
        let mut volumes = list(pod, &["spec", "volumes"]).iter();
        let volume = volumes
            .find(|volume| text(volume, &["persistentVolumeClaim", "claimName"]) == claim)?;
        let mut containers = list(pod, &["spec", "containers"]).iter();
        containers.find_map(|container| {
            let hook = list(container, &["lifecycle", "postStart", "exec", "command"]);
            let (_, folders) = hook
                .get(3..)?
                .split_first()
                .filter(|split| split.0 == HOOK_NAME)?;
            let mount = list(container, &["volumeMounts"]).iter().find(|mount| {
                mount.get("name") == volume.get("name")
                    && folders
                        .iter()
                        .any(|folder| folder == text(mount, &["mountPath"]))
            })?;
            Some(Self {
                client: client.clone(),
                request: ExecRequest {
                    namespace: meta(pod, "namespace").to_owned(),
                    pod: meta(pod, "name").to_owned(),
                    container: text(container, &["name"]).to_owned(),
                    command: Vec::new(),
                    stdin: Vec::new(),
                    timeout,
                },
                folder: text(mount, &["mountPath"]).to_owned(),
            })
        })
    }

    async fn run(&self, script: &str) -> Result<String, CopyError> {
        let lease = self.request.timeout.min(Duration::from_hours(24)) + LEASE_MARGIN;
        let arguments = [&lease.as_secs().to_string(), self.folder.as_str()];
        run(&self.client, &self.request, script, &arguments).await
    }

    /// Deletes any earlier checkpoint, and requests a new checkpoint at the pod's next start. Fails if the volume does not support hard
    /// links, or if the image lacks a required program.
    pub async fn request(&self) -> Result<(), CopyError> {
        let script = format!("{DELETE} && mkdir -m 700 \"$own\" && {RENEW} || exit\n{TRY}");
        self.run(&script).await.map(drop)
    }

    /// Extends the lease.
    pub async fn renew(&self) -> Result<(), CopyError> {
        self.run(RENEW).await.map(drop)
    }

    /// Deletes the checkpoint or its request.
    pub async fn delete(&self) -> Result<(), CopyError> {
        self.run(DELETE).await.map(drop)
    }

    /// Returns the size of the checkpoint in bytes, if `du` can measure it.
    pub async fn measure(&self) -> Option<u64> {
        let script = r#"du -sk "$1/.chain-checkpoint" || :"#;
        bytes_in(run(&self.client, &self.request, script, &[&self.folder]).await)
    }

    /// Prepares to read the checkpoint as an archive of the whole volume. Fails with the reason if the pod has no checkpoint.
    pub async fn download(&self) -> Result<VolumeDownload, CopyError> {
        let growing = self.run(READ).await?;
        let headers = headers(&growing).map_err(CopyError::of_file(self.folder.as_ref()))?;
        let script = format!(
            "save() {{\n{SAVE}\n}}\n{}",
            include_str!("checkpoint/save.sh")
        );
        Ok(VolumeDownload::of_job(
            &self.client,
            &self.request,
            &script,
            &self.folder,
            headers,
        ))
    }
}

/// Builds the tar headers and padding for files that keep growing after the checkpoint. `tar` cannot archive these files, because it cannot
/// stop at their recorded length. Each result pairs the bytes to insert with the number of content bytes that precede them.
fn headers(growing: &str) -> io::Result<VecDeque<(u64, Vec<u8>)>> {
    let mut all = VecDeque::new();
    for line in growing.lines() {
        let invalid = || io::Error::other(format!("invalid line in the checkpoint: {line:?}"));
        let mut fields = line.splitn(7, ' ');
        let mut number = |radix| {
            let field = fields.next().unwrap_or_default();
            u64::from_str_radix(field, radix).map_err(|_| invalid())
        };
        let (size, mut header) = (number(10)?, tar::Header::new_gnu());
        header.set_entry_type(tar::EntryType::Regular);
        header.set_size(size);
        header.set_mtime(number(10)?);
        header.set_mode(u32::try_from(number(8)?).map_err(|_| invalid())?);
        header.set_uid(number(10)?);
        header.set_gid(number(10)?);
        let mut builder = tar::Builder::new(Vec::new());
        builder.append_data(&mut header, fields.nth(1).ok_or_else(invalid)?, io::empty())?;
        let padding = usize::try_from((BLOCK - size % BLOCK) % BLOCK).unwrap_or_default();
        all.extend([(0, builder.get_ref().clone()), (size, vec![0; padding])]);
    }
    Ok(all)
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::fs::{self, File};
    use std::os::unix::fs::FileExt as _;

    /// Runs `save.sh` on a file that has grown since the checkpoint. `size` is the file's length at the checkpoint, and `end` holds its
    /// last bytes at that time.
    fn save(size: u64, end: &[u8]) -> (Option<i32>, Vec<u8>) {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join(".chain-checkpoint");
        for name in ["appended", "data"] {
            fs::create_dir_all(folder.join(name)).unwrap();
        }
        let file = File::create(folder.join("appended/freezer")).unwrap();
        let last = [end, b"written later"].concat();
        file.write_all_at(&last, size - end.len() as u64).unwrap();
        // The checksum of 4,096 zero bytes.
        let line = format!("{size} 0 644 0 0 620f0b67a91f7f74151bc5be745b7110 freezer\n");
        for (name, text) in [("ready", line.as_str()), ("link", ""), ("links", "")] {
            fs::write(folder.join(name), text).unwrap();
        }
        let script = concat!("save() { :; }\n", include_str!("checkpoint/save.sh"));
        let output = pod_shell::command(&["timeout", "60", "sh", "-c", script, "sh"])
            .arg(root.path())
            .output()
            .unwrap();
        (output.status.code(), output.stdout)
    }

    #[test]
    fn only_the_end_of_a_growing_file_is_checked() {
        for size in [4096, 65_536, 200_000] {
            let expected = vec![0; usize::try_from(size).unwrap()];
            assert!(save(size, b"") == (Some(0), expected), "{size}");
        }
        // Reading this sparse file would take far longer than the timeout.
        assert_eq!(save(1 << 40, b"changed"), (Some(1), Vec::new()));
    }
}
