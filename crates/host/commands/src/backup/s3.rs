//! Reads and writes objects in S3-compatible storage.
//!
//! The `age` and `tar` crates need blocking readers and writers, so every call here blocks, as file I/O does.

mod location;
#[cfg(test)]
mod tests;

use std::error::Error as StdError;
use std::io::{self, Cursor, Read, Write};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use chain_diagnostic::Diagnose;
use chain_process::log_target::STEP;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key, Checksum};
use object_store::client::HttpError;
use object_store::multipart::{MultipartStore as _, PartId};
use object_store::path::Path;
use object_store::{
    GetOptions, ObjectMeta, ObjectStore as _, ObjectStoreExt as _, PutPayload, PutPayloadMut,
};
use tokio::runtime::{Builder, Runtime};

pub(super) use self::location::Location;
use chain_engine::Interrupt;

/// S3's limit on the parts of one object.
const MAX_PARTS: usize = 10_000;
/// The part size is chosen so that a backup of the expected size has this many parts. This leaves a margin below S3's limit on parts.
const PLANNED_PARTS: u64 = 9_000;
const MIN_PART: u64 = 64 << 20;
/// S3's limit on the size of one part.
const MAX_PART: u64 = 5 << 30;
/// The number of bytes to download per request. Objects are downloaded in ranges, because a restore can pause for longer than a
/// server keeps one response open.
const DOWNLOAD_RANGE: u64 = 16 << 20;
/// How long a transfer repeats a request after its first failure.
const RETRY_FOR: Duration = Duration::from_mins(5);
/// The timeout for deleting the uploaded parts after an upload has failed.
const ABORT_TIMEOUT: Duration = Duration::from_secs(5);

/// Why S3 cannot be used.
#[derive(Debug, thiserror::Error, Diagnose)]
pub(super) enum S3Error {
    #[error("invalid URL: expected s3://BUCKET/KEY")]
    Url,
    #[error("invalid S3 endpoint: set AWS_ENDPOINT_URL to a URL such as https://s3.example.com")]
    Endpoint,
    #[error("{0} contains invalid characters")]
    Characters(String),
    #[error("no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")]
    #[hint(
        "AWS_PROFILE and ~/.aws are not read; to use a \
        profile, run: eval \"$(aws configure export-credentials --format env)\""
    )]
    NoCredentials,
    #[error("the bucket or the object does not exist")]
    NotFound,
    #[error("cannot read AWS_CA_BUNDLE {0}: {1}")]
    CaBundle(String, io::Error),
    #[error("the backup may need {gib} GiB, but the limit for S3 is {} GiB; no node was stopped", (PLANNED_PARTS * MAX_PART) >> 30)]
    #[hint("write the backup to a file")]
    TooLarge { gib: u64 },
    #[error(
        "the backup is larger than expected, and exceeds the {MAX_PARTS} parts that S3 accepts"
    )]
    #[hint(
        "check that no volume \
        holds more data than the size of its PVC"
    )]
    TooManyParts,
    #[error("interrupted")]
    Interrupted,
    #[error("cannot run the S3 client: {0}")]
    Runtime(io::Error),
    /// A request failed. The S3 client's error message already includes most of the underlying causes.
    #[error("{}{}", .0, root_cause(.0))]
    Request(object_store::Error),
}

fn causes<'a>(
    error: &'a (dyn StdError + 'static),
) -> impl Iterator<Item = &'a (dyn StdError + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}

