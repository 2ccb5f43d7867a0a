//! Reads and writes objects in S3-compatible storage. The standard `AWS_*` variables configure the client.
//!
//! The `age` and `tar` crates need blocking readers and writers, so every call here blocks, as file I/O does.

use std::io::{self, Cursor, Read, Write};
use std::sync::LazyLock;

use chain_model::spec::schedule::split_s3_url;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key};
use object_store::path::Path;
use object_store::{
    ClientConfigKey, GetOptions, MultipartUpload, ObjectMeta, ObjectStore as _,
    ObjectStoreExt as _, PutPayloadMut,
};
use tokio::runtime::{Builder, Runtime};

/// S3 accepts 10,000 parts, so this size limits a backup to 625 GiB. Some servers require parts of equal size.
const UPLOAD_PART: usize = 64 << 20;
/// Objects are read in ranges, because a restore can pause for longer than a server keeps a response open.
const DOWNLOAD_RANGE: u64 = 16 << 20;

/// Why S3 cannot be used.
#[derive(Debug, thiserror::Error)]
enum S3Error {
    #[error("invalid URL: expected s3://BUCKET/KEY")]
    Url,
    #[error("invalid S3 endpoint: set AWS_ENDPOINT_URL to a URL such as https://s3.example.com")]
    Endpoint,
    #[error("{0} contains invalid characters")]
    Characters(String),
    #[error("no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")]
    NoCredentials,
    #[error("the bucket or the object does not exist")]
    NotFound,
    /// The message of the client already includes most of its causes.
    #[error("{0}{cause}", cause = root_cause(.0))]
    Request(object_store::Error),
}

/// Returns the innermost cause, such as a TLS error, if the error's message omits it.
fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    let root = causes.last().map(ToString::to_string);
    let omitted = root.filter(|root| !error.to_string().contains(root));
    omitted.map(|root| format!(": {root}")).unwrap_or_default()
}

impl From<S3Error> for io::Error {
    fn from(error: S3Error) -> Self {
        Self::other(error)
    }
}

/// Runs a request on a separate runtime, because the caller may be blocking its own.
fn wait<T: Send>(request: impl Future<Output = object_store::Result<T>> + Send) -> io::Result<T> {
    static RUNTIME: LazyLock<io::Result<Runtime>> = LazyLock::new(|| {
        Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
    });
    let runtime = RUNTIME.as_ref().map_err(io::Error::other)?;
    let joined = std::thread::scope(|scope| scope.spawn(|| runtime.block_on(request)).join());
    match joined.map_err(|_| io::Error::other("the S3 client panicked"))? {
        Ok(value) => Ok(value),
        Err(object_store::Error::NotFound { .. }) => Err(S3Error::NotFound.into()),
        Err(error) => Err(S3Error::Request(error).into()),
    }
}

/// Configures a client from environment variables. Sends no request.
fn configure(
    variables: impl Iterator<Item = (String, String)>,
) -> Result<AmazonS3Builder, S3Error> {
    // The default of 30 seconds is too short to upload one part.
    let mut builder =
        AmazonS3Builder::new().with_config(Key::Client(ClientConfigKey::Timeout), "10m");
    let mut uses_instance_role = false;
    for (name, value) in variables.filter(|(name, _)| name.starts_with("AWS_")) {
        // A Secret that was created from a file often ends with a newline.
        let value = value.trim();
        uses_instance_role |= name == "AWS_EC2_METADATA_DISABLED" && value == "false";
        let (Ok(key), false) = (name.to_ascii_lowercase().parse(), value.is_empty()) else {
            continue;
        };
        // The client panics on values that are invalid in a URL or a header.
        let is_plain = value.bytes().all(|byte| byte.is_ascii_graphic());
        match key {
            Key::Endpoint | Key::S3Endpoint => {
                let is_http = value.starts_with("http://");
                let is_url = url::Url::parse(value).is_ok_and(|url| url.password().is_none());
                if !(is_plain && is_url && (is_http || value.starts_with("https://"))) {
                    return Err(S3Error::Endpoint);
                }
                if is_http {
                    builder = builder.with_allow_http(true);
                }
            }
            Key::AccessKeyId | Key::Token | Key::Region | Key::DefaultRegion if !is_plain => {
                return Err(S3Error::Characters(name));
            }
            _ => {}
        }
        builder = builder.with_config(key, value);
    }
    // Without credentials, the client would ask the instance metadata service. A pod must not use its Kubernetes node's role
    // by accident.
    let has = |key| builder.get_config_value(&key).is_some();
    let has_credentials = (has(Key::AccessKeyId) && has(Key::SecretAccessKey))
        || (has(Key::WebIdentityTokenFile) && has(Key::RoleArn))
        || (has(Key::ContainerCredentialsFullUri) && has(Key::ContainerAuthorizationTokenFile))
        || has(Key::ContainerCredentialsRelativeUri);
    if !has_credentials && !uses_instance_role {
        return Err(S3Error::NoCredentials);
    }
    Ok(builder)
}

