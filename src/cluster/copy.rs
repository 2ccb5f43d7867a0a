//! Copies files into a container and out of it, through the program `tar` there, as `kubectl cp` does.
//!
//! What comes out of a container is not trusted: nothing is written outside of the folder that the user names, and links are
//! left out.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use cap_std::ambient_authority;
use cap_std::fs::{Dir, OpenOptions};
use futures::future::try_join;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use super::exec::{ExecError, ExecRequest, exec};
use super::tar::{END, Entry, EntryKind, header, next_entry, padding};
use super::tar_process::{ON_FAILURE, TarProcess};

/// Bytes that are read at once.
pub(super) const CHUNK: usize = 64 * 1024;

/// Why files were not copied.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The command was not run to its end.
    #[error(transparent)]
    Exec(#[from] ExecError),
    /// It ended with an error: there may be no such file, or no `tar` in the image.
    #[error("tar in {at} failed with exit code {code}: {said}")]
    Failed {
        /// `pod/container`.
        at: String,
        /// Its exit code.
        code: i32,
        /// What it wrote to stderr.
        said: String,
    },
    /// The connection ended without an exit status.
    #[error("lost the connection to tar in {at}{}", after_colon(stderr))]
    Disconnected {
        /// `pod/container`.
        at: String,
        /// What tar wrote to stderr until then.
        stderr: String,
    },
    /// No data was transferred for too long.
    #[error(
        "tar in {at} transferred no data for {} s{}\nhint: check that the volume is not full, or increase --timeout",
        after.as_secs(),
        after_colon(stderr)
    )]
    Stalled {
        /// `pod/container`.
        at: String,
        /// The limit.
        after: Duration,
        /// What tar wrote to stderr until then.
        stderr: String,
    },
    /// A local file cannot be read or written, or the archive is damaged.
    #[error("cannot copy {}", path.display())]
    File {
        /// The local path.
        path: PathBuf,
        /// Why.
        #[source]
        source: io::Error,
    },
}

fn after_colon(text: &str) -> String {
    if text.is_empty() {
        String::new()
    } else {
        format!(": {text}")
    }
}

impl CopyError {
    pub(super) fn of_file(path: &Path) -> impl Fn(io::Error) -> Self {
        move |source| Self::File {
            path: path.to_owned(),
            source,
        }
    }
}

/// Copies a file or folder out of a container. `command` of the request is not used. Returns the entries that were left out,
/// since they are links or lead outside.
///
/// # Errors
/// See [`CopyError`].
pub async fn download(
    client: &kube::Client,
    request: &ExecRequest,
    from: &str,
    to: &Path,
) -> Result<Vec<String>, CopyError> {
    let command = ["tar", "cf", "-", from];
    let mut process = TarProcess::start(client, request, &command, false).await?;
    let (mut pipe, mut archive) = tokio::io::duplex(CHUNK);
    let receiving = async move {
        let mut buffer = vec![0; CHUNK];
        loop {
            let length = process.read(&mut buffer).await?;
            let Some(bytes) = buffer.get(..length).filter(|bytes| !bytes.is_empty()) else {
                return process.finish().await;
            };
            pipe.write_all(bytes)
                .await
                .map_err(CopyError::of_file(to))?;
        }
    };
    let unpacking = async {
        let skipped = unpack(&mut archive, from, to).await;
        let skipped = skipped.map_err(CopyError::of_file(to))?;
        // More empty blocks may follow the end, and the program ends when they are read.
        let rest = tokio::io::copy(&mut archive, &mut tokio::io::sink()).await;
        rest.map_err(CopyError::of_file(to))?;
        Ok(skipped)
    };
    let ((), skipped) = try_join(receiving, unpacking).await?;
    Ok(skipped)
}

