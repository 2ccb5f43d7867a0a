//! Streams a volume's content out of or into a pod as a tar archive, without storing it locally.

mod download;
pub(crate) mod job;
mod upload;

use std::collections::VecDeque;
use std::hash::{BuildHasher as _, RandomState};

use self::download::Download;
use self::upload::Upload;
use crate::copy::{CHUNK, CopyError};
use crate::exec::{ExecRequest, exec};
use crate::pods::tar_process::TarProcess;

/// A script that writes a tar archive of a folder's content. It writes nothing if the folder is empty. The archive omits `lost+found`. It
/// also omits the entry for the folder itself, because only the cluster may change that folder's owner and mode. The script deletes any
/// checkpoint that an interrupted backup has left. With GNU tar, the archive also records the holes of sparse files.
pub(crate) const SAVE: &str = r#"mkdir -p "$1" && cd "$1" || exit
shift
rm -rf .chain-checkpoint ./*/.chain-checkpoint 2>/dev/null
for it in * .[!.]* ..?*; do
	if [ "$it" != lost+found ] && { [ -e "$it" ] || [ -L "$it" ]; }; then set -- "$@" "./$it"; fi
done
[ $# -eq 0 ] && exit 0
case $(tar --version 2>/dev/null) in *"GNU tar"*) set -- --sparse --format=gnu "$@" ;; esac
exec tar cf - "$@""#;

/// Replaces a folder's content with the archive on stdin.
const FILL: &str = r#"mkdir -p "$1" && cd "$1" || exit
for it in * .[!.]* ..?*; do
	[ "$it" = lost+found ] || rm -rf "./$it" || exit
done
exec tar xpf -"#;

/// A script that deletes paths in a folder. The last argument is the folder, and the other arguments are the paths. The script also deletes
/// `.chain-seed`, the marker file in which `chain-init` records the volume's owner. It further deletes the initial files that `chain-init`
/// copied to the volume, which the marker lists as `once PATH ALGORITHM HASH`.
const DISOWN: &str = r#"for folder; do :; done
cd "$folder" || exit
[ ! -e .chain-seed ] || while read -r verb entry; do
	[ "$verb" != once ] || rm -f "./${entry% * *}" || exit
done <.chain-seed && rm -f .chain-seed || exit
while [ $# -gt 1 ]; do rm -rf "./$1" || exit; shift; done"#;

/// Removes the source node's identity from a copied volume. Deletes the initial files that `chain-init` copied to the volume, and the given
/// `paths`, which are relative to `folder`. Ignores `request.command`.
pub async fn remove_identity(
    client: &kube::Client,
    request: &ExecRequest,
    folder: &str,
    paths: &[String],
) -> Result<(), CopyError> {
    let arguments: Vec<&str> = paths.iter().map(String::as_str).chain([folder]).collect();
    run(client, request, DISOWN, &arguments).await.map(drop)
}

/// A script that writes the chain UID `$2` into the markers in the folder `$1`. A folder from a shared PVC can contain further volumes.
const CHANGE_OWNER: &str = r#"cd "$1" || exit
for it in .chain-seed */.chain-seed; do
[ -e "$it" ] || continue
{ echo "chain $2" && tail -n +2 "$it"; } >"$it.new" && mv "$it.new" "$it" || exit
done"#;

/// Hands a copied volume over to the chain with this UID. Ignores `request.command`.
pub async fn change_owner(
    client: &kube::Client,
    request: &ExecRequest,
    folder: &str,
    uid: &str,
) -> Result<(), CopyError> {
    run(client, request, CHANGE_OWNER, &[folder, uid])
        .await
        .map(drop)
}

/// A script that prints the first line of a folder's marker file `.chain-seed`, which names its chain. A node's first volume may be unused,
/// so the script also looks one level deeper. Without a marker, it prints the name of an entry, if there is any.
const OWNER: &str = r#"[ -e "$1" ] || exit 0
cd "$1" || exit
for it in .chain-seed */.chain-seed; do [ ! -e "$it" ] || exec head -n 1 "$it"; done
for it in * .[!.]* ..?*; do [ "$it" = lost+found ] || [ ! -e "$it" ] || exec echo "file $it"; done"#;

