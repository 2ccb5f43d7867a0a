//! The contents of a package: the address of a chaincode server, an image reference, or a source archive.

use chain_plugin_sdk::duration;
use serde::{Deserialize, Serialize};

use super::{PackageError, gzip, json, tar};

/// The maximum length of the label of a `k8s` package.
pub const KUBERNETES_LABEL: usize = 63;

/// The name of the file with a chaincode server's connection settings.
pub(super) const CONNECTION: &str = "connection.json";
/// The name of the file with the image reference.
pub(super) const IMAGE: &str = "image.json";
/// The directory from which peers read indexes.
const STATE: &str = "META-INF/statedb/couchdb/";

/// The code of a package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Code {
    /// The `ccaas` type. The chaincode runs as a standalone server, and peers connect to it.
    Service(Connection),
    /// The `k8s` type. The peer's builder starts a pod from this image.
    Image(Image),
    /// Any other type, with an archive that the caller provides.
    Archive {
        /// The package type: `golang`, `java`, `node`, or a type that an external builder detects.
        kind: String,
        /// The import path for Go code. Empty for other languages.
        path: String,
        /// The bytes of `code.tar.gz`, which are used unchanged.
        archive: Vec<u8>,
    },
}

/// The connection settings of a chaincode server, stored as `connection.json` for the ccaas builder.
///
/// Strings may contain templates such as `{{.peername}}`, which the builder expands on each peer. Avoid client authentication, because
/// the client key is readable in the package on every peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connection {
    /// The server's `host:port`. With an unqualified Service name, one package works in every namespace.
    pub address: String,
    /// The connection timeout, as a Go duration such as `10s`. It is required, because the builder passes an empty value to the peer,
    /// which cannot parse it.
    #[serde(default)]
    pub dial_timeout: String,
    /// Whether peers connect with TLS. Requires `root_cert`.
    #[serde(default)]
    pub tls_required: bool,
    /// Whether peers present a client certificate. Requires `client_key` and `client_cert`.
    #[serde(default, skip_serializing_if = "is_false")]
    pub client_auth_required: bool,
    /// The client's private key, as PEM.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub client_key: String,
    /// The client's certificate, as PEM.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub client_cert: String,
    /// The certificate of the CA that issued the server's certificate, as PEM.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub root_cert: String,
}

/// An image pinned by digest, stored as `image.json` for the Kubernetes builder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    /// The registry and repository, without a tag.
    pub name: String,
    /// The digest: `sha256:` followed by 64 lowercase hex digits.
    #[serde(default)]
    pub digest: String,
}

/// A `CouchDB` index that peers create when the chaincode is defined.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Index {
    /// The private data collection to index, or `None` for the public state.
    pub collection: Option<String>,
    /// The file name, which ends in `.json`.
    pub name: String,
    /// The index definition, which is a JSON object with an `index` key.
    pub definition: Vec<u8>,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde hands in a reference"
)]
fn is_false(value: &bool) -> bool {
    !value
}

impl Connection {
    /// Creates connection settings without TLS, and with a 10-second timeout.
    pub fn plain(address: &str) -> Self {
        Self {
            address: address.to_owned(),
            dial_timeout: "10s".to_owned(),
            tls_required: false,
            client_auth_required: false,
            client_key: String::new(),
            client_cert: String::new(),
            root_cert: String::new(),
        }
    }

    /// Validates the connection settings as the builder and the peer do. Fabric runs most of these checks only at the chaincode's first
    /// call. The error names the first invalid field.
    pub fn check(&self) -> Result<(), PackageError> {
        let bad = |field, value: &str, expected| {
            Err(PackageError::Connection {
                field,
                value: value.to_owned(),
                expected,
            })
        };
        if !self.address.contains("{{") && !is_host_and_port(&self.address) {
            return bad("address", &self.address, "host:port");
        }
        if !self.dial_timeout.contains("{{")
            && duration::parse_saturating(&self.dial_timeout).is_none()
        {
            return bad(
                "dial_timeout",
                &self.dial_timeout,
                "a duration such as 10s (the peer rejects an empty value)",
            );
        }
        if !self.tls_required {
            return Ok(());
        }
        if self.root_cert.is_empty() {
            return bad("root_cert", "", "a certificate, since tls_required is true");
        }
        if self.client_auth_required && self.client_key.is_empty() {
            return bad(
                "client_key",
                "",
                "a key, since client_auth_required is true",
            );
        }
        if self.client_auth_required && self.client_cert.is_empty() {
            return bad(
                "client_cert",
                "",
                "a certificate, since client_auth_required is true",
            );
        }
        Ok(())
    }
}

impl Image {
    /// Checks that the name and the digest are well formed.
    pub fn check(&self) -> Result<(), PackageError> {
        let bad = |field, value: &str, expected| {
            Err(PackageError::Image {
                field,
                value: value.to_owned(),
                expected,
            })
        };
        let printable = self.name.bytes().all(|byte| byte.is_ascii_graphic());
        if self.name.is_empty() || !printable || self.name.contains('@') {
            return bad(
                "name",
                &self.name,
                "a registry and repository, without a digest",
            );
        }
        let digits = self.digest.strip_prefix("sha256:").unwrap_or_default();
        let hex = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
        if digits.len() != 64 || !digits.bytes().all(hex) {
            return bad(
                "digest",
                &self.digest,
                "sha256: followed by 64 lowercase hex digits (a tag is not enough)",
            );
        }
        Ok(())
    }
}