/// Copies a local file or folder to the path `to` in a container. `command` of the request is not used.
///
/// # Errors
/// See [`CopyError`].
pub async fn upload(
    client: &kube::Client,
    request: &ExecRequest,
    from: &Path,
    to: &str,
) -> Result<(), CopyError> {
    let (folder, name) = to.rsplit_once('/').unwrap_or((".", to));
    let folder = if folder.is_empty() { "/" } else { folder };
    let script = format!("tar xmf - -C \"$1\" {ON_FAILURE}");
    let command = if has_shell(client, request).await {
        ["sh", "-c", &script, "sh", folder]
    } else {
        ["tar", "xmf", "-", "-C", folder]
    };
    let mut process = TarProcess::start(client, request, &command, true).await?;
    let (mut archive, mut pipe) = tokio::io::duplex(CHUNK);
    let packing = async move {
        pack(from, name, &mut archive).await?;
        archive.write_all(&END).await
    };
    let sending = async move {
        let mut buffer = vec![0; CHUNK];
        loop {
            let length = pipe
                .read(&mut buffer)
                .await
                .map_err(CopyError::of_file(from))?;
            let bytes = buffer.get(..length).unwrap_or_default();
            if bytes.is_empty() || !process.write(bytes).await? {
                return process.finish().await;
            }
        }
    };
    tokio::pin!(sending);
    tokio::select! {
        biased;
        packed = packing => packed.map_err(CopyError::of_file(from))?,
        sent = &mut sending => return sent,
    }
    sending.await
}

async fn has_shell(client: &kube::Client, request: &ExecRequest) -> bool {
    let request = ExecRequest {
        command: ["sh", "-c", ":"].map(ToOwned::to_owned).to_vec(),
        ..request.clone()
    };
    exec(client, &request)
        .await
        .is_ok_and(|output| output.code == 0)
}

/// Writes what an archive has below the path `from` to `to`.
async fn unpack(
    archive: &mut (impl AsyncRead + Unpin),
    from: &str,
    to: &Path,
) -> io::Result<Vec<String>> {
    let prefix = plain(from);
    let base = prefix.rsplit('/').next().unwrap_or_default().to_owned();
    let mut skipped = Vec::new();
    let mut target: Option<(Dir, String)> = None;
    while let Some(entry) = next_entry(archive).await? {
        let path = plain(&entry.path);
        let below = path.strip_prefix(prefix.as_str()).map(ToOwned::to_owned);
        let below = below.filter(|it| it.is_empty() || it.starts_with('/') || prefix.is_empty());
        let (Some(below), false) = (below, entry.kind == EntryKind::Other) else {
            skipped.push(entry.path.clone());
            skip(archive, entry.size + padding(entry.size)).await?;
            continue;
        };
        if target.is_none() {
            // The first entry is what was asked for: a folder merges with one that is there, and a file goes into it.
            let file = (entry.kind == EntryKind::File).then_some(&base);
            target = Some(open(to, file)?);
        }
        let Some((folder, name)) = &target else {
            break;
        };
        let below = below.trim_start_matches('/');
        let path = match (name.as_str(), below) {
            ("", "") => ".".to_owned(),
            ("", below) => below.to_owned(),
            (name, "") => name.to_owned(),
            (name, below) => format!("{name}/{below}"),
        };
        if entry.kind == EntryKind::Folder {
            if path != "." {
                folder.create_dir_all(&path)?;
            }
            continue;
        }
        if let Some((parent, _)) = path.rsplit_once('/') {
            folder.create_dir_all(parent)?;
        }
        let mut file = create(folder, &path)?;
        write_content(archive, entry.size, &mut file).await?;
        skip(archive, padding(entry.size)).await?;
        set_mode(&file, entry.mode)?;
    }
    Ok(skipped)
}

/// The folder below which everything is written, and the name in it; "" for the folder itself. `file` is the name of a single
/// file that is copied.
fn open(to: &Path, file: Option<&String>) -> io::Result<(Dir, String)> {
    let at = |path: &Path| Dir::open_ambient_dir(path, ambient_authority());
    if to.is_dir() {
        return Ok((at(to)?, file.cloned().unwrap_or_default()));
    }
    if file.is_none() {
        std::fs::create_dir_all(to)?;
        return Ok((at(to)?, String::new()));
    }
    let parent = to.parent().filter(|it| !it.as_os_str().is_empty());
    let parent = parent.unwrap_or(Path::new("."));
    std::fs::create_dir_all(parent)?;
    let name = to.file_name().map(|it| it.to_string_lossy().into_owned());
    Ok((at(parent)?, name.unwrap_or_default()))
}

