//! Plugin indexes. An index is a folder with one TOML file per plugin, and usually a clone of a Git repository.
//!
//! An index lists the location and digest of each plugin version. Its content is untrusted, and is never used as a file path. A
//! component that is stored in the index itself is therefore named by its digest.

mod add_entry;

use std::ffi::OsStr;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use cap_std::ambient_authority;
use cap_std::fs::Dir;
use serde::Deserialize;
use url::Url;

use super::error::{RegistryError, said};
use super::http::is_allowed;
use super::source::{IndexReference, is_digest, is_name};
use chain_diagnostic::{diagnostic, suggest, text};
use chain_process::own_folder::{self, open_or_create};
use chain_runtime::nearest;
use chain_signature::MAX_SIGNATURE_BYTES;

pub use add_entry::add_entry;

/// The maximum size of an index entry, in bytes.
const MAX_ENTRY: u64 = 1 << 20;

/// A plugin's entry in an index.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct IndexEntry {
    /// A one-line description of the plugin.
    pub summary: String,
    /// The stack that the plugin belongs to.
    pub stack: String,
    /// The role that the plugin fills.
    pub role: String,
    /// All versions, oldest first.
    pub versions: Vec<IndexVersion>,
}

/// One version of a plugin in an index.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct IndexVersion {
    /// The version string.
    pub version: String,
    /// The component's digest: `sha256:` and 64 hex digits.
    pub digest: String,
    /// Where to download the component. If empty, the component is stored in the index.
    pub source: String,
    /// The URL of the signature. If empty, the signature is stored next to the component.
    pub signature: String,
}

/// An index that the user has added.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PluginIndex {
    /// The name that the user gave the index.
    pub name: String,
    path: PathBuf,
}

/// A user's plugin indexes.
#[derive(Debug, Clone)]
pub struct PluginIndexes {
    path: PathBuf,
}

impl PluginIndexes {
    /// Returns the current user's indexes, or `None` if the user has no home directory.
    pub fn of_user() -> Option<Self> {
        own_folder::data_of_user(|name| std::env::var_os(name)).map(|data| Self {
            path: data.join("indexes"),
        })
    }

    /// Lists the indexes, sorted by name.
    pub fn all(&self) -> Vec<PluginIndex> {
        let folder = std::fs::read_dir(&self.path).into_iter().flatten();
        let names = folder.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let mut all: Vec<PluginIndex> = names
            .filter(|name| is_name(name))
            .map(|name| self.at(&name))
            .collect();
        all.sort_by(|a, b| a.name.cmp(&b.name));
        all
    }

    fn at(&self, name: &str) -> PluginIndex {
        PluginIndex {
            name: name.to_owned(),
            path: self.path.join(name),
        }
    }

    /// Returns the index with this name. Fails if it does not exist.
    pub fn find(&self, name: &str) -> Result<PluginIndex, RegistryError> {
        let all = self.all();
        let near = nearest(name, all.iter().map(|index| index.name.as_str()));
        let mut all = all.into_iter();
        all.find(|index| index.name == name).ok_or_else(|| {
            let hint = near.map_or_else(
                || {
                    format!(
                        "to list the indexes, run: {}",
                        suggest!("plugin", "index", "list")
                    )
                },
                |near| format!("did you mean `{near}`?"),
            );
            RegistryError::Index(diagnostic!("index `{name}` not found").hint(&hint))
        })
    }

    /// Adds an index. A local folder is linked, and a Git repository is cloned. Fails if the name is invalid or taken, or if the clone
    /// fails.
    pub fn add(&self, name: &str, place: &str) -> Result<PluginIndex, RegistryError> {
        if !is_name(name) {
            let why = "an index name may contain only lowercase letters, digits, `_` and `-`";
            return Err(RegistryError::Index(diagnostic!(
                "invalid name `{name}`: {why}"
            )));
        }
        let index = self.at(name);
        if index.path.symlink_metadata().is_ok() {
            return Err(RegistryError::Index(
                diagnostic!("index `{name}` already exists").hint(text!(
                    "to remove it, run: {}",
                    suggest!("plugin", "index", "remove", name)
                )),
            ));
        }
        let refuse = |source| RegistryError::File {
            path: index.path.clone(),
            source,
        };
        open_or_create(&self.path).map_err(refuse)?;
        if Path::new(place).is_dir() {
            let folder = std::fs::canonicalize(place).map_err(refuse)?;
            #[cfg(unix)]
            std::os::unix::fs::symlink(folder, &index.path).map_err(refuse)?;
            #[cfg(windows)]
            std::os::windows::fs::symlink_dir(folder, &index.path).map_err(refuse)?;
            return Ok(index);
        }
        if let Ok(url) = Url::parse(place)
            && url.scheme() == "http"
            && !is_allowed(&url)
        {
            return Err(RegistryError::PlainHttp { url });
        }
        // Clone to a name that is invalid for an index, so that other processes never see a partial clone.
        let half = self
            .path
            .join(format!(".{name}.{}.tmp", std::process::id()));
        let words = ["clone", "--quiet", "--depth", "1", "--", place].map(OsStr::new);
        let cloned = git(&[&words[..], &[half.as_os_str()][..]].concat())
            .and_then(|_| std::fs::rename(&half, &index.path).map_err(refuse));
        if cloned.is_err() {
            let _ = std::fs::remove_dir_all(&half);
        }
        cloned.map(|()| index)
    }

