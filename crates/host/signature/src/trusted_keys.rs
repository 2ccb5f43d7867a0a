//! The keys that the user gave for indexes and publishers: what comes from there must be signed by them.
//!
//! They lie in a folder that nobody else can write to. When the file is damaged nothing is taken for unsigned: the commands that
//! need it fail.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use super::{SignatureError, Signer};
use chain_process::own_folder;

/// The file with the keys, by publisher.
const NAME: &str = "publishers.json";

/// The keys of a user.
#[derive(Debug, Clone)]
pub struct TrustedKeys {
    path: PathBuf,
}

impl TrustedKeys {
    /// Those of this user. None for one without a home.
    pub fn of_user() -> Option<Self> {
        own_folder::data_of_user(|name| std::env::var_os(name)).map(|data| Self::at(&data))
    }

    /// Those below the folder `data`.
    fn at(data: &Path) -> Self {
        Self {
            path: data.join("keys"),
        }
    }

    /// The key of the first of these publishers that has one.
    ///
    /// # Errors
    /// The keys cannot be read.
    pub fn find(&self, publishers: &[String]) -> Result<Option<Signer>, SignatureError> {
        let all = self.read().map_err(|fault| self.refuse(fault))?;
        let key = publishers.iter().find_map(|it| all.get(it));
        key.map(|key| Signer::parse(key)).transpose()
    }

    /// Gives a publisher a key in the place of the one that it has, or none.
    ///
    /// # Errors
    /// The keys cannot be read or written.
    pub fn set(&self, publisher: &str, key: Option<&Signer>) -> Result<(), SignatureError> {
        let key = key.map(ToString::to_string);
        let changed = || -> io::Result<()> {
            if self.read()?.get(publisher) == key.as_ref() {
                return Ok(());
            }
            let folder = own_folder::open_or_create(&self.path)?;
            let _alone = own_folder::lock(&self.path);
            // Somebody else may have changed them since.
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
        let read = own_folder::open(&self.path).and_then(|it| own_folder::read(&it, NAME));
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
            let publishers: Vec<String> = publishers.iter().map(|it| (*it).to_owned()).collect();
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