/// A path without what leads nowhere: tar takes the first slash off by itself, and `./` stands before what was named so.
fn plain(path: &str) -> String {
    let parts = path
        .split('/')
        .filter(|part| !part.is_empty() && *part != ".");
    parts.collect::<Vec<_>>().join("/")
}

async fn write_content(
    archive: &mut (impl AsyncRead + Unpin),
    mut size: u64,
    file: &mut cap_std::fs::File,
) -> io::Result<()> {
    let mut buffer = vec![0; CHUNK];
    while size > 0 {
        let most = usize::try_from(size).unwrap_or(CHUNK).min(CHUNK);
        let room = buffer.get_mut(..most).unwrap_or_default();
        let length = archive.read(room).await?;
        let Some(bytes) = buffer.get(..length).filter(|it| !it.is_empty()) else {
            return Err(io::ErrorKind::UnexpectedEof.into());
        };
        file.write_all(bytes)?;
        size -= length as u64;
    }
    Ok(())
}

async fn skip(archive: &mut (impl AsyncRead + Unpin), size: u64) -> io::Result<()> {
    let mut rest = archive.take(size);
    tokio::io::copy(&mut rest, &mut tokio::io::sink()).await?;
    Ok(())
}

/// Creates a file that only the user can read until it has its own mode: it may be a key.
fn create(folder: &Dir, path: &str) -> io::Result<cap_std::fs::File> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true);
    #[cfg(unix)]
    cap_std::fs::OpenOptionsExt::mode(&mut options, 0o600);
    folder.open_with(path, &options)
}

#[cfg(unix)]
fn set_mode(file: &cap_std::fs::File, mode: u32) -> io::Result<()> {
    use cap_std::fs::PermissionsExt as _;
    // Nobody gets the rights of another by a file out of a container.
    file.set_permissions(cap_std::fs::Permissions::from_mode(mode & 0o777))
}

#[cfg(not(unix))]
fn set_mode(_: &cap_std::fs::File, _: u32) -> io::Result<()> {
    Ok(())
}

/// Writes a file or folder into an archive, under `name`. Links are followed, as `cp` follows one that is named.
async fn pack(from: &Path, name: &str, archive: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
    let mut open = vec![(from.to_owned(), name.to_owned())];
    while let Some((path, name)) = open.pop() {
        let about = std::fs::metadata(&path)?;
        let mut entry = Entry {
            path: name.clone(),
            kind: EntryKind::Folder,
            size: 0,
            mode: mode_of(&about),
        };
        if about.is_dir() {
            archive.write_all(&header(&entry)).await?;
            for below in std::fs::read_dir(&path)? {
                let below = below?;
                // A link in a folder may lead back to it.
                if !below.file_type()?.is_symlink() {
                    let name = format!("{name}/{}", below.file_name().to_string_lossy());
                    open.push((below.path(), name));
                }
            }
            continue;
        }
        entry.kind = EntryKind::File;
        entry.size = about.len();
        archive.write_all(&header(&entry)).await?;
        // A file that grows meanwhile is cut where it ended; one that shrinks is an error.
        let mut file =
            tokio::io::BufReader::new(FileReader(std::fs::File::open(&path)?)).take(entry.size);
        if tokio::io::copy(&mut file, archive).await? < entry.size {
            return Err(io::Error::other(format!(
                "{} was truncated during the copy",
                path.display()
            )));
        }
        let missing = usize::try_from(padding(entry.size)).unwrap_or_default();
        archive.write_all(&vec![0; missing]).await?;
    }
    Ok(())
}

/// A local file as a stream.
struct FileReader(std::fs::File);

