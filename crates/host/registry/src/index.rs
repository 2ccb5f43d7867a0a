//! Indexes of plugins: folders with one TOML file for each plugin, most of them clones of git repositories.
//!
//! An index says where each version of a plugin is and which digest it has. Its texts are somebody else's: they are printed, and
//! never name a file. So a component that lies in the index itself has its digest as its name.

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
use chain_process::own_folder::{self, open_or_create};
use chain_process::suggestion::suggest;
use chain_runtime::nearest;
use chain_signature::MAX_SIGNATURE_BYTES;

pub use add_entry::add_entry;

/// Most bytes of one file of an index.
const MAX_ENTRY: u64 = 1 << 20;

/// What an index says about a plugin.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct IndexEntry {
    /// One line about it.
    pub summary: String,
    /// The stack that it belongs to.
    pub stack: String,
    /// The role that it fills.
    pub role: String,
    /// All versions, the newest last.
    pub versions: Vec<IndexVersion>,
}

/// One version of a plugin in an index.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct IndexVersion {
    /// Its name.
    pub version: String,
    /// `sha256:` and 64 hex digits of the component.
    pub digest: String,
    /// Where it is to be had; without it, in the index itself.
    pub source: String,
    /// URL of its signature. Without it the signature lies beside the component.
    pub signature: String,
}

/// An index that the user has added.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PluginIndex {
    /// What the user calls it.
    pub name: String,
    path: PathBuf,
}

/// The indexes of a user.
#[derive(Debug, Clone)]
pub struct PluginIndexes {
    path: PathBuf,
}

impl PluginIndexes {
    /// Those of this user. None for one without a home.
    pub fn of_user() -> Option<Self> {
        own_folder::data_of_user(|name| std::env::var_os(name)).map(|data| Self {
            path: data.join("indexes"),
        })
    }

    /// All indexes, by name.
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

    /// The index of that name.
    ///
    /// # Errors
    /// There is none.
    pub fn find(&self, name: &str) -> Result<PluginIndex, RegistryError> {
        let all = self.all();
        let near = nearest(name, all.iter().map(|it| it.name.as_str()));
        let mut all = all.into_iter();
        all.find(|it| it.name == name).ok_or_else(|| {
            let hint = near.map_or_else(
                || {
                    format!(
                        "to list the indexes, run: {}",
                        suggest!("plugin", "index", "list")
                    )
                },
                |near| format!("did you mean `{near}`?"),
            );
            RegistryError::Index(format!("index `{name}` not found\nhint: {hint}"))
        })
    }

    /// Adds an index: a folder of this machine, which is read where it is, or a git repository, which is cloned.
    ///
    /// # Errors
    /// The name is taken, or git cannot clone the repository.
    pub fn add(&self, name: &str, place: &str) -> Result<PluginIndex, RegistryError> {
        if !is_name(name) {
            let why = "an index name may contain only lowercase letters, digits, `_` and `-`";
            return Err(RegistryError::Index(format!(
                "invalid name `{name}`: {why}"
            )));
        }
        let index = self.at(name);
        if index.path.symlink_metadata().is_ok() {
            return Err(RegistryError::Index(format!(
                "index `{name}` already exists\nhint: to remove it, run: {}",
                suggest!("plugin", "index", "remove", name)
            )));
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
        // A name that no index has, so that nobody sees half a clone.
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

    /// Removes an index. A folder that is read where it is stays there.
    ///
    /// # Errors
    /// There is none of that name, or it cannot be removed.
    pub fn remove(&self, name: &str) -> Result<(), RegistryError> {
        let path = self.find(name)?.path;
        // This call removes a symbolic link without following it.
        std::fs::remove_dir_all(&path).map_err(|source| RegistryError::File { path, source })
    }

    /// Returns `INDEX/PLUGIN` for each plugin that is the stack `name`. Unreadable entries are skipped.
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

    /// The entry that a reference means, with its index.
    ///
    /// # Errors
    /// No index has it, or several do.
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
            Some(_) => Err(RegistryError::Index(format!(
                "plugin `{name}` is in several indexes\nhint: specify one of: {}",
                names.join(", ")
            ))),
            None => Err(unknown(name, &all)),
        }
    }
}

/// The error for a plugin that no index has.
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
    RegistryError::Index(format!(
        "plugin `{name}` not found in any index\nhint: {hint}"
    ))
}

impl PluginIndex {
    /// The name under which a key for all its plugins is kept.
    pub fn publisher(&self) -> String {
        format!("index/{}", self.name)
    }