    /// Removes an index. A linked local folder is left in place. Fails if the index does not exist.
    pub fn remove(&self, name: &str) -> Result<(), RegistryError> {
        let path = self.find(name)?.path;
        // This call removes a symbolic link without following it.
        std::fs::remove_dir_all(&path).map_err(|source| RegistryError::File { path, source })
    }

    /// Searches all indexes for stack plugins called `name`, and returns each match as `INDEX/PLUGIN`. Skips unreadable entries.
    pub fn stacks_named(&self, name: &str) -> Vec<String> {
        let mut found = Vec::new();
        for index in self.all() {
            for plugin in index.plugins() {
                if let Ok(Some(entry)) = index.entry(&plugin)
                    && entry.role.is_empty()
                    && (entry.stack == name || plugin == name)
                {
                    found.push(format!("{}/{plugin}", index.name));
                }
            }
        }
        found
    }

    /// Returns the entry that a reference names, together with its index. Fails unless exactly one index has the entry.
    pub fn entry(
        &self,
        reference: &IndexReference,
    ) -> Result<(PluginIndex, IndexEntry), RegistryError> {
        let all = match &reference.index {
            Some(index) => vec![self.find(index)?],
            None => self.all(),
        };
        let mut found = Vec::new();
        for index in &all {
            if let Some(entry) = index.entry(&reference.name)? {
                found.push((index.clone(), entry));
            }
        }
        let name = &reference.name;
        let names: Vec<String> = found
            .iter()
            .map(|(index, _)| format!("{}/{name}", index.name))
            .collect();
        match found.pop() {
            Some(found) if names.len() == 1 => Ok(found),
            Some(_) => Err(RegistryError::Index(
                diagnostic!("plugin `{name}` is in several indexes")
                    .hint(text!("specify one of: {}", names.join(", "))),
            )),
            None => Err(unknown(name, &all)),
        }
    }
}

/// Returns the error for a plugin that is in no index.
fn unknown(name: &str, indexes: &[PluginIndex]) -> RegistryError {
    let known: Vec<String> = indexes.iter().flat_map(PluginIndex::plugins).collect();
    let hint = match nearest(name, known.iter().map(String::as_str)) {
        Some(near) => format!("did you mean `{near}`?"),
        None if indexes.is_empty() => {
            format!(
                "no indexes are configured; to add one, run: {}",
                suggest!("plugin", "index", "add", "NAME", "URL")
            )
        }
        None => format!(
            "list all plugins with `{}`, or update the indexes with `{}`",
            suggest!("plugin", "search"),
            suggest!("plugin", "index", "update")
        ),
    };
    RegistryError::Index(diagnostic!("plugin `{name}` not found in any index").hint(&hint))
}

impl PluginIndex {
    /// Returns the publisher name under which the trusted key for this index is stored.
    pub fn publisher(&self) -> String {
        format!("index/{}", self.name)
    }

    /// Returns the index's origin: a folder or a repository URL.
    pub fn place(&self) -> String {
        if let Ok(folder) = std::fs::read_link(&self.path) {
            return folder.display().to_string();
        }
        let words = ["config", "--get", "remote.origin.url"].map(OsStr::new);
        let url = git(&[&self.within()[..], &words[..]].concat()).unwrap_or_default();
        url.trim().to_owned()
    }

    /// Fetches the latest commit and returns whether anything changed. Does nothing for a linked folder. Fails if Git cannot reach the
    /// repository.
    pub fn update(&self) -> Result<bool, RegistryError> {
        if self.path.is_symlink() {
            return Ok(false);
        }
        let run = |words: &[&str]| {
            let words: Vec<&OsStr> = words.iter().map(OsStr::new).collect();
            git(&[&self.within()[..], &words[..]].concat())
        };
        let before = run(&["rev-parse", "HEAD"])?;
        run(&["fetch", "--quiet", "--depth", "1", "origin", "HEAD"])?;
        run(&["reset", "--quiet", "--hard", "FETCH_HEAD"])?;
        Ok(before != run(&["rev-parse", "HEAD"])?)
    }

    /// Returns the arguments that make Git run in this index's folder.
    fn within(&self) -> [&OsStr; 2] {
        [OsStr::new("-C"), self.path.as_os_str()]
    }

