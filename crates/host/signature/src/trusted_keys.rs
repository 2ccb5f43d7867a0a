//! The keys that the user trusts for indexes and publishers. Plugins from these sources must be signed with the matching key.
//!
//! The keys are stored in a folder that other users cannot write to. If the file is damaged, the commands that need it fail instead of
//! accepting unsigned plugins.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use super::{SignatureError, Signer};
use chain_process::own_folder;

/// The file that maps publishers to keys.
const NAME: &str = "publishers.json";

/// A user's trusted keys.
#[derive(Debug, Clone)]
pub struct TrustedKeys {
    path: PathBuf,
}

impl TrustedKeys {
    /// Returns the current user's keys, or `None` if the user has no home directory.
    pub fn of_user() -> Option<Self> {
        own_folder::data_of_user(|name| std::env::var_os(name)).map(|data| Self::at(&data))
    }

    /// Returns the keys that are stored under the folder `data`.
    fn at(data: &Path) -> Self {
        Self {
            path: data.join("keys"),
        }
    }

    /// Returns the key of the first publisher in `publishers` that has a key. Fails if the keys cannot be read.
    pub fn find(&self, publishers: &[String]) -> Result<Option<Signer>, SignatureError> {
        let all = self.read().map_err(|fault| self.refuse(fault))?;
        let key = publishers.iter().find_map(|publisher| all.get(publisher));
        key.map(|key| Signer::parse(key)).transpose()
    }

    /// Sets a publisher's key, or removes it if `key` is `None`.
    pub fn set(&self, publisher: &str, key: Option<&Signer>) -> Result<(), SignatureError> {
        let key = key.map(ToString::to_string);
        let changed = || -> io::Result<()> {
            if self.read()?.get(publisher) == key.as_ref() {
                return Ok(());
            }
            let folder = own_folder::open_or_create(&self.path)?;
            let _alone = own_folder::lock(&self.path);
            // Read again under the lock, because another process may have changed the keys.
            let mut all = self.read()?;
            match key {
                Some(key) => all.insert(publisher.to_owned(), key),
                None => all.remove(publisher),
            };
            own_folder::replace(&folder, NAME, &[&serde_json::to_vec_pretty(&all)?])
        };
        changed().map_err(|fault| self.refuse(fault))
    }

    fn read(&self) -> io::Result<BTreeMap<String, String>> {
        let read = own_folder::open(&self.path).and_then(|folder| own_folder::read(&folder, NAME));
        match read {
            Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
            Err(fault) if fault.kind() == io::ErrorKind::NotFound => Ok(BTreeMap::new()),
            Err(fault) => Err(fault),
        }
    }

    fn refuse(&self, source: io::Error) -> SignatureError {
        SignatureError::Store {
            path: self.path.join(NAME),
            source,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_holds_until_it_is_replaced_or_taken_back() {
        let data = tempfile::tempdir().unwrap();
        let keys = TrustedKeys::at(data.path());
        let key = Signer::parse(super::super::minisign::tests::KEY).unwrap();
        let other = Signer::parse(super::super::cosign::tests::KEY).unwrap();
        let of = |publishers: &[&str]| {
            let publishers: Vec<String> = publishers
                .iter()
                .map(|publisher| (*publisher).to_owned())
                .collect();
            keys.find(&publishers).unwrap()
        };
        keys.set("index/acme", None).unwrap();
        assert!(!keys.path.exists(), "there was nothing to forget");
        keys.set("index/acme", Some(&key)).unwrap();
        keys.set("https://plugins.example", Some(&other)).unwrap();
        assert_eq!(of(&["index/acme", "https://plugins.example"]), Some(key));
        assert_eq!(
            of(&["index/other", "https://plugins.example"]),
            Some(other.clone())
        );
        assert_eq!(of(&["index/other"]), None);
        keys.set("index/acme", Some(&other)).unwrap();
        assert_eq!(of(&["index/acme"]), Some(other));
        keys.set("index/acme", None).unwrap();
        assert_eq!(of(&["index/acme"]), None);

        std::fs::write(keys.path.join(NAME), "{").unwrap();
        assert!(keys.find(&["index/acme".to_owned()]).is_err());
    }
}
