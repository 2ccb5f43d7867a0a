//! Content that does not fit into one `ConfigMap` or Secret: large files and packed folders.
//!
//! It is compressed and split into immutable objects, which all pods of a namespace share. [`super::unpack`] reassembles it.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io::{Read as _, Write as _};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chain_model::object::{Object, set};
use chain_model::state::store::digest_of;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::json;

use super::leak::Scanner;
use super::names::short_hash;
use super::problem::Problem;
use super::sources::AddressKey;

/// The number of bytes per object. Encoded as base64, they still fit into 1 MiB.
const PART_SIZE: usize = 750_000;
/// The maximum number of decompressed bytes to scan for secrets. It is larger than the tar archive of the largest allowed folder.
const MAX_SCANNED_BYTES: u64 = 512 << 20;
/// The data key under which an archive's first `ConfigMap` or Secret stores the checksum, in the format of `sha256sum -c`.
const CHECKSUM_KEY: &str = "sha256";

/// What an archive contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ArchiveKind {
    /// A public file.
    File,
    /// A secret file. Its compressed data is stored in Secrets instead of `ConfigMaps`.
    SecretFile,
    /// A folder, packed as a tar archive.
    Folder,
}

/// A large file or a folder, compressed and split across several `ConfigMaps` or Secrets.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Archive<'a> {
    /// A short hash of the kind and the content.
    pub id: String,
    /// The kind of content in the archive.
    pub kind: ArchiveKind,
    /// The names of the objects that hold the archive's parts.
    pub objects: Vec<String>,
    digest: String,
    compressed: Cow<'a, [u8]>,
}

impl<'a> Archive<'a> {
    fn new(chain: &str, kind: ArchiveKind, bytes: &'a [u8]) -> Self {
        let (compressed, tag) = match kind {
            ArchiveKind::File => (Cow::Owned(gzip(bytes)), "file"),
            ArchiveKind::SecretFile => (Cow::Owned(gzip(bytes)), "secret"),
            ArchiveKind::Folder => (Cow::Borrowed(bytes), "folder"),
        };
        let digest = digest_of(&compressed);
        let id = short_hash(&[tag, &digest], 12);
        let numbers = 0..compressed.len().div_ceil(PART_SIZE);
        Self {
            objects: numbers
                .map(|number| format!("{chain}-part-{id}-{number}"))
                .collect(),
            id,
            kind,
            digest,
            compressed,
        }
    }

    /// Returns whether the archive's parts are Secrets.
    pub fn is_secret(&self) -> bool {
        self.kind == ArchiveKind::SecretFile
    }

    fn parts(&self, cluster: &str, namespace: &str) -> Vec<Object> {
        let (kind, field) = if self.is_secret() {
            ("Secret", "data")
        } else {
            ("ConfigMap", "binaryData")
        };
        let parts = self.compressed.chunks(PART_SIZE).zip(&self.objects);
        let objects = parts.enumerate().map(|(number, (bytes, name))| {
            let mut value = json!({
                "apiVersion": "v1",
                "kind": kind,
                "metadata": {"name": name, "namespace": namespace},
                "immutable": true,
            });
            if self.is_secret() {
                set(&mut value, &[], "type", json!("Opaque"));
            }
            let key = format!("part-{number:03}");
            set(&mut value, &[field], &key, STANDARD.encode(bytes).into());
            if number == 0 {
                let line = STANDARD.encode(format!("{}  -\n", self.digest));
                set(&mut value, &[field], CHECKSUM_KEY, line.into());
            }
            let cluster = cluster.to_owned();
            Object { cluster, value }
        });
        objects.collect()
    }
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    // Writing to a `Vec` cannot fail.
    let _ = encoder.write_all(bytes);
    encoder.finish().unwrap_or_default()
}

/// The archives of all pods. Equal content is compressed once.
#[derive(Default)]
pub struct Archives<'a> {
    by_address: BTreeMap<AddressKey<'a>, Arc<Archive<'a>>>,
    by_content: BTreeMap<(ArchiveKind, String), Arc<Archive<'a>>>,
    /// Maps each archive ID to the (cluster, namespace) pairs that need a copy of the archive.
    places: HashMap<String, BTreeSet<(&'a str, &'a str)>>,
}

impl<'a> Archives<'a> {
    /// Compresses `bytes` into an archive, or reuses an existing archive with the same content. Records that the archive is needed in
    /// `place`, a (cluster, namespace) pair. Returns the archive, and the number of bytes that this call adds to the chain's objects.
    pub fn put(
        &mut self,
        chain: &str,
        place: (&'a str, &'a str),
        address: AddressKey<'a>,
        kind: ArchiveKind,
        bytes: &'a [u8],
    ) -> (Arc<Archive<'a>>, usize) {
        let archive = self.by_address.entry(address).or_insert_with(|| {
            let entry = self.by_content.entry((kind, digest_of(bytes)));
            Arc::clone(entry.or_insert_with(|| Arc::new(Archive::new(chain, kind, bytes))))
        });
        let places = self.places.entry(archive.id.clone()).or_default();
        let copied = usize::from(places.insert(place)) * archive.compressed.len();
        (Arc::clone(archive), copied)
    }

    /// Returns the `ConfigMaps` and Secrets of all archives.
    pub fn objects(&self) -> Vec<Object> {
        let mut objects = Vec::new();
        for archive in self.by_content.values() {
            for (cluster, namespace) in self.places.get(&archive.id).into_iter().flatten() {
                objects.extend(archive.parts(cluster, namespace));
            }
        }
        objects
    }

    /// Decompresses the archives that are stored in `ConfigMaps`, and searches them for leaked secrets. The normal scan of objects
    /// cannot see into compressed data.
    pub fn leaks(&self, secrets: &Scanner<'_>) -> Vec<Problem> {
        let mut seen = BTreeSet::new();
        let leaks = self
            .by_address
            .iter()
            .filter_map(|((_, role, _, name), archive)| {
                if secrets.is_empty() || archive.is_secret() || !seen.insert(&archive.id) {
                    return None;
                }
                let mut bytes = Vec::new();
                let mut decoder = GzDecoder::new(&*archive.compressed).take(MAX_SCANNED_BYTES);
                // Ignore errors, because the init container reports a damaged archive.
                let _ = decoder.read_to_end(&mut bytes);
                let leak = secrets.in_bytes(&bytes)?;
                Some(Problem::Leak {
                    object: format!("configmap/{}", archive.objects.first()?),
                    path: match archive.kind {
                        ArchiveKind::Folder => format!("folder {name}"),
                        _ => format!("file {name} of role {role}"),
                    },
                    secret: leak.secret,
                    encoding: leak.encoding.to_owned(),
                })
            });
        leaks.collect()
    }
}