    /// Lists the names of the index's plugins.
    pub fn plugins(&self) -> Vec<String> {
        let files = std::fs::read_dir(&self.path).into_iter().flatten();
        let files = files.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let names = files.filter_map(|file| file.strip_suffix(".toml").map(ToOwned::to_owned));
        let mut names: Vec<String> = names.filter(|name| is_name(name)).collect();
        names.sort();
        names
    }

    /// Returns a plugin's entry, or `None` if the index does not list the plugin. Fails if the entry is unreadable or invalid.
    pub fn entry(&self, name: &str) -> Result<Option<IndexEntry>, RegistryError> {
        let file = format!("{name}.toml");
        let path = || self.path.join(&file);
        let Some(bytes) = self.read(&file, MAX_ENTRY)? else {
            return Ok(None);
        };
        let refuse = |why: &str| RegistryError::Content {
            what: path().display().to_string(),
            why: why.to_owned().into(),
        };
        let entry: IndexEntry =
            toml::from_slice(&bytes).map_err(|fault| refuse(fault.message()))?;
        if entry.versions.is_empty() {
            return Err(refuse("the file has no `[[versions]]`"));
        }
        if let Some(version) = entry
            .versions
            .iter()
            .find(|version| !is_digest(&version.digest))
        {
            let why = format!(
                "version `{}` has no valid `digest`: expected `sha256:` and 64 hex digits",
                version.version
            );
            return Err(refuse(&why));
        }
        Ok(Some(entry))
    }

    /// Reads a component that is stored in the index. Fails if it is missing or larger than `most` bytes.
    pub fn component(&self, digest: &str, most: u64) -> Result<Vec<u8>, RegistryError> {
        let file = component_file(digest);
        self.read(&file, most)?
            .ok_or_else(|| RegistryError::Content {
                what: self.path.display().to_string(),
                why: diagnostic!("the version has no `source`, and {file} is missing"),
            })
    }

    /// Reads the signature of a component that is stored in the index, if it has one. `ending` is the suffix after the component's file
    /// name.
    pub fn signature(&self, digest: &str, ending: &str) -> Result<Option<Vec<u8>>, RegistryError> {
        let file = format!("{}{ending}", component_file(digest));
        self.read(&file, MAX_SIGNATURE_BYTES)
    }

    /// Reads a file of the index. Refuses symbolic links that point outside the index.
    fn read(&self, file: &str, most: u64) -> Result<Option<Vec<u8>>, RegistryError> {
        let path = || self.path.join(file);
        let refuse = |source| RegistryError::File {
            path: path(),
            source,
        };
        let folder = Dir::open_ambient_dir(&self.path, ambient_authority()).map_err(refuse)?;
        let opened = match folder.open(file) {
            Ok(opened) => opened,
            Err(fault) if fault.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(fault) => return Err(refuse(fault)),
        };
        let mut bytes = Vec::new();
        opened
            .take(most.saturating_add(1))
            .read_to_end(&mut bytes)
            .map_err(refuse)?;
        if bytes.len() as u64 > most {
            let what = path().display().to_string();
            return Err(RegistryError::TooLarge { what, most });
        }
        Ok(Some(bytes))
    }
}

/// Returns a component's file name in an index.
fn component_file(digest: &str) -> String {
    let hex = digest.strip_prefix("sha256:").filter(|_| is_digest(digest));
    format!("{}.wasm", hex.unwrap_or_default())
}

impl IndexEntry {
    /// Returns the `wanted` version, or by default the newest. Fails if that version is not listed.
    pub fn version(&self, wanted: Option<&str>) -> Result<&IndexVersion, RegistryError> {
        let found = match wanted {
            Some(wanted) => self.versions.iter().find(|listed| listed.version == wanted),
            None => self.versions.last(),
        };
        found.ok_or_else(|| {
            let known: Vec<&str> = self
                .versions
                .iter()
                .map(|listed| listed.version.as_str())
                .collect();
            RegistryError::Index(
                diagnostic!("version `{}` not found", wanted.unwrap_or_default())
                    .hint(text!("available versions: {}", known.join(", "))),
            )
        })
    }
}

/// Runs Git and returns its stdout.
fn git(words: &[&OsStr]) -> Result<String, RegistryError> {
    let mut command = Command::new("git");
    // When this program runs in a Git hook, these variables would point Git to the wrong repository.
    for name in ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"] {
        command.env_remove(name);
    }
    let output = command.args(words).stdin(Stdio::null()).output();
    let output = output.map_err(|fault| {
        RegistryError::Index(
            diagnostic!("cannot run git: {fault}")
                .hint("install git, or add a local directory as the index"),
        )
    })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let words = said(&String::from_utf8_lossy(&output.stderr));
    Err(RegistryError::Index(diagnostic!("git failed{words}")))
}

#[cfg(test)]
mod tests;
