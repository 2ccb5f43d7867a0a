//! The `ConfigMaps` and Secrets that hold the content of bound files.
//!
//! If a change to a file must restart the pod, the file goes into an immutable object that is named after a hash of its content. Other
//! files go into a mutable object with a fixed name. The files of a workload's own subject go into that workload's objects. The files
//! of other subjects (the chain, an organization, a peer) are stored once per cluster and namespace, and shared. An object is split
//! before it exceeds etcd's size limit. Content is hashed only once.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};

use super::archive::{Archive, ArchiveKind, Archives};
use super::leak::Scanner;
use super::names::{data_key, hashed_key, hex_prefix, short_hash};
use super::problem::{Problem, in_parallel};
use super::sources::AddressKey;
use crate::budget::Budget;
use chain_model::object::Object;

/// The stored size in bytes at which an object is split.
const SPLIT_SIZE: usize = 900_000;
/// The maximum object size that the API server accepts.
const MAX_OBJECT_SIZE: usize = 1_048_576;

/// Identifies a set of files that can be stored in the same `ConfigMap` or Secret. The sort order of these groups determines how a
/// pod's volumes are numbered.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Group<'a> {
    /// The cluster's name in the spec.
    pub cluster: &'a str,
    /// The namespace of the object.
    pub namespace: &'a str,
    /// The workload that owns the files, or `None` for shared files.
    pub workload: Option<&'a str>,
    /// The subject, role and instance that produced the shared files. Empty for a workload's own files.
    pub maker: (&'a str, &'a str, &'a str),
    /// Whether the object is a Secret rather than a `ConfigMap`.
    pub secret: bool,
    /// Whether the object has a fixed name and is updated in place.
    pub mutable: bool,
}

/// A handle to an added file: the index of its group, and its key within the group.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot {
    group: usize,
    /// The key in the object's data.
    pub key: String,
}

/// The `ConfigMap` or Secret in which a file is stored.
#[derive(Debug, Clone, Copy)]
pub struct SlotLocation<'s, 'a> {
    /// The file's group.
    pub group: &'s Group<'a>,
    /// The index of the object within its group. This is 0 unless the group was split.
    pub chunk: usize,
    /// The object's name.
    pub object: &'s str,
}

struct StoredFile<'a> {
    of: AddressKey<'a>,
    bytes: Cow<'a, [u8]>,
    chunk: usize,
}

struct GroupFiles<'a> {
    group: Group<'a>,
    keys: BTreeMap<String, StoredFile<'a>>,
    names: Vec<String>,
}

/// Collects the files of all pods, and builds the `ConfigMaps` and Secrets that hold them.
pub struct FileObjects<'a> {
    chain: &'a str,
    groups: Vec<GroupFiles<'a>>,
    index: HashMap<Group<'a>, usize>,
    archives: Archives<'a>,
    /// Caches whether a file fits into one `ConfigMap` or Secret. Only files close to the size limit are cached.
    fitting: HashMap<AddressKey<'a>, bool>,
    /// The total size of the files in `groups`.
    bytes: usize,
}

impl<'a> FileObjects<'a> {
    /// Creates an empty collection for a chain.
    pub fn new(chain: &'a str) -> Self {
        Self {
            chain,
            groups: Vec::new(),
            index: HashMap::new(),
            archives: Archives::default(),
            fitting: HashMap::new(),
            bytes: 0,
        }
    }

    /// Adds a file to a group. The file is stored only once, even if several bindings use it.
    pub fn put(&mut self, group: Group<'a>, of: AddressKey<'a>, bytes: Cow<'a, [u8]>) -> Slot {
        let at = if let Some(at) = self.index.get(&group) {
            *at
        } else {
            self.groups.push(GroupFiles {
                group: group.clone(),
                keys: BTreeMap::new(),
                names: Vec::new(),
            });
            self.index.insert(group, self.groups.len() - 1);
            self.groups.len() - 1
        };
        let (_, role, instance, name) = of;
        let mut key = key_of(of);
        if let Some(files) = self.groups.get_mut(at) {
            // If a different file already has this data key, append a hash to the key to make it unique.
            if files.keys.get(&key).is_some_and(|there| there.of != of) {
                key = hashed_key(role, instance, name);
            }
            files.keys.entry(key.clone()).or_insert_with(|| {
                self.bytes += bytes.len();
                StoredFile {
                    of,
                    bytes,
                    chunk: 0,
                }
            });
        }
        Slot { group: at, key }
    }

