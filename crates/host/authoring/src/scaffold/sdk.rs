//! The SDK dependency of a Rust project.

use std::path::Path;

use serde_json::json;

use crate::error::{Error, Result, cannot};

/// The Git repository of this program, if it was set at build time.
const REPOSITORY: Option<&str> = option_env!("CHAIN_REPOSITORY");

/// The line that identifies the manifest of the SDK.
const PACKAGE: &str = "name = \"chain-plugin-sdk\"";

/// Returns the value of the dependency in Cargo.toml: this version's tag in a Git repository, or the path of a checkout.
pub fn dependency(sdk: Option<&str>) -> Result<String> {
    let known = REPOSITORY.filter(|url| !url.is_empty());
    let sdk = sdk.or(known).ok_or(Error::NoDefaultSdk)?;
    // A JSON string is a valid TOML string.
    if sdk.contains("://") {
        let tag = concat!("v", env!("CARGO_PKG_VERSION"));
        return Ok(format!("{{ git = {}, tag = \"{tag}\" }}", json!(sdk)));
    }
    let checkout = Path::new(sdk);
    let is_sdk = |folder: &Path| {
        let manifest = std::fs::read_to_string(folder.join("Cargo.toml"));
        manifest.is_ok_and(|text| text.contains(PACKAGE))
    };
    let inner = checkout.join("crates/sdk");
    let folder = [checkout, &inner].into_iter().find(|folder| is_sdk(folder));
    let folder = folder.ok_or_else(|| Error::SdkNotFound(sdk.to_owned()))?;
    let path = folder.canonicalize().map_err(cannot("access", folder))?;
    let path = path.display().to_string();
    Ok(format!("{{ path = {} }}", json!(path)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sdk_is_taken_by_tag_or_by_path() {
        let by_tag = dependency(Some("https://git.example/chain")).unwrap();
        let begins = r#"{ git = "https://git.example/chain", tag = "v"#;
        assert!(by_tag.starts_with(begins), "{by_tag}");

        let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");
        let by_path = dependency(Some(root)).unwrap();
        assert!(by_path.ends_with("/crates/sdk\" }"), "{by_path}");
        let crate_itself = format!("{root}/crates/sdk");
        assert_eq!(dependency(Some(&crate_itself)).unwrap(), by_path);
        assert!(dependency(Some("/nowhere")).is_err());
    }
}
