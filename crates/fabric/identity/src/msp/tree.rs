//! The files in an MSP directory, with their paths and permissions.

use core::fmt;
use std::collections::BTreeSet;

use zeroize::Zeroizing;

use super::{MspError, NamedCertificate};
use crate::key::PrivateKey;

/// The mode of a world-readable file.
const PUBLIC: u32 = 0o644;
/// The mode of a private key file.
const SECRET: u32 = 0o600;

/// A file in an MSP or TLS directory.
#[derive(Clone, PartialEq, Eq)]
pub struct TreeFile {
    /// The relative path, separated by `/`.
    pub path: String,
    /// The content. It is zeroed on drop, because it may be secret.
    pub bytes: Zeroizing<Vec<u8>>,
    /// The file mode: `0600` for private keys, and `0644` otherwise.
    pub mode: u32,
    /// Whether the file must be stored in a Secret.
    pub secret: bool,
}

impl fmt::Debug for TreeFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut out = f.debug_struct("TreeFile");
        out.field("path", &self.path).field("mode", &self.mode);
        if self.secret {
            out.field("bytes", &"[redacted]").finish()
        } else {
            out.field("bytes", &String::from_utf8_lossy(&self.bytes))
                .finish()
        }
    }
}

/// Files in the order in which they were added.
#[derive(Default)]
pub(super) struct Tree {
    pub(super) files: Vec<TreeFile>,
    paths: BTreeSet<String>,
}

impl Tree {
    fn add(&mut self, file: TreeFile) -> Result<(), MspError> {
        if !self.paths.insert(file.path.clone()) {
            return Err(MspError::Duplicate(file.path));
        }
        self.files.push(file);
        Ok(())
    }

    pub(super) fn public(&mut self, path: String, text: String) -> Result<(), MspError> {
        self.add(TreeFile {
            path,
            bytes: Zeroizing::new(text.into_bytes()),
            mode: PUBLIC,
            secret: false,
        })
    }

    pub(super) fn key(&mut self, path: String, key: &PrivateKey) -> Result<(), MspError> {
        self.add(TreeFile {
            path,
            bytes: Zeroizing::new(key.to_pem().as_bytes().to_vec()),
            mode: SECRET,
            secret: true,
        })
    }

    pub(super) fn certificates(
        &mut self,
        folder: &str,
        all: &[NamedCertificate],
    ) -> Result<(), MspError> {
        for one in all {
            let fits = |byte: u8| byte.is_ascii_alphanumeric() || b"._-@".contains(&byte);
            // Reject a leading dot, because Kubernetes uses names such as `..data` in volumes.
            if one.name.is_empty() || one.name.starts_with('.') || !one.name.bytes().all(fits) {
                return Err(MspError::Name(one.name.clone()));
            }
            self.public(format!("{folder}/{}", one.file()), one.certificate.to_pem())?;
        }
        Ok(())
    }
}