    /// Names and builds all objects. Call this before [`Self::location`].
    pub fn finish(&mut self, problems: &mut Vec<Problem>) -> Vec<Object> {
        let chain = self.chain;
        let made = in_parallel(&mut self.groups, 32, problems, |files, problems| {
            finish_group(chain, files, problems)
        });
        made.into_iter()
            .flatten()
            .chain(self.archives.objects())
            .collect()
    }

    /// Finds `secrets` in compressed content.
    pub fn leaks(&self, secrets: &Scanner<'_>) -> Vec<Problem> {
        self.archives.leaks(secrets)
    }

    /// Returns the `ConfigMap` or Secret that stores the file identified by `slot`. Returns `None` until [`Self::finish`] has run.
    pub fn location(&self, slot: &Slot) -> Option<SlotLocation<'_, 'a>> {
        let files = self.groups.get(slot.group)?;
        let chunk = files.keys.get(&slot.key)?.chunk;
        Some(SlotLocation {
            group: &files.group,
            chunk,
            object: files.names.get(chunk)?,
        })
    }
}

/// A thread-safe wrapper around [`FileObjects`], for planning pods in parallel. The result does not depend on the order of the threads.
/// Data keys can collide only among the files of one workload, and a single thread adds all of those files.
pub struct SharedFiles<'a> {
    objects: Mutex<FileObjects<'a>>,
    /// The memory budget. Each planned copy of a file is counted immediately. Callers must check the budget before
    /// [`FileObjects::finish`] allocates the copies.
    pub budget: &'a Budget,
}

impl<'a> SharedFiles<'a> {
    /// Creates an empty collection for a chain.
    pub fn new(chain: &'a str, budget: &'a Budget) -> Self {
        let objects = Mutex::new(FileObjects::new(chain));
        Self { objects, budget }
    }

    /// Returns the collected files.
    pub fn into_inner(self) -> FileObjects<'a> {
        self.objects
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// See [`FileObjects::put`].
    pub fn put(&self, group: Group<'a>, of: AddressKey<'a>, bytes: Cow<'a, [u8]>) -> Slot {
        let mut objects = self.objects.lock().unwrap_or_else(PoisonError::into_inner);
        let before = objects.bytes;
        let slot = objects.put(group, of, bytes);
        let _ = self.budget.charge(objects.bytes - before);
        slot
    }

    /// Returns whether a file fits into one `ConfigMap` or Secret. Caches the result for large files, so that they are not encoded
    /// again for each pod.
    pub fn fits(&self, of: AddressKey<'a>, secret: bool, bytes: &[u8]) -> bool {
        if bytes.len() <= MAX_OBJECT_SIZE / 2 || bytes.len() > MAX_OBJECT_SIZE {
            return bytes.len() <= MAX_OBJECT_SIZE;
        }
        let mut objects = self.objects.lock().unwrap_or_else(PoisonError::into_inner);
        let measure =
            || key_of(of).len() + EncodedData::new(secret, bytes).size() <= MAX_OBJECT_SIZE;
        *objects.fitting.entry(of).or_insert_with(measure)
    }

    /// See [`Archives::put`].
    pub(crate) fn put_archive(
        &self,
        place: (&'a str, &'a str),
        of: AddressKey<'a>,
        kind: ArchiveKind,
        bytes: &'a [u8],
    ) -> Arc<Archive<'a>> {
        let mut objects = self.objects.lock().unwrap_or_else(PoisonError::into_inner);
        let chain = objects.chain;
        let (archive, copied) = objects.archives.put(chain, place, of, kind, bytes);
        let _ = self.budget.charge(copied);
        archive
    }
}