/// Returns the innermost cause, such as a TLS error, if the error's message omits it.
fn root_cause(error: &(dyn StdError + 'static)) -> String {
    let root = causes(error).last().map(ToString::to_string);
    let omitted = root.filter(|root| !error.to_string().contains(root));
    omitted.map(|root| format!(": {root}")).unwrap_or_default()
}

impl From<S3Error> for io::Error {
    fn from(error: S3Error) -> Self {
        // Avoid the kind `Other`, which the archive reader would report as an invalid archive.
        Self::new(io::ErrorKind::ConnectionAborted, error)
    }
}

/// Runs a request until it ends or is interrupted. Uses a separate async runtime, because the caller may be blocking the current
/// runtime.
fn wait<T: Send>(
    interrupt: &Interrupt,
    request: impl Future<Output = object_store::Result<T>> + Send,
) -> Result<T, S3Error> {
    static RUNTIME: LazyLock<io::Result<Runtime>> = LazyLock::new(|| {
        Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
    });
    let runtime = RUNTIME
        .as_ref()
        .map_err(|error| S3Error::Runtime(io::Error::other(error)))?;
    let request = async move { Ok::<_, anyhow::Error>(request.await) };
    let run = move || runtime.block_on(interrupt.during(request)).ok();
    match std::thread::scope(|scope| scope.spawn(run).join()) {
        Ok(Some(Ok(value))) => Ok(value),
        Ok(Some(Err(object_store::Error::NotFound { .. }))) => Err(S3Error::NotFound),
        Ok(Some(Err(error))) => Err(S3Error::Request(error)),
        Ok(None) => Err(S3Error::Interrupted),
        Err(_) => Err(S3Error::Runtime(io::Error::other("its thread panicked"))),
    }
}

/// Like [`wait`], but retries a failed request for up to [`RETRY_FOR`]. Does not retry if access is denied, or if the object is missing or
/// was replaced.
///
/// The S3 client's own retries are not enough, even with a longer limit. They reuse a signature that expires. They also do not cover some
/// network errors, or S3's `400 RequestTimeout`.
fn retry<T: Send, F>(interrupt: &Interrupt, request: impl Fn() -> F) -> Result<T, S3Error>
where
    F: Future<Output = object_store::Result<T>> + Send,
{
    let (mut first_failure, mut pause) = (None, Duration::from_millis(100));
    loop {
        let error = match wait(interrupt, request()) {
            Err(error @ S3Error::Request(object_store::Error::Generic { .. })) => error,
            result => return result,
        };
        if first_failure.get_or_insert_with(Instant::now).elapsed() >= RETRY_FOR {
            return Err(error);
        }
        // The error is not logged, because the body of a response can repeat the session token.
        tracing::info!(target: STEP, "an S3 request failed; retrying in {pause:?}");
        wait(interrupt, async move {
            tokio::time::sleep(pause).await;
            Ok(())
        })?;
        pause = (pause * 2).min(Duration::from_secs(10));
    }
}

/// Returns the names of the objects directly in a folder.
pub(super) fn list(url: &str) -> io::Result<Vec<String>> {
    let Location { settings, key } = Location::from_env(url)?;
    let client = settings.build().map_err(S3Error::Request)?;
    let objects = wait(
        &Interrupt::default(),
        client.list_with_delimiter(Some(&key)),
    )?
    .objects;
    let names = objects
        .iter()
        .filter_map(|object| object.location.filename());
    Ok(names.map(str::to_owned).collect())
}

pub(super) fn delete(Location { settings, key }: Location) -> io::Result<()> {
    let client = settings.build().map_err(S3Error::Request)?;
    Ok(wait(&Interrupt::default(), client.delete(&key))?)
}

/// Returns the size of every part but the last. Some servers require parts of equal size.
fn part_size(expected_bytes: u64) -> Result<usize, S3Error> {
    let size = expected_bytes
        .div_ceil(PLANNED_PARTS)
        .next_multiple_of(1 << 20);
    match usize::try_from(size.max(MIN_PART)) {
        Ok(bytes) if size <= MAX_PART => Ok(bytes),
        _ => Err(S3Error::TooLarge {
            gib: expected_bytes.div_ceil(1 << 30),
        }),
    }
}

/// An upload to S3. The object becomes visible only after [`commit`](Self::commit). The upload buffers one part in memory. Dropping an
/// uncommitted upload deletes the parts that were sent.
pub(super) struct Upload {
    client: AmazonS3,
    key: Path,
    id: String,
    interrupt: Interrupt,
    part_size: usize,
    parts: Vec<PartId>,
    buffer: PutPayloadMut,
    sent: u64,
    has_failed: bool,
    is_committed: bool,
}

impl Upload {
    /// Fails if S3 cannot hold `expected_bytes`, the bucket is missing, or the credentials cannot write to it.
    pub fn begin(
        Location { settings, key }: Location,
        expected_bytes: u64,
        interrupt: &Interrupt,
    ) -> Result<Self, S3Error> {
        let part_size = part_size(expected_bytes)?;
        let start = |settings: &AmazonS3Builder| -> Result<Self, S3Error> {
            let client = settings.clone().build().map_err(S3Error::Request)?;
            let id = wait(interrupt, client.create_multipart(&key))?;
            Ok(Self {
                client,
                key: key.clone(),
                id,
                interrupt: interrupt.clone(),
                part_size,
                parts: Vec::new(),
                buffer: PutPayloadMut::new(),
                sent: 0,
                has_failed: false,
                is_committed: false,
            })
        };
        if settings.get_config_value(&Key::Checksum).is_some() {
            return start(&settings);
        }
        // Try with checksums first. Object Lock requires them, but some servers reject them.
        let with_checksums = settings.clone().with_checksum_algorithm(Checksum::SHA256);
        match start(&with_checksums).and_then(Self::probe) {
            Ok(()) => start(&with_checksums),
            Err(S3Error::Request(error))
                if !causes(&error).any(<dyn StdError>::is::<HttpError>) =>
            {
                start(&settings)?.probe()?;
                tracing::info!(target: STEP, "the S3 server rejects checksums; uploading without them");
                start(&settings)
            }
            Err(error) => Err(error),
        }
    }

    /// Checks that the server accepts a part, and discards the upload.
    fn probe(self) -> Result<(), S3Error> {
        let part = PutPayload::from_static(b"probe");
        wait(
            &self.interrupt,
            self.client.put_part(&self.key, &self.id, 0, part),
        )?;
        Ok(())
    }

    /// Completes the object and returns its size.
    pub fn commit(mut self) -> io::Result<u64> {
        self.send_part()?;
        retry(&self.interrupt, || {
            self.client
                .complete_multipart(&self.key, &self.id, self.parts.clone())
        })?;
        self.is_committed = true;
        Ok(self.sent)
    }

    fn send_part(&mut self) -> io::Result<()> {
        if self.has_failed {
            return Err(io::Error::other("an earlier part was not uploaded"));
        }
        let index = self.parts.len();
        if index == MAX_PARTS {
            return Err(S3Error::TooManyParts.into());
        }
        let part = std::mem::take(&mut self.buffer).freeze();
        self.sent += part.content_length() as u64;
        let uploaded = retry(&self.interrupt, || {
            self.client
                .put_part(&self.key, &self.id, index, part.clone())
        });
        self.has_failed = uploaded.is_err();
        self.parts.push(uploaded?);
        Ok(())
    }
}

impl Write for Upload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.buffer.content_length() == self.part_size {
            self.send_part()?;
        }
        let fitting = bytes
            .get(..self.part_size - self.buffer.content_length())
            .unwrap_or(bytes);
        self.buffer.extend_from_slice(fitting);
        Ok(fitting.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if !self.is_committed {
            let abort = self.client.abort_multipart(&self.key, &self.id);
            let _ = wait(&Interrupt::default(), async {
                Ok(tokio::time::timeout(ABORT_TIMEOUT, abort).await)
            });
        }
    }
}

