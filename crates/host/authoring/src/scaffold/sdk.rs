//! The SDK dependency of a Rust project.

use std::path::Path;

use serde_json::json;

use crate::error::{Error, Result, cannot};

/// The Git repository of this program, if it was set at build time.
const REPOSITORY: Option<&str> = option_env!("CHAIN_REPOSITORY");

/// The line that identifies a Cargo.toml as belonging to the SDK crate.
const PACKAGE: &str = "name = \"chain-plugin-sdk\"";

/// Where a Rust project gets the SDK.
#[derive(Debug, Clone, Copy, Default)]
pub struct Sdk<'a> {
    /// The path of a local checkout, or the URL of a Git repository. Defaults to the value that `CHAIN_REPOSITORY` had when this program
    /// was built.
    pub location: Option<&'a str>,
    /// The commit that this program was built from, if it is known. It may end in `-dirty`.
    pub commit: Option<&'a str>,
}

/// Returns the TOML value for the SDK dependency in Cargo.toml. For a Git URL, returns a `git` dependency that is pinned to this program's
/// commit, if the commit is known. For a local checkout, returns a `path` dependency.
pub fn dependency(sdk: Sdk<'_>) -> Result<String> {
    let known = REPOSITORY.filter(|url| !url.is_empty());
    let location = sdk.location.or(known).ok_or(Error::NoDefaultSdk)?;
    // Use `json!` to quote the values below, because a JSON string is also a valid TOML string.
    if location.contains("://") {
        let url = json!(location);
        let commit = sdk.commit.map(|commit| commit.trim_end_matches("-dirty"));
        return Ok(match commit.filter(|commit| !commit.is_empty()) {
            Some(commit) => format!("{{ git = {url}, rev = {} }}", json!(commit)),
            None => format!(
                "{{ git = {url} }} # The default branch. To pin a commit, add rev = \"COMMIT\"."
            ),
        });
    }
    let checkout = Path::new(location);
    let is_sdk = |folder: &Path| {
        let manifest = std::fs::read_to_string(folder.join("Cargo.toml"));
        manifest.is_ok_and(|text| text.contains(PACKAGE))
    };
    let inner = checkout.join("crates/sdk");
    let folder = [checkout, &inner].into_iter().find(|folder| is_sdk(folder));
    let folder = folder.ok_or_else(|| Error::SdkNotFound(location.to_owned()))?;
    let path = folder.canonicalize().map_err(cannot("access", folder))?;
    let path = path.display().to_string();
    Ok(format!("{{ path = {} }}", json!(path)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from(location: &str, commit: Option<&str>) -> Result<String> {
        let location = Some(location);
        dependency(Sdk { location, commit })
    }

    #[test]
    fn a_repository_is_pinned_to_the_commit_of_the_build() {
        let url = "https://git.example/chain";
        let pinned = r#"{ git = "https://git.example/chain", rev = "3021653" }"#;
        for commit in ["3021653", "3021653-dirty"] {
            assert_eq!(from(url, Some(commit)).unwrap(), pinned);
        }
        for commit in [None, Some("")] {
            let value = from(url, commit).unwrap();
            let unpinned = r#"{ git = "https://git.example/chain" } # "#;
            assert!(value.starts_with(unpinned), "{value}");
        }
    }

    #[test]
    fn a_checkout_is_used_by_its_path() {
        let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");
        let by_path = from(root, Some("3021653")).unwrap();
        assert!(by_path.ends_with("/crates/sdk\" }"), "{by_path}");
        assert_eq!(from(&format!("{root}/crates/sdk"), None).unwrap(), by_path);
        assert!(from("/nowhere", None).is_err());
    }
}