/// Returns the preferred data key for a file in a `ConfigMap` or Secret. The caller picks another key if a different file already uses
/// this one.
fn key_of((_, role, instance, name): AddressKey<'_>) -> String {
    let key = data_key(role, instance, name);
    if key.ends_with(name) && key.len() < 240 && !role.contains('.') && !instance.contains('.') {
        key
    } else {
        hashed_key(role, instance, name)
    }
}

fn finish_group(
    chain: &str,
    files: &mut GroupFiles<'_>,
    problems: &mut Vec<Problem>,
) -> Vec<Object> {
    let group = &files.group;
    let base = group.workload.unwrap_or(chain);
    let (subject, role, instance) = group.maker;
    let mut chunks: Vec<Chunk> = vec![Chunk::new(group)];
    for (key, content) in &mut files.keys {
        let value = EncodedData::new(group.secret, &content.bytes);
        let size = key.len() + value.size();
        if size > MAX_OBJECT_SIZE {
            let (subject, role, _, name) = content.of;
            problems.push(Problem::Layout {
                subject: subject.to_owned(),
                why: format!(
                    "file {name} of role {role} has {} bytes, which exceeds the size limit of a Kubernetes object (1 MiB)",
                    content.bytes.len()
                ),
            });
            continue;
        }
        if chunks
            .last()
            .is_some_and(|c| c.size > 0 && c.size + size > SPLIT_SIZE)
        {
            chunks.push(Chunk::new(group));
        }
        content.chunk = chunks.len() - 1;
        if let Some(chunk) = chunks.last_mut() {
            chunk.add(key, &content.bytes, value, size);
        }
    }
    let mut objects = Vec::new();
    for (number, chunk) in chunks.into_iter().enumerate() {
        let name = if let Some(hash) = chunk.hash {
            format!("{base}-files-{}", hex_prefix(&hash.finalize(), 10))
        } else {
            let mut name = format!("{base}-live");
            if group.workload.is_none() {
                name = format!("{name}-{}", short_hash(&[subject, role, instance], 8));
            }
            if number > 0 {
                name = format!("{name}-{number}");
            }
            name
        };
        let mut value = json!({
            "apiVersion": "v1",
            "kind": if group.secret { "Secret" } else { "ConfigMap" },
            "metadata": {"name": name, "namespace": group.namespace},
        });
        if let Value::Object(map) = &mut value {
            if group.secret {
                map.insert("type".to_owned(), json!("Opaque"));
            }
            if !group.mutable {
                map.insert("immutable".to_owned(), json!(true));
            }
            for (field, data) in [("data", chunk.text), ("binaryData", chunk.binary)] {
                if !data.is_empty() {
                    map.insert(field.to_owned(), Value::Object(data));
                }
            }
        }
        files.names.push(name);
        objects.push(Object {
            cluster: group.cluster.to_owned(),
            value,
        });
    }
    objects
}

enum EncodedData {
    Text(String),
    Binary(String),
}

impl EncodedData {
    /// Encodes a file as text for a `ConfigMap`'s `data`, or as Base64 for its `binaryData` or a Secret's `data`.
    fn new(secret: bool, bytes: &[u8]) -> Self {
        if secret {
            return Self::Text(STANDARD.encode(bytes));
        }
        match std::str::from_utf8(bytes) {
            Ok(text) if !text.contains('\0') => Self::Text(text.to_owned()),
            _ => Self::Binary(STANDARD.encode(bytes)),
        }
    }

    fn size(&self) -> usize {
        match self {
            Self::Text(text) | Self::Binary(text) => text.len(),
        }
    }
}

struct Chunk {
    size: usize,
    /// The running hash of the content, if the object is named after that hash.
    hash: Option<Sha256>,
    text: Map<String, Value>,
    binary: Map<String, Value>,
}

impl Chunk {
    fn new(group: &Group<'_>) -> Self {
        let mut hash = Sha256::new();
        for part in [group.maker.0, group.maker.1, group.maker.2] {
            hash.update((part.len() as u64).to_be_bytes());
            hash.update(part.as_bytes());
        }
        Self {
            size: 0,
            hash: (!group.mutable).then_some(hash),
            text: Map::new(),
            binary: Map::new(),
        }
    }