/// Reads an object. A read fails if the object was replaced after it was opened.
pub(super) struct Download {
    client: AmazonS3,
    object: ObjectMeta,
    interrupt: Interrupt,
    received: u64,
    buffer: Cursor<Vec<u8>>,
}

impl Download {
    pub fn open(Location { settings, key }: Location, interrupt: &Interrupt) -> io::Result<Self> {
        let client = settings.build().map_err(S3Error::Request)?;
        let object = wait(interrupt, client.head(&key))?;
        Ok(Self {
            client,
            object,
            interrupt: interrupt.clone(),
            received: 0,
            buffer: Cursor::default(),
        })
    }
}

impl Read for Download {
    fn read(&mut self, output: &mut [u8]) -> io::Result<usize> {
        let is_drained = self.buffer.position() == self.buffer.get_ref().len() as u64;
        if is_drained && self.received < self.object.size {
            let end = self.object.size.min(self.received + DOWNLOAD_RANGE);
            let options = GetOptions {
                range: Some((self.received..end).into()),
                if_match: self.object.e_tag.clone(),
                ..GetOptions::default()
            };
            let bytes = retry(&self.interrupt, || {
                let response = self.client.get_opts(&self.object.location, options.clone());
                async move { response.await?.bytes().await }
            })?;
            self.buffer = Cursor::new(bytes.into());
            self.received = end;
        }
        self.buffer.read(output)
    }
}
