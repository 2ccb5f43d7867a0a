//! Locates the Fabric binaries.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Error;
use crate::process::Kind;

/// The environment variable that lists one folder of Fabric binaries per release, separated as in `PATH`.
pub const VARIABLE: &str = "CHAIN_TEST_FABRIC_BIN";

/// A folder with the statically linked binaries of one Fabric release.
///
/// It contains `orderer`, `peer`, `chaincode` (a chaincode server), `ccaas_builder/bin/{detect,build,release}` and `sampleconfig/`. A
/// binary may be missing if no test starts it. The builder may also be missing, because Fabric 1.4 does not have one.
#[derive(Clone, Debug)]
pub struct Programs {
    folder: PathBuf,
}

impl Programs {
    /// Searches the folders in [`VARIABLE`], and returns the first folder that has a suitable Fabric release. `releases` lists the accepted
    /// version prefixes, such as `2.` or `3.1`.
    ///
    /// Fails if no folder has such a release, or if `peer version` does not work in one of the folders.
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

    /// Uses the binaries in `folder`, without checking that they exist.
    pub fn at(folder: impl Into<PathBuf>) -> Self {
        Self {
            folder: folder.into(),
        }
    }

    /// Returns the folder that contains the binaries.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the release that `peer version` prints, such as `2.5.16`. Fails if `peer` is missing or prints no version.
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
            // Remove the `v` before the version number. Every Fabric release except 1.4 prints that prefix.
            .map(|version| version.trim_start_matches('v').to_owned())
            .ok_or(Error::Release(text))
    }

    /// Returns the path of a binary. Fails if the file is missing.
    pub(crate) fn program(&self, kind: Kind) -> Result<PathBuf, Error> {
        let path = self.folder.join(kind.program());
        if path.is_file() {
            Ok(path)
        } else {
            Err(Error::Program { path })
        }
    }

    /// Returns the folder of the sample configuration, which the container images also include.
    pub(crate) fn configuration(&self) -> PathBuf {
        self.folder.join("sampleconfig")
    }

    /// Returns the folder of the external builder for chaincode as a service.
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