/// Returns a client for the bucket of `url`, and the key.
fn connect(url: &str) -> Result<(AmazonS3, Path), S3Error> {
    let (bucket, key) = split_s3_url(url).ok_or(S3Error::Url)?;
    let key = Path::parse(key).map_err(|_| S3Error::Url)?;
    let variables = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    // The HTTP client needs a process-wide provider. An error means that one is already installed.
    let _ = tokio_rustls::rustls::crypto::ring::default_provider().install_default();
    let client = configure(variables)?.with_bucket_name(bucket).build();
    Ok((client.map_err(S3Error::Request)?, key))
}

/// Like [`connect`], but refuses the URL of a bucket or a folder.
fn connect_to_object(url: &str) -> Result<(AmazonS3, Path), S3Error> {
    match split_s3_url(url) {
        Some((_, key)) if !key.is_empty() && !key.ends_with('/') => connect(url),
        _ => Err(S3Error::Url),
    }
}

/// Returns the names of the objects directly in a folder.
pub(super) fn list(url: &str) -> io::Result<Vec<String>> {
    let (client, folder) = connect(url)?;
    let objects = wait(client.list_with_delimiter(Some(&folder)))?.objects;
    let names = objects
        .iter()
        .filter_map(|object| object.location.filename());
    Ok(names.map(str::to_owned).collect())
}

pub(super) fn delete(url: &str) -> io::Result<()> {
    let (client, key) = connect_to_object(url)?;
    wait(client.delete(&key))
}

/// An object that appears only after [`commit`](Self::commit). Dropping the upload deletes its parts.
pub(super) struct Upload {
    parts: Box<dyn MultipartUpload>,
    buffer: PutPayloadMut,
    sent: u64,
    has_failed: bool,
    is_committed: bool,
}

impl Upload {
    /// Fails if the bucket is missing or the credentials cannot write to it.
    pub fn begin(url: &str) -> io::Result<Self> {
        let (client, key) = connect_to_object(url)?;
        Ok(Self {
            parts: wait(client.put_multipart(&key))?,
            buffer: PutPayloadMut::new(),
            sent: 0,
            has_failed: false,
            is_committed: false,
        })
    }

    /// Completes the object and returns its size.
    pub fn commit(mut self) -> io::Result<u64> {
        self.send_part()?;
        wait(self.parts.complete())?;
        self.is_committed = true;
        Ok(self.sent)
    }

    fn send_part(&mut self) -> io::Result<()> {
        if self.has_failed {
            return Err(io::Error::other("an earlier part was not uploaded"));
        }
        let part = std::mem::take(&mut self.buffer).freeze();
        self.sent += part.content_length() as u64;
        wait(self.parts.put_part(part)).inspect_err(|_| self.has_failed = true)
    }
}

impl Write for Upload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.buffer.content_length() == UPLOAD_PART {
            self.send_part()?;
        }
        let fitting = bytes
            .get(..UPLOAD_PART - self.buffer.content_length())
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
            let _ = wait(self.parts.abort());
        }
    }
}

/// Reads an object. A read fails if the object was replaced after it was opened.
pub(super) struct Download {
    client: AmazonS3,
    object: ObjectMeta,
    received: u64,
    buffer: Cursor<Vec<u8>>,
}

impl Download {
    pub fn open(url: &str) -> io::Result<Self> {
        let (client, key) = connect_to_object(url)?;
        let object = wait(client.head(&key))?;
        Ok(Self {
            client,
            object,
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
            let response = self.client.get_opts(&self.object.location, options);
            self.buffer = Cursor::new(wait(async { response.await?.bytes().await })?.into());
            self.received = end;
        }
        self.buffer.read(output)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn configured(variables: &str) -> Result<AmazonS3Builder, S3Error> {
        let pairs = variables.split(',').filter_map(|pair| pair.split_once('='));
        configure(pairs.map(|(name, value)| (format!("AWS_{name}"), value.to_owned())))
    }

    #[test]
    fn incomplete_credentials_do_not_fall_back_to_the_instance_role() {
        for variables in [
            "",
            "ACCESS_KEY_ID=,SECRET_ACCESS_KEY=",
            "ROLE_ARN=a",
            "EC2_METADATA_DISABLED=true",
        ] {
            assert!(
                matches!(configured(variables), Err(S3Error::NoCredentials)),
                "{variables}"
            );
        }
        assert!(configured("ROLE_ARN=a,WEB_IDENTITY_TOKEN_FILE=b").is_ok());
    }

    #[test]
    fn values_are_trimmed_and_checked() {
        let builder = configured("ACCESS_KEY_ID=a\n,SECRET_ACCESS_KEY=b").unwrap();
        assert_eq!(builder.get_config_value(&Key::AccessKeyId).unwrap(), "a");
        assert!(matches!(
            configured("ACCESS_KEY_ID=a\nb"),
            Err(S3Error::Characters(_))
        ));
        assert!(matches!(
            configured("ENDPOINT_URL=host:9000"),
            Err(S3Error::Endpoint)
        ));
    }
}