/// What a folder on a volume contains.
#[derive(Debug, PartialEq, Eq)]
pub enum Content {
    /// The folder is empty or missing.
    Empty,
    /// The data of the chain with this UID.
    Chain(String),
    /// Other files.
    Other,
}

/// Returns what a folder in a pod contains. Ignores `request.command`.
pub async fn content(
    client: &kube::Client,
    request: &ExecRequest,
    folder: &str,
) -> Result<Content, CopyError> {
    let output = run(client, request, OWNER, &[folder]).await?;
    Ok(match output.trim().strip_prefix("chain ") {
        Some(uid) => Content::Chain(uid.to_owned()),
        None if output.is_empty() => Content::Empty,
        None => Content::Other,
    })
}

/// Returns the size of a folder in bytes, if `du` can measure it.
pub async fn measure(client: &kube::Client, request: &ExecRequest, folder: &str) -> Option<u64> {
    bytes_in(run(client, request, r#"du -sk "$1" || :"#, &[folder]).await)
}

/// Parses the output of `du -sk`.
pub(crate) fn bytes_in(output: Result<String, CopyError>) -> Option<u64> {
    let kibibytes: u64 = output.ok()?.split_whitespace().next()?.parse().ok()?;
    kibibytes.checked_mul(1024)
}

/// Runs an idempotent script, and returns its output. If the connection breaks, runs the script again, until `request.timeout` has elapsed.
pub(crate) async fn run(
    client: &kube::Client,
    request: &ExecRequest,
    script: &str,
    arguments: &[&str],
) -> Result<String, CopyError> {
    let script = job::compact(&[script]);
    let command = ["sh", "-c", &script, "sh"].into_iter();
    let command = command.chain(arguments.iter().copied()).map(str::to_owned);
    let request = ExecRequest {
        command: command.collect(),
        ..request.clone()
    };
    let start = tokio::time::Instant::now();
    let output = loop {
        match exec(client, &request).await {
            Err(error) if error.is_transient() && start.elapsed() < request.timeout => {
                tokio::time::sleep(std::time::Duration::from_millis(500)).await;
            }
            output => break output?,
        }
    };
    if output.code == 0 {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(CopyError::Failed {
        at: format!("{}/{}", request.pod, request.container),
        code: output.code,
        said: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
    })
}

/// Where an archive comes from.
enum Source {
    /// A process that uses a single connection.
    Process(Box<TarProcess>),
    /// A job that reconnects as often as needed.
    Job(Box<Download>),
}

/// A volume that is being read. After a broken connection, the download continues at the next byte.
///
/// An exec stream can lose its last bytes and still report success. So the pod sends a random marker after a complete archive, and
/// keeps the stream open until that marker has arrived.
pub struct VolumeDownload {
    source: Source,
    marker: String,
    /// Extra bytes, such as tar headers, to insert into the downloaded stream. The number in each entry is the position of the insertion,
    /// counted in received bytes since the previous insertion.
    additions: VecDeque<(u64, Vec<u8>)>,
    /// The received bytes that `read` has not returned yet.
    pending: Vec<u8>,
    is_complete: bool,
}

impl VolumeDownload {
    /// Starts archiving a folder in a pod. Ignores `request.command`.
    #[allow(clippy::unused_async, reason = "the signature is released")]
    pub async fn begin(
        client: &kube::Client,
        request: &ExecRequest,
        folder: &str,
    ) -> Result<Self, CopyError> {
        Ok(Self::of_job(client, request, SAVE, folder, VecDeque::new()))
    }

    /// Starts a shell script that writes an archive of a folder. The script keeps running if the connection breaks.
    pub(crate) fn of_job(
        client: &kube::Client,
        request: &ExecRequest,
        script: &str,
        folder: &str,
        additions: VecDeque<(u64, Vec<u8>)>,
    ) -> Self {
        let marker = new_marker();
        let script = format!("({script}) && printf {marker}");
        let source = Source::Job(Box::new(Download::new(client, request, &script, &[folder])));
        Self {
            additions,
            ..Self::of_source(source, marker)
        }
    }

    /// Starts a shell script that writes an archive. The script runs directly, so it needs no helper programs in the image. It ends if the
    /// connection breaks.
    pub(crate) async fn of_script(
        client: &kube::Client,
        request: &ExecRequest,
        script: &str,
        arguments: &[&str],
    ) -> Result<Self, CopyError> {
        let marker = new_marker();
        let script = format!("({script}) </dev/null && printf {marker} && {{ read -r _ || :; }}");
        let command = [&["sh", "-c", &script, "sh"], arguments].concat();
        Ok(Self::new(
            TarProcess::start(client, request, &command, true).await?,
            marker,
        ))
    }

    /// Reads the output of a process. If `marker` is empty, the caller must check that the archive is complete.
    pub(crate) fn new(process: TarProcess, marker: String) -> Self {
        Self::of_source(Source::Process(Box::new(process)), marker)
    }

    fn of_source(source: Source, marker: String) -> Self {
        Self {
            source,
            marker,
            additions: VecDeque::new(),
            pending: Vec::new(),
            is_complete: false,
        }
    }

    /// Reads the next `length` bytes of the archive, or fewer at its end. Fails if the remote command fails, or if no data arrives
    /// within the request's timeout.
    pub async fn read(&mut self, length: usize) -> Result<Vec<u8>, CopyError> {
        let (mut bytes, mut chunk) = (std::mem::take(&mut self.pending), vec![0; CHUNK]);
        bytes.reserve(length + self.marker.len() + CHUNK);
        // Read more bytes than requested, so that a partly received end marker is never returned as archive data.
        while !self.is_complete && bytes.len() < length + self.marker.len() {
            if let Some((_, addition)) = self.additions.pop_front_if(|(after, _)| *after == 0) {
                bytes.extend(addition);
                continue;
            }
            let until = self.additions.front().map_or(u64::MAX, |(after, _)| *after);
            let room = usize::try_from(until).map_or(CHUNK, |until| until.min(CHUNK));
            let chunk = chunk.split_at_mut(room).0;
            let count = match &mut self.source {
                Source::Process(process) => process.read(chunk).await?,
                Source::Job(download) => download.read(chunk).await?,
            };
            if count == 0 {
                break;
            }
            bytes.extend_from_slice(chunk.split_at(count).0);
            if let Some((after, _)) = self.additions.front_mut() {
                *after -= count as u64;
            }
            if !self.marker.is_empty() && bytes.ends_with(self.marker.as_bytes()) {
                bytes.truncate(bytes.len() - self.marker.len());
                self.is_complete = true;
            }
        }
        self.pending = bytes.split_off(length.min(bytes.len()));
        Ok(bytes)
    }

    /// Checks that the remote command succeeded and that the archive was complete.
    pub async fn finish(mut self) -> Result<(), CopyError> {
        while !self.read(CHUNK).await?.is_empty() {}
        let process = match self.source {
            Source::Process(process) => process,
            Source::Job(download) => {
                download.job.stop().await;
                return Ok(());
            }
        };
        let truncated = process.disconnected();
        let exited = process.finish().await;
        // The end marker was received. It proves that tar has succeeded, even if the connection breaks afterward.
        if self.is_complete {
            Ok(())
        } else if self.marker.is_empty() {
            exited
        } else {
            exited.and(Err(truncated))
        }
    }
}

fn new_marker() -> String {
    format!("end-of-volume-{:016x}", RandomState::new().hash_one(()))
}

/// A volume that is being filled. After a broken connection, the upload repeats only the unconfirmed bytes.
pub struct VolumeUpload(Upload);

impl VolumeUpload {
    /// Empties a folder in a pod and starts to fill it. Ignores `request.command`.
    #[allow(clippy::unused_async, reason = "the signature is released")]
    pub async fn begin(
        client: &kube::Client,
        request: &ExecRequest,
        folder: &str,
    ) -> Result<Self, CopyError> {
        Ok(Self(Upload::new(client, request, FILL, &[folder])))
    }

    /// Sends the next bytes of the archive. Returns `false` if the remote command has exited; [`finish`](Self::finish) then returns the
    /// reason. Fails if the pod accepts no data within the request's timeout.
    pub async fn write(&mut self, bytes: &[u8]) -> Result<bool, CopyError> {
        self.0.write(bytes).await
    }

    /// Ends the archive and waits until it is fully extracted. Fails if the remote command fails, for example because the volume is
    /// full.
    pub async fn finish(self) -> Result<(), CopyError> {
        self.0.finish().await
    }
}

#[cfg(all(test, unix))]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::path::Path;
    use std::process::Stdio;

    use super::*;

    fn run(script: &str, folder: &Path, name: &str, stdin: Stdio) -> std::process::Child {
        pod_shell::inline(script)
            .args(["sh", name])
            .current_dir(folder)
            .stdin(stdin)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap()
    }

    #[test]
    fn a_copy_loses_the_marker_and_the_seeded_files_of_its_source() {
        let folder = tempfile::tempdir().unwrap();
        let names = [".chain-seed", "node key", "node"];
        for name in names {
            std::fs::write(
                folder.path().join(name),
                "subject node\nonce node key sha256 ab\n",
            )
            .unwrap();
        }
        for _ in 0..2 {
            assert!(
                run(DISOWN, folder.path(), ".", Stdio::null())
                    .wait()
                    .unwrap()
                    .success()
            );
            assert_eq!(
                names.map(|name| folder.path().join(name).exists()),
                [false, false, true]
            );
        }
    }

    #[test]
    fn the_owner_of_a_folder_is_found_by_its_marker() {
        let folder = tempfile::tempdir().unwrap();
        let owner = || {
            let child = run(OWNER, folder.path(), "node", Stdio::null());
            let output = child.wait_with_output().unwrap();
            assert!(output.status.success());
            String::from_utf8(output.stdout).unwrap()
        };
        assert_eq!(owner(), "");
        std::fs::create_dir_all(folder.path().join("node/lost+found")).unwrap();
        assert_eq!(owner(), "");
        std::fs::create_dir(folder.path().join("node/raft")).unwrap();
        assert_eq!(owner(), "file raft\n");
        let marker = folder.path().join("node/raft/.chain-seed");
        std::fs::write(marker, "chain u1\nsubject a\n").unwrap();
        assert_eq!(owner(), "chain u1\n");
    }

    #[test]
    fn all_of_a_folder_goes_over_and_nothing_else_stays() {
        let folder = tempfile::tempdir().unwrap();
        let at = |path: &str| folder.path().join(path);
        std::fs::create_dir_all(at("from/deep")).unwrap();
        std::fs::create_dir_all(at("from/lost+found")).unwrap();
        std::fs::create_dir_all(at("to/old")).unwrap();
        for name in ["from/.chain-seed", "from/deep/a b", "from/-x", "to/left"] {
            std::fs::write(at(name), name).unwrap();
        }
        std::os::unix::fs::symlink("nowhere", at("from/link")).unwrap();
        let mut save = run(SAVE, folder.path(), "from", Stdio::null());
        let stdout = save.stdout.take().unwrap();
        let mut fill = run(FILL, folder.path(), "to", stdout.into());
        assert!(save.wait().unwrap().success() && fill.wait().unwrap().success());
        let mut names: Vec<String> = std::fs::read_dir(at("to"))
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        assert_eq!(names, ["-x", ".chain-seed", "deep", "link"]);
        assert_eq!(
            std::fs::read_to_string(at("to/deep/a b")).unwrap(),
            "from/deep/a b"
        );

        std::fs::create_dir(at("empty")).unwrap();
        let save = run(SAVE, folder.path(), "empty", Stdio::null());
        let output = save.wait_with_output().unwrap();
        assert!(output.status.success() && output.stdout.is_empty());
    }
}