    fn add(&mut self, key: &str, bytes: &[u8], value: EncodedData, size: usize) {
        self.size += size;
        if let Some(hash) = &mut self.hash {
            for part in [key.as_bytes(), bytes] {
                hash.update((part.len() as u64).to_be_bytes());
                hash.update(part);
            }
        }
        match value {
            EncodedData::Text(text) => self.text.insert(key.to_owned(), Value::String(text)),
            EncodedData::Binary(text) => self.binary.insert(key.to_owned(), Value::String(text)),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    fn group(workload: Option<&'static str>, secret: bool, mutable: bool) -> Group<'static> {
        Group {
            cluster: "",
            namespace: "ns",
            workload,
            maker: if workload.is_some() {
                ("", "", "")
            } else {
                ("chain", "vote", "vote")
            },
            secret,
            mutable,
        }
    }

    #[test]
    fn immutable_objects_are_named_by_their_content() {
        let name = |bytes: &'static [u8]| {
            let mut store = FileObjects::new("c");
            let slot = store.put(
                group(Some("c-0"), false, false),
                ("n", "net", "net", "f"),
                Cow::Borrowed(bytes),
            );
            let objects = store.finish(&mut Vec::new());
            assert_eq!(objects[0].value["immutable"], true);
            assert_eq!(
                objects[0].value["data"]["net.f"].as_str(),
                std::str::from_utf8(bytes).ok()
            );
            store.location(&slot).unwrap().object.to_owned()
        };
        assert_eq!(name(b"one"), name(b"one"));
        assert_ne!(name(b"one"), name(b"two"));
        assert!(name(b"one").starts_with("c-0-files-"));
    }

    #[test]
    fn what_the_chain_gave_is_there_once_for_all_who_bind_it() {
        let mut store = FileObjects::new("c");
        for _ in 0..1000 {
            store.put(
                group(None, false, false),
                ("chain", "vote", "vote", "genesis"),
                Cow::Borrowed(b"x"),
            );
        }
        assert_eq!(store.finish(&mut Vec::new()).len(), 1);
    }

    #[test]
    fn a_full_object_is_split_and_a_too_large_file_refused() {
        let mut store = FileObjects::new("c");
        let big = vec![b'x'; 500_000];
        let slots: Vec<_> = ["a", "b"]
            .into_iter()
            .map(|name| {
                store.put(
                    group(None, false, true),
                    ("chain", "vote", "vote", name),
                    Cow::Borrowed(&big),
                )
            })
            .collect();
        let mut problems = Vec::new();
        assert_eq!(store.finish(&mut problems).len(), 2);
        assert!(problems.is_empty());
        let names: Vec<_> = slots
            .iter()
            .map(|s| store.location(s).unwrap().object)
            .collect();
        assert_eq!(names[1], format!("{}-1", names[0]));

        let huge = vec![0xffu8; 900_000];
        let mut store = FileObjects::new("c");
        store.put(
            group(None, false, false),
            ("chain", "vote", "vote", "huge"),
            Cow::Borrowed(&huge),
        );
        store.finish(&mut problems);
        assert!(problems[0].to_string().contains("1 MiB"), "{problems:?}");
    }

    #[test]
    fn names_that_need_changing_never_meet() {
        let mut store = FileObjects::new("c");
        let a = store.put(
            group(None, false, false),
            ("chain", "vote", "vote", "a/b"),
            Cow::Borrowed(b"1"),
        );
        let b = store.put(
            group(None, false, false),
            ("chain", "vote", "vote", "a_b"),
            Cow::Borrowed(b"2"),
        );
        assert_ne!(a, b);
    }

    #[test]
    fn what_is_not_text_is_binary_data() {
        let mut store = FileObjects::new("c");
        store.put(
            group(None, false, false),
            ("chain", "vote", "vote", "b"),
            Cow::Borrowed(&[0xff, 0]),
        );
        assert_eq!(
            store.finish(&mut Vec::new())[0].value["binaryData"]["vote.b"],
            "/wA="
        );
    }
}
