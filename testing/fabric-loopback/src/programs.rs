//! The folder with Fabric's programs.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Error;
use crate::process::Kind;

/// The environment variable that lists the folders, one for each release, separated as in `PATH`.
pub const VARIABLE: &str = "CHAIN_TEST_FABRIC_BIN";

/// A folder with programs of one release of Fabric, linked statically: `orderer`, `peer`,
/// `chaincode` (a chaincode server), `ccaas_builder/bin/{detect,build,release}` and `sampleconfig/`. A
/// program that no test starts may be missing; so may the builder, which 1.4 does not have.
#[derive(Clone, Debug)]
pub struct Programs {
    folder: PathBuf,
}

impl Programs {
    /// Returns the first folder in [`VARIABLE`] whose release starts with one of `releases`, such as `2.` or `3.1`.
    ///
    /// # Errors
    /// Fails if no folder has such a release, or if a folder has no `peer` that prints its version.
    pub fn from_env(releases: &[&str]) -> Result<Self, Error> {
        Self::find(&std::env::var_os(VARIABLE).unwrap_or_default(), releases)
    }

    fn find(folders: &OsStr, releases: &[&str]) -> Result<Self, Error> {
        for folder in std::env::split_paths(folders).filter(|path| !path.as_os_str().is_empty()) {
            let programs = Self::at(folder);
            let release = programs.release()?;
            if releases.iter().any(|prefix| release.starts_with(prefix)) {
                return Ok(programs);
            }
        }
        Err(Error::MissingRelease {
            variable: VARIABLE,
            releases: releases.join(" or "),
        })
    }

    /// A folder.
    pub fn at(folder: impl Into<PathBuf>) -> Self {
        Self {
            folder: folder.into(),
        }
    }

    /// The folder.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The release that `peer version` prints, such as `2.5.16`.
    ///
    /// # Errors
    /// When there is no peer, or it does not say.
    pub fn release(&self) -> Result<String, Error> {
        let output = Command::new(self.program(Kind::Peer)?)
            .arg("version")
            .env_clear()
            .output()
            .map_err(|source| Error::Tool {
                tool: "peer version",
                source,
            })?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        text.lines()
            .find_map(|line| line.trim().strip_prefix("Version: "))
            // All releases except 1.4 print it with a `v` in front.
            .map(|version| version.trim_start_matches('v').to_owned())
            .ok_or(Error::Release(text))
    }

    /// A program, which must be there.
    pub(crate) fn program(&self, kind: Kind) -> Result<PathBuf, Error> {
        let path = self.folder.join(kind.program());
        if path.is_file() {
            Ok(path)
        } else {
            Err(Error::Program { path })
        }
    }

    /// The sample configuration, which is also in the images.
    pub(crate) fn configuration(&self) -> PathBuf {
        self.folder.join("sampleconfig")
    }

    /// The external builder for chaincode as a service.
    pub(crate) fn builder(&self) -> PathBuf {
        self.folder.join("ccaas_builder")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_programs_are_an_error() {
        let error = Programs::find(OsStr::new(""), &["2.5"]).unwrap_err();
        assert!(matches!(error, Error::MissingRelease { .. }), "{error}");
        let error = Programs::find(OsStr::new("/nonexistent"), &["2.5"]).unwrap_err();
        assert!(matches!(error, Error::Program { .. }), "{error}");
    }
}
