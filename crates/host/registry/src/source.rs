//! Parses the sources that `plugin install` accepts: a file, a URL, an OCI artifact or a plugin name in an index.

use std::fmt;
use std::path::PathBuf;

use url::Url;

use super::error::RegistryError;
use super::reference::OCI;
pub use super::reference::{OciReference, is_digest};
use chain_runtime::is_file_name;

/// The hint that lists the kinds of sources.
pub const KINDS: &str = "specify a .wasm file, https://…, oci://REGISTRY/REPOSITORY:TAG, or the name of a plugin in an index";

/// Where to get a plugin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// A local file.
    File(PathBuf),
    /// A file on a web server.
    Web(Url),
    /// An artifact in an OCI registry.
    Oci(OciReference),
    /// An entry in an index.
    Index(IndexReference),
}

/// A reference to an index entry, written as `[INDEX/]NAME[@VERSION]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IndexReference {
    /// The index's name, or `None` to search all indexes.
    pub index: Option<String>,
    /// The plugin's name.
    pub name: String,
    /// The version, or `None` for the newest.
    pub version: Option<String>,
}

impl Source {
    /// Parses a source from the command line or from a stored record.
    pub fn parse(text: &str) -> Result<Self, RegistryError> {
        let refuse = |why: &str| RegistryError::Source {
            given: text.to_owned(),
            why: why.to_owned(),
        };
        if text.starts_with(OCI) {
            return OciReference::parse(text).map(Self::Oci);
        }
        if text.contains("://") {
            let url = Url::parse(text).map_err(|fault| refuse(&fault.to_string()))?;
            if !["https", "http"].contains(&url.scheme()) || url.host_str().is_none() {
                return Err(refuse("not an HTTP or HTTPS URL"));
            }
            if !url.username().is_empty() || url.password().is_some() {
                return Err(refuse(
                    "the URL contains a user name, which would be stored and displayed with the plugin",
                ));
            }
            return Ok(Self::Web(url));
        }
        if is_file_name(text) || text.starts_with(['.', '/', '~']) {
            return Ok(Self::File(PathBuf::from(text)));
        }
        IndexReference::parse(text)
            .map(Self::Index)
            .ok_or_else(|| refuse("not a file, a URL or a plugin name"))
    }

    /// Returns the source's publisher: the server and the first path segment, such as `oci://registry.example/team`. Returns `None` for
    /// files, and for index entries, which point to other sources.
    pub fn publisher(&self) -> Option<String> {
        let (server, path) = match self {
            Self::Web(url) => (url.origin().ascii_serialization(), url.path()),
            Self::Oci(artifact) => (
                format!("{OCI}{}", artifact.registry),
                artifact.repository.as_str(),
            ),
            Self::File(_) | Self::Index(_) => return None,
        };
        Some(match path.trim_start_matches('/').split_once('/') {
            Some((folder, _)) => format!("{server}/{folder}"),
            None => server,
        })
    }
}

impl OciReference {
    /// Parses `oci://REGISTRY/REPOSITORY:TAG@DIGEST`. Fails if a part is missing or contains invalid characters.
    pub fn parse(text: &str) -> Result<Self, RegistryError> {
        Self::parse_parts(text).map_err(|why| RegistryError::Source {
            given: text.to_owned(),
            why: why.to_owned(),
        })
    }
}

impl IndexReference {
    fn parse(text: &str) -> Option<Self> {
        let (rest, version) = match text.split_once('@') {
            Some((rest, version)) => (rest, Some(version)),
            None => (text, None),
        };
        let (index, name) = match rest.split_once('/') {
            Some((index, name)) => (Some(index), name),
            None => (None, rest),
        };
        let is_fine = is_name(name)
            && index.is_none_or(is_name)
            && version.is_none_or(|version| !version.is_empty());
        is_fine.then(|| Self {
            index: index.map(ToOwned::to_owned),
            name: name.to_owned(),
            version: version.map(ToOwned::to_owned),
        })
    }
}

