//! Errors from building and reading chaincode packages.

use thiserror::Error;

/// The reason why a package cannot be built, or why a peer would reject it.
#[derive(Debug, Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum PackageError {
    /// The label is invalid for any package type.
    #[error(
        "invalid package label {0:?}: expected a letter or digit, followed by letters, digits and `_.+-`"
    )]
    Label(String),
    /// The label is invalid for a `k8s` package, which uses it in the names of Kubernetes objects.
    #[error(
        "invalid package label {0:?}: type k8s requires a DNS label of at most 63 lowercase letters, digits and `-` \
         that starts with a letter and does not end with `-`"
    )]
    KubernetesLabel(String),
    /// A field in `connection.json` is invalid.
    #[error("invalid {field} {value:?} in connection.json: expected {expected}")]
    Connection {
        /// The JSON key of the invalid field.
        field: &'static str,
        value: String,
        /// A description of the value that the peer or its builder expects.
        expected: &'static str,
    },
    /// A field in `image.json` is invalid.
    #[error("invalid {field} {value:?} in image.json: expected {expected}")]
    Image {
        /// The JSON key of the invalid field.
        field: &'static str,
        value: String,
        /// A description of the value that the builder expects.
        expected: &'static str,
    },
    /// Peers would ignore or reject an index file under `META-INF`.
    #[error("index {name:?}: {reason}")]
    Index {
        /// The path in `code.tar.gz`.
        name: String,
        reason: &'static str,
    },
    /// Two files have the same name.
    #[error("file {0:?} appears twice in the archive")]
    Duplicate(String),
    /// Indexes cannot be added to a prebuilt archive.
    #[error(
        "cannot add indexes to a prebuilt code archive; put them in the archive under META-INF/statedb/couchdb/indexes"
    )]
    IndexesBesideArchive,
    /// A file name is too long. When a package is written, the limit comes from the tar format. When a package is read, the limit comes
    /// from the file system.
    #[error(
        "file name {0:?} is too long: expected at most 100 bytes, or 255 bytes if it can be split at a slash"
    )]
    Name(String),
    /// A file cannot be encoded as JSON.
    #[error("cannot encode a package file as JSON")]
    Write(#[source] serde_json::Error),

    /// The data is not a valid gzip stream.
    #[error("{part} is not a valid gzip stream: {reason}")]
    Gzip {
        /// The affected archive: the package or its `code.tar.gz`.
        part: &'static str,
        reason: std::io::Error,
    },
    /// The unpacked size exceeds the caller's limit.
    #[error("{part} unpacks to more than {limit} bytes")]
    TooLarge {
        /// The affected archive: the package or its `code.tar.gz`.
        part: &'static str,
        limit: usize,
    },
    /// The data is not a valid tar archive.
    #[error("{part} is not a valid tar archive: {reason}")]
    Tar {
        /// The affected archive: the package or its `code.tar.gz`.
        part: &'static str,
        reason: std::io::Error,
    },
    /// The number of entries exceeds the caller's limit.
    #[error("{part} has more than {limit} entries")]
    TooMany {
        /// The affected archive: the package or its `code.tar.gz`.
        part: &'static str,
        limit: usize,
    },
    /// An entry name is empty, is absolute, or contains `..`.
    #[error("{part}: entry name {name:?} is absolute, is empty or points outside the archive")]
    Path {
        /// The affected archive: the package or its `code.tar.gz`.
        part: &'static str,
        name: String,
    },
    /// An entry has a disallowed type, such as a directory, link, device, or the global header that `git archive` writes.
    #[error("{part}: entry {name:?} is {kind}, which peers reject: expected {expected}")]
    Entry {
        /// The affected archive: the package or its `code.tar.gz`.
        part: &'static str,
        name: String,
        kind: &'static str,
        /// The allowed entry types.
        expected: &'static str,
    },
    /// `metadata.json` or `code.tar.gz` is missing.
    #[error(
        "the package has no file {missing:?} (found {found}); names must match exactly, without `./`, as created by \
         `tar -czf package.tgz metadata.json code.tar.gz`"
    )]
    Missing {
        missing: &'static str,
        /// The names of the entries that were found.
        found: String,
    },
    /// `code.tar.gz` lacks the file that the builder needs.
    #[error("code.tar.gz in the {kind} package has no file {missing:?} (found {found})")]
    MissingInCode {
        kind: &'static str,
        missing: &'static str,
        /// The names of the entries that were found.
        found: String,
    },
    /// A file is not a JSON object, or has a field of the wrong type.
    #[error("{file} does not contain the expected JSON object")]
    Json {
        file: &'static str,
        #[source]
        source: serde_json::Error,
    },
    /// `metadata.json` has no type.
    #[error("metadata.json has no type: expected ccaas, k8s, golang, java, node or external")]
    Type,
}