impl Index {
    /// Creates an index from a parsed JSON definition.
    pub fn new(collection: Option<&str>, name: &str, definition: &serde_json::Value) -> Self {
        Self {
            collection: collection.map(str::to_owned),
            name: name.to_owned(),
            definition: definition.to_string().into_bytes(),
        }
    }

    /// Returns the path of the index file in `code.tar.gz`.
    pub fn path(&self) -> String {
        match &self.collection {
            Some(collection) => format!("{STATE}collections/{collection}/indexes/{}", self.name),
            None => format!("{STATE}indexes/{}", self.name),
        }
    }

    /// Checks the file name, the collection name and the basic structure of the index definition.
    ///
    /// Peers apply stricter rules to the definition, which [`check_index`](super::check_index) implements. This function does not apply
    /// those rules, so that packages that are already installed stay valid.
    pub fn check(&self) -> Result<(), PackageError> {
        let bad = |reason| {
            Err(PackageError::Index {
                name: self.path(),
                reason,
            })
        };
        let plain = |c: char| c.is_ascii_alphanumeric() || "_-".contains(c);
        let stem = self.name.strip_suffix(".json").unwrap_or_default();
        if stem.is_empty() || !stem.chars().all(|c| plain(c) || c == '.') {
            return bad("expected a name of letters, digits and `_.-` that ends in .json");
        }
        if let Some(collection) = &self.collection
            && (collection.is_empty() || !collection.chars().all(plain))
        {
            return bad("expected a collection name of letters, digits, `_` and `-`");
        }
        let Ok(definition) = serde_json::from_slice::<serde_json::Value>(&self.definition) else {
            return bad("invalid JSON");
        };
        if !definition
            .get("index")
            .is_some_and(serde_json::Value::is_object)
        {
            return bad("expected a JSON object whose `index` key is an object");
        }
        Ok(())
    }

    /// Converts a file in `code.tar.gz` to an index. Returns `None` if the path is not in an index directory.
    pub(super) fn from_file(path: &str, definition: &[u8]) -> Option<Self> {
        let rest = path.strip_prefix(STATE)?;
        let (collection, name) = match rest.strip_prefix("collections/") {
            Some(rest) => {
                let (collection, name) = rest.split_once("/indexes/")?;
                (Some(collection.to_owned()), name)
            }
            None => (None, rest.strip_prefix("indexes/")?),
        };
        Some(Self {
            collection,
            name: name.to_owned(),
            definition: definition.to_owned(),
        })
    }
}

impl Code {
    /// Returns the package type for `metadata.json`.
    pub fn kind(&self) -> &str {
        match self {
            Self::Service(_) => "ccaas",
            Self::Image(_) => "k8s",
            Self::Archive { kind, .. } => kind,
        }
    }

    pub(super) fn path(&self) -> &str {
        match self {
            Self::Archive { path, .. } => path,
            Self::Service(_) | Self::Image(_) => "",
        }
    }

    pub(super) fn check(&self, label: &str) -> Result<(), PackageError> {
        match self {
            Self::Service(connection) => connection.check(),
            Self::Image(image) => {
                check_kubernetes_label(label)?;
                image.check()
            }
            Self::Archive { kind, .. } if kind.is_empty() => Err(PackageError::Type),
            Self::Archive { .. } => Ok(()),
        }
    }

    /// Returns the bytes of `code.tar.gz`.
    pub(super) fn archive(&self, indexes: &[Index]) -> Result<Vec<u8>, PackageError> {
        let (name, content) = match self {
            Self::Service(connection) => (CONNECTION, json(connection)?),
            Self::Image(image) => (IMAGE, json(image)?),
            Self::Archive { archive, .. } if indexes.is_empty() => return Ok(archive.clone()),
            Self::Archive { .. } => return Err(PackageError::IndexesBesideArchive),
        };
        // Sort by path, so that the order of `indexes` does not affect the package ID.
        let mut sorted = std::collections::BTreeMap::new();
        for index in indexes {
            index.check()?;
            if sorted.insert(index.path(), &index.definition).is_some() {
                return Err(PackageError::Duplicate(index.path()));
            }
        }
        let mut files = vec![(name, content.as_slice())];
        files.extend(
            sorted
                .iter()
                .map(|(path, definition)| (path.as_str(), definition.as_slice())),
        );
        Ok(gzip::store(&tar::write(&files)?))
    }
}

/// Checks that a package label is a valid DNS label (RFC 1035), like the name of a Service. Version 0.15 of the Kubernetes builder
/// requires this.
pub(super) fn check_kubernetes_label(label: &str) -> Result<(), PackageError> {
    let bytes = label.as_bytes();
    let first = bytes.first().is_some_and(u8::is_ascii_lowercase);
    let last = bytes.last().is_some_and(|byte| *byte != b'-');
    let allowed = |byte: &u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || *byte == b'-';
    if label.len() <= KUBERNETES_LABEL && first && last && bytes.iter().all(allowed) {
        Ok(())
    } else {
        Err(PackageError::KubernetesLabel(label.to_owned()))
    }
}

fn is_host_and_port(address: &str) -> bool {
    address.rsplit_once(':').is_some_and(|(host, port)| {
        let host_ok = !host.is_empty()
            && host
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte));
        host_ok
            && port.bytes().all(|byte| byte.is_ascii_digit())
            && port.parse::<u16>().is_ok_and(|port| port != 0)
    })
}