    /// Where it comes from: a folder, or the URL of a repository.
    pub fn place(&self) -> String {
        if let Ok(folder) = std::fs::read_link(&self.path) {
            return folder.display().to_string();
        }
        let words = ["config", "--get", "remote.origin.url"].map(OsStr::new);
        let url = git(&[&self.within()[..], &words[..]].concat()).unwrap_or_default();
        url.trim().to_owned()
    }

    /// Reads the repository again; a folder is always as it is. Returns whether anything changed.
    ///
    /// # Errors
    /// git cannot reach the repository.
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

    /// The words by which git works in this index.
    fn within(&self) -> [&OsStr; 2] {
        [OsStr::new("-C"), self.path.as_os_str()]
    }

    /// The names of its plugins.
    pub fn plugins(&self) -> Vec<String> {
        let files = std::fs::read_dir(&self.path).into_iter().flatten();
        let files = files.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let names = files.filter_map(|file| file.strip_suffix(".toml").map(ToOwned::to_owned));
        let mut names: Vec<String> = names.filter(|name| is_name(name)).collect();
        names.sort();
        names
    }

    /// What it says about a plugin; none if it does not have it.
    ///
    /// # Errors
    /// The entry cannot be read.
    pub fn entry(&self, name: &str) -> Result<Option<IndexEntry>, RegistryError> {
        let file = format!("{name}.toml");
        let path = || self.path.join(&file);
        let Some(bytes) = self.read(&file, MAX_ENTRY)? else {
            return Ok(None);
        };
        let refuse = |why: &str| RegistryError::Content {
            what: path().display().to_string(),
            why: why.to_owned(),
        };
        let entry: IndexEntry =
            toml::from_slice(&bytes).map_err(|fault| refuse(fault.message()))?;
        if entry.versions.is_empty() {
            return Err(refuse("the file has no `[[versions]]`"));
        }
        if let Some(version) = entry.versions.iter().find(|it| !is_digest(&it.digest)) {
            let why = format!(
                "version `{}` has no valid `digest`: expected `sha256:` and 64 hex digits",
                version.version
            );
            return Err(refuse(&why));
        }
        Ok(Some(entry))
    }

    /// A component that lies in the index, by its digest.
    ///
    /// # Errors
    /// It is not there.
    pub fn component(&self, digest: &str, most: u64) -> Result<Vec<u8>, RegistryError> {
        let file = component_file(digest);
        self.read(&file, most)?
            .ok_or_else(|| RegistryError::Content {
                what: self.path.display().to_string(),
                why: format!("the version has no `source`, and {file} is missing"),
            })
    }

    /// The signature of a component that lies in the index; none if it has none. `ending` follows the name of the component.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn signature(&self, digest: &str, ending: &str) -> Result<Option<Vec<u8>>, RegistryError> {
        let file = format!("{}{ending}", component_file(digest));
        self.read(&file, MAX_SIGNATURE_BYTES)
    }

    /// A file of the index. A link that leads out of it is not followed.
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

/// The name of a component's file in an index.
fn component_file(digest: &str) -> String {
    let hex = digest.strip_prefix("sha256:").filter(|_| is_digest(digest));
    format!("{}.wasm", hex.unwrap_or_default())
}

impl IndexEntry {
    /// The version that is wanted, or the newest.
    ///
    /// # Errors
    /// There is none of that name.
    pub fn version(&self, wanted: Option<&str>) -> Result<&IndexVersion, RegistryError> {
        let found = match wanted {
            Some(wanted) => self.versions.iter().find(|it| it.version == wanted),
            None => self.versions.last(),
        };
        found.ok_or_else(|| {
            let known: Vec<&str> = self.versions.iter().map(|it| it.version.as_str()).collect();
            RegistryError::Index(format!(
                "version `{}` not found\nhint: available versions: {}",
                wanted.unwrap_or_default(),
                known.join(", ")
            ))
        })
    }
}

/// Runs git, and returns what it prints.
fn git(words: &[&OsStr]) -> Result<String, RegistryError> {
    let mut command = Command::new("git");
    // A hook of git that runs this program would lead it into another repository.
    for name in ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"] {
        command.env_remove(name);
    }
    let output = command.args(words).stdin(Stdio::null()).output();
    let output = output.map_err(|fault| {
        RegistryError::Index(format!(
            "cannot run git: {fault}\nhint: install git, or add a local directory as the index"
        ))
    })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let words = said(&String::from_utf8_lossy(&output.stderr));
    Err(RegistryError::Index(format!("git failed{words}")))
}

#[cfg(test)]
mod tests;
