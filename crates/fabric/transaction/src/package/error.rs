//! What can be wrong with a chaincode package.

use thiserror::Error;

/// Why a package cannot be built or is not one that a peer would take.
#[derive(Debug, Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum PackageError {
    /// The label would be refused by every peer.
    #[error(
        "invalid package label {0:?}: expected a letter or digit, followed by letters, digits and `_.+-`"
    )]
    Label(String),
    /// The label names Kubernetes objects, which allow less.
    #[error(
        "invalid package label {0:?}: type k8s requires a DNS label of at most 63 lowercase letters, digits and `-` \
         that starts with a letter and does not end with `-`"
    )]
    KubernetesLabel(String),
    /// A field of `connection.json`.
    #[error("invalid {field} {value:?} in connection.json: expected {expected}")]
    Connection {
        /// The key in the file.
        field: &'static str,
        value: String,
        /// What a peer or its builder wants.
        expected: &'static str,
    },
    /// A field of `image.json`.
    #[error("invalid {field} {value:?} in image.json: expected {expected}")]
    Image {
        /// The key in the file.
        field: &'static str,
        value: String,
        /// What the builder wants.
        expected: &'static str,
    },
    /// A file below `META-INF` that no peer reads, or that it refuses.
    #[error("index {name:?}: {reason}")]
    Index {
        /// Path in the archive of the code.
        name: String,
        reason: &'static str,
    },
    /// Two files of one name.
    #[error("file {0:?} appears twice in the archive")]
    Duplicate(String),
    /// Indexes cannot be put into an archive that the caller has packed.
    #[error(
        "cannot add indexes to a prebuilt code archive; put them in the archive under META-INF/statedb/couchdb/indexes"
    )]
    IndexesBesideArchive,
    /// A name too long for the tar format or, when read, for a file system.
    #[error(
        "file name {0:?} is too long: expected at most 100 bytes, or 255 bytes if it can be split at a slash"
    )]
    Name(String),
    /// JSON could not be written.
    #[error("cannot encode a package file as JSON")]
    Write(#[source] serde_json::Error),

    /// Not gzip, or broken.
    #[error("{part} is not a valid gzip stream: {reason}")]
    Gzip {
        /// The package or its `code.tar.gz`.
        part: &'static str,
        reason: std::io::Error,
    },
    /// It unpacks to more than the caller allows.
    #[error("{part} unpacks to more than {limit} bytes")]
    TooLarge {
        /// The package or its `code.tar.gz`.
        part: &'static str,
        limit: usize,
    },
    /// Not a tar archive, or broken.
    #[error("{part} is not a valid tar archive: {reason}")]
    Tar {
        /// The package or its `code.tar.gz`.
        part: &'static str,
        reason: std::io::Error,
    },
    /// More entries than the caller allows.
    #[error("{part} has more than {limit} entries")]
    TooMany {
        /// The package or its `code.tar.gz`.
        part: &'static str,
        limit: usize,
    },
    /// An absolute name, one with `..`, or an empty one.
    #[error("{part}: entry name {name:?} is absolute, is empty or points outside the archive")]
    Path {
        /// The package or its `code.tar.gz`.
        part: &'static str,
        name: String,
    },
    /// A folder, a link, a device, or the global header that `git archive` writes.
    #[error("{part}: entry {name:?} is {kind}, which peers reject: expected {expected}")]
    Entry {
        /// The package or its `code.tar.gz`.
        part: &'static str,
        name: String,
        kind: &'static str,
        /// What may stand there.
        expected: &'static str,
    },
    /// One of the two files is not there.
    #[error(
        "the package has no file {missing:?} (found {found}); names must match exactly, without `./`, as created by \
         `tar -czf package.tgz metadata.json code.tar.gz`"
    )]
    Missing {
        missing: &'static str,
        /// What is there instead.
        found: String,
    },
    /// The builder's file is not in the code.
    #[error("code.tar.gz in the {kind} package has no file {missing:?} (found {found})")]
    MissingInCode {
        kind: &'static str,
        missing: &'static str,
        /// What is there instead.
        found: String,
    },
    /// A file that is no JSON object, or has a field of another type.
    #[error("{file} does not contain the expected JSON object")]
    Json {
        file: &'static str,
        #[source]
        source: serde_json::Error,
    },
    /// `metadata.json` without a type.
    #[error("metadata.json has no type: expected ccaas, k8s, golang, java, node or external")]
    Type,
}