impl AsyncRead for FileReader {
    fn poll_read(
        mut self: std::pin::Pin<&mut Self>,
        _: &mut std::task::Context<'_>,
        buffer: &mut tokio::io::ReadBuf<'_>,
    ) -> std::task::Poll<io::Result<()>> {
        // Local files answer at once.
        let read = io::Read::read(&mut self.0, buffer.initialize_unfilled());
        std::task::Poll::Ready(read.map(|length| buffer.advance(length)))
    }
}

#[cfg(unix)]
fn mode_of(about: &std::fs::Metadata) -> u32 {
    std::os::unix::fs::PermissionsExt::mode(&about.permissions())
}

#[cfg(not(unix))]
fn mode_of(about: &std::fs::Metadata) -> u32 {
    if about.is_dir() { 0o755 } else { 0o644 }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The files below a folder, with their contents.
    fn files(folder: &Path) -> Vec<(String, String)> {
        let mut open = vec![folder.to_owned()];
        let mut all = Vec::new();
        while let Some(next) = open.pop() {
            for entry in std::fs::read_dir(&next).unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() {
                    open.push(path);
                } else {
                    let name = path.strip_prefix(folder).unwrap().display().to_string();
                    all.push((name, std::fs::read_to_string(&path).unwrap()));
                }
            }
        }
        all.sort();
        all
    }

    #[tokio::test]
    async fn a_folder_goes_out_and_comes_back() {
        let folder = tempfile::tempdir().unwrap();
        let source = folder.path().join("source");
        std::fs::create_dir_all(source.join("deep/er")).unwrap();
        std::fs::write(source.join("a"), "1").unwrap();
        std::fs::write(source.join("deep/er/b"), "2".repeat(100_000)).unwrap();
        let mut archive = Vec::new();
        pack(&source, "data", &mut archive).await.unwrap();
        let to = folder.path().join("copy");
        let skipped = unpack(&mut archive.as_slice(), "/data", &to).await.unwrap();
        assert!(skipped.is_empty(), "{skipped:?}");
        assert_eq!(files(&to), files(&source));
        // One file takes the name that is given, or goes into a folder that is there.
        let mut archive = Vec::new();
        pack(&source.join("a"), "data/a", &mut archive)
            .await
            .unwrap();
        let named = folder.path().join("new/name");
        for to in [&named, &to] {
            unpack(&mut archive.as_slice(), "data/a", to).await.unwrap();
        }
        assert_eq!(std::fs::read_to_string(&named).unwrap(), "1");
        assert_eq!(std::fs::read_to_string(to.join("a")).unwrap(), "1");
    }

    #[cfg(unix)]
    #[test]
    fn nobody_else_reads_a_file_that_is_being_copied() {
        let folder = tempfile::tempdir().unwrap();
        let dir = Dir::open_ambient_dir(folder.path(), ambient_authority()).unwrap();
        let file = create(&dir, "key").unwrap();
        let mode = cap_std::fs::PermissionsExt::mode(&file.metadata().unwrap().permissions());
        assert_eq!(mode & 0o777, 0o600);
    }

    #[tokio::test]
    async fn nothing_is_written_outside_of_the_folder() {
        let folder = tempfile::tempdir().unwrap();
        let to = folder.path().join("to");
        std::fs::create_dir(&to).unwrap();
        let entry = |path: &str, kind| Entry {
            path: path.to_owned(),
            kind,
            size: 0,
            mode: 0o644,
        };
        let mut archive = header(&entry("data", EntryKind::Folder));
        archive.extend(header(&entry("other/x", EntryKind::File)));
        archive.extend(END);
        let skipped = unpack(&mut archive.as_slice(), "data", &to).await.unwrap();
        assert_eq!(skipped, ["other/x"]);
        let mut archive = header(&entry("data", EntryKind::Folder));
        archive.extend(header(&entry("data/../../x", EntryKind::File)));
        archive.extend(END);
        let refused = unpack(&mut archive.as_slice(), "data", &to).await;
        assert!(refused.is_err());
        assert!(!folder.path().join("x").exists());
    }
}
