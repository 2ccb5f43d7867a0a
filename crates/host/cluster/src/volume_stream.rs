//! Streams the content of a volume out of a pod that has it, and into one, as an archive of `tar`. Nothing of it is kept here.

use std::hash::{BuildHasher as _, RandomState};

use super::copy::{CHUNK, CopyError};
use super::exec::ExecRequest;
use super::tar_process::{ON_FAILURE, TarProcess};

/// Writes an archive of a folder's content, or nothing if the folder is empty. It omits `lost+found` and the folder itself,
/// whose owner and mode only the cluster may change. GNU tar also records the holes of sparse files.
const SAVE: &str = r#"cd "$1" || exit
shift
for it in * .[!.]* ..?*; do
	if [ "$it" != lost+found ] && { [ -e "$it" ] || [ -L "$it" ]; }; then set -- "$@" "./$it"; fi
done
[ $# -eq 0 ] && exit 0
case $(tar --version 2>/dev/null) in *"GNU tar"*) set -- --sparse --format=gnu "$@" ;; esac
exec tar cf - "$@""#;

/// Fills a folder with what an archive has, in place of what is there.
const FILL: &str = r#"cd "$1" || exit
for it in * .[!.]* ..?*; do
	[ "$it" = lost+found ] || rm -rf "./$it" || exit
done
exec tar xpf -"#;

/// Deletes paths in the folder that the last argument names. Also deletes the owner's marker, which `chain-init` writes, and
/// the seeded files that the marker lists as `once PATH ALGORITHM HASH`.
const DISOWN: &str = r#"for folder; do :; done
cd "$folder" || exit
[ ! -e .chain-seed ] || while read -r verb entry; do
	[ "$verb" != once ] || rm -f "./${entry% * *}" || exit
done <.chain-seed && rm -f .chain-seed || exit
while [ $# -gt 1 ]; do rm -rf "./$1" || exit; shift; done"#;

/// Deletes the identity of another node from a copy of its volume: its seeded files, and the relative `paths`.
/// `command` of the request is not used.
pub async fn remove_identity(
    client: &kube::Client,
    request: &ExecRequest,
    folder: &str,
    paths: &[String],
) -> Result<(), CopyError> {
    let mut command = vec!["sh", "-c", DISOWN, "sh"];
    command.extend(paths.iter().map(String::as_str));
    command.push(folder);
    TarProcess::start(client, request, &command, false)
        .await?
        .finish()
        .await
}

/// A volume that is being read.
///
/// An exec stream can lose its last bytes and still report success. So the pod follows a complete archive with a random
/// marker, and keeps the stream open until that marker has arrived.
pub struct VolumeDownload {
    process: TarProcess,
    marker: String,
    /// The received bytes that `read` has not returned yet.
    pending: Vec<u8>,
    is_complete: bool,
}

impl VolumeDownload {
    /// Starts to archive a folder in a pod. `command` of the request is not used.
    ///
    /// # Errors
    /// See [`CopyError`].
    pub async fn begin(
        client: &kube::Client,
        request: &ExecRequest,
        folder: &str,
    ) -> Result<Self, CopyError> {
        Self::of_script(client, request, SAVE, &[folder]).await
    }

    /// Starts a shell script that writes an archive.
    pub(super) async fn of_script(
        client: &kube::Client,
        request: &ExecRequest,
        script: &str,
        arguments: &[&str],
    ) -> Result<Self, CopyError> {
        let marker = format!(
            "end-of-volume-{:016x}",
            RandomState::new().hash_one(arguments)
        );
        let script = format!("({script}) </dev/null && printf {marker} && {{ read -r _ || :; }}");
        let command = [&["sh", "-c", &script, "sh"], arguments].concat();
        Ok(Self::new(
            TarProcess::start(client, request, &command, true).await?,
            marker,
        ))
    }

    /// Reads the output of a process. If `marker` is empty, the caller must check that the archive is complete.
    pub(super) fn new(process: TarProcess, marker: String) -> Self {
        Self {
            process,
            marker,
            pending: Vec::new(),
            is_complete: false,
        }
    }

    /// Reads the next `length` bytes of the archive, or fewer at its end.
    ///
    /// # Errors
    /// The connection is broken, or the pod sends no data within the request's timeout.
    pub async fn read(&mut self, length: usize) -> Result<Vec<u8>, CopyError> {
        let (mut bytes, mut chunk) = (std::mem::take(&mut self.pending), vec![0; CHUNK]);
        bytes.reserve(length + self.marker.len() + CHUNK);
        // The last bytes may be the start of the marker.
        while !self.is_complete && bytes.len() < length + self.marker.len() {
            match self.process.read(&mut chunk).await? {
                0 => break,
                count => bytes.extend_from_slice(chunk.split_at(count).0),
            }
            if !self.marker.is_empty() && bytes.ends_with(self.marker.as_bytes()) {
                bytes.truncate(bytes.len() - self.marker.len());
                self.is_complete = true;
            }
        }
        self.pending = bytes.split_off(length.min(bytes.len()));
        Ok(bytes)
    }

    /// Checks that the archive was complete.
    ///
    /// # Errors
    /// The program failed, or the end of the archive was lost.
    pub async fn finish(mut self) -> Result<(), CopyError> {
        while !self.read(CHUNK).await?.is_empty() {}
        let truncated = self.process.disconnected();
        let exited = self.process.finish().await;
        // The marker proves that tar has succeeded, even if the connection breaks afterward.
        if self.is_complete {
            Ok(())
        } else if self.marker.is_empty() {
            exited
        } else {
            exited.and(Err(truncated))
        }
    }
}

/// A volume that is being filled.
pub struct VolumeUpload(TarProcess);

impl VolumeUpload {
    /// Empties a folder in a pod, and begins to fill it. `command` of the request is not used.
    ///
    /// # Errors
    /// See [`CopyError`].
    pub async fn begin(
        client: &kube::Client,
        request: &ExecRequest,
        folder: &str,
    ) -> Result<Self, CopyError> {
        let script = format!("({FILL}) {ON_FAILURE}");
        let command = ["sh", "-c", &script, "sh", folder];
        Ok(Self(
            TarProcess::start(client, request, &command, true).await?,
        ))
    }

    /// Sends the next bytes of the archive. Returns false when the program has ended: [`finish`](Self::finish) tells why.
    ///
    /// # Errors
    /// The connection is broken, or the pod accepts no data within the request's timeout.
    pub async fn write(&mut self, bytes: &[u8]) -> Result<bool, CopyError> {
        self.0.write(bytes).await
    }

    /// Ends the archive, and waits until all of it is written.
    ///
    /// # Errors
    /// The program failed, for instance since the volume is full.
    pub async fn finish(self) -> Result<(), CopyError> {
        self.0.finish().await
    }
}

#[cfg(all(test, unix))]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::path::Path;
    use std::process::{Command, Stdio};

    use super::*;

    fn run(script: &str, folder: &Path, name: &str, stdin: Stdio) -> std::process::Child {
        Command::new("sh")
            .args(["-c", script, "sh", name])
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
            .map(|it| it.unwrap().file_name().into_string().unwrap())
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