impl fmt::Display for IndexReference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(index) = &self.index {
            write!(f, "{index}/")?;
        }
        f.write_str(&self.name)?;
        match &self.version {
            Some(version) => write!(f, "@{version}"),
            None => Ok(()),
        }
    }
}

/// Returns whether `text` is a valid plugin or index name. These names are also used as file names.
pub fn is_name(text: &str) -> bool {
    let is_letter = |character: char| character.is_ascii_lowercase() || character.is_ascii_digit();
    text.len() <= 63
        && text.starts_with(is_letter)
        && text
            .chars()
            .all(|character| is_letter(character) || "_-".contains(character))
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use super::*;

    #[test]
    fn each_kind_is_told_by_how_it_is_written() {
        let digest = format!("sha256:{}", "0a".repeat(32));
        let oci = format!("oci://registry.example:5000/team/stone:1.0@{digest}");
        let Source::Oci(reference) = Source::parse(&oci).unwrap() else {
            panic!("{oci}");
        };
        assert_eq!(reference.registry, "registry.example:5000");
        assert_eq!(reference.repository, "team/stone");
        assert_eq!(reference.version(), digest);
        assert_eq!(reference.to_string(), oci);
        for (text, index, version) in [
            ("stone", None, None),
            ("acme/stone@1.0", Some("acme"), Some("1.0")),
        ] {
            let Source::Index(reference) = Source::parse(text).unwrap() else {
                panic!("{text}");
            };
            assert_eq!(reference.name, "stone");
            assert_eq!(reference.index.as_deref(), index);
            assert_eq!(reference.version.as_deref(), version);
            assert_eq!(reference.to_string(), text);
        }
        for file in ["stone.wasm", "plugins/stone.wasm", "./stone", "/dev/null"] {
            assert_eq!(
                Source::parse(file).unwrap(),
                Source::File(PathBuf::from(file))
            );
        }
        let url = "https://plugins.example/stone.wasm?v=1";
        assert!(matches!(Source::parse(url).unwrap(), Source::Web(_)));
    }

    #[test]
    fn a_publisher_has_a_server_or_its_first_folder() {
        for (text, publisher) in [
            (
                "https://plugins.example/stone.wasm?v=1",
                "https://plugins.example",
            ),
            (
                "https://git.example/team/stone/v1/stone.wasm",
                "https://git.example/team",
            ),
            (
                "oci://registry.example:5000/stone:1",
                "oci://registry.example:5000",
            ),
            (
                "oci://registry.example/team/rocks/stone:1",
                "oci://registry.example/team",
            ),
        ] {
            let found = Source::parse(text).unwrap().publisher();
            assert_eq!(found.as_deref(), Some(publisher));
        }
        for text in ["./stone.wasm", "acme/stone"] {
            assert_eq!(Source::parse(text).unwrap().publisher(), None);
        }
    }

    #[test]
    fn what_is_no_source_is_told_with_what_is_one() {
        for (text, why) in [
            ("", "not a file"),
            ("Stone", "not a file"),
            ("a/b/c", "not a file"),
            ("ftp://x/stone.wasm", "not an HTTP or HTTPS URL"),
            ("https://ann:secret@x.example/stone.wasm", "a user name"),
            ("oci://registry.example", "repository is missing"),
            ("oci://registry.example/stone", "tag is missing"),
            ("oci://registry.example/Stone:1", "lowercase"),
            ("oci://registry.example/../stone:1", "lowercase"),
            ("oci://registry.example/stone:1@sha256:12", "64 hex digits"),
            ("oci://a b/stone:1", "not a valid host name"),
        ] {
            let fault = Source::parse(text).unwrap_err().with_hints();
            assert!(fault.contains(why), "{text}: {fault}");
            assert!(fault.contains("\nhint: specify a .wasm file"), "{fault}");
        }
    }
}
