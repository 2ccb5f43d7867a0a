//! Where a project in Rust takes the SDK from.

use std::path::Path;

use anyhow::{Context as _, bail};
use serde_json::json;

/// The Git repository of this program, where its builder told it.
const REPOSITORY: Option<&str> = option_env!("CHAIN_REPOSITORY");

/// The line of its manifest by which the SDK is known.
const PACKAGE: &str = "name = \"chain-plugin-sdk\"";

/// The value of the dependency in Cargo.toml: by the tag of this version in a Git repository, or by the path of a checkout.
pub fn dependency(sdk: Option<&str>) -> anyhow::Result<String> {
    let known = REPOSITORY.filter(|url| !url.is_empty());
    let Some(sdk) = sdk.or(known) else {
        bail!(
            "this build has no default location for the SDK\nhint: pass --sdk with the path of a kubectl-chain checkout or \
             the URL of its Git repository"
        );
    };
    // Strings of JSON are strings of TOML.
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
    let Some(folder) = [checkout, inner.as_path()]
        .into_iter()
        .find(|it| is_sdk(it))
    else {
        bail!(
            "--sdk {sdk}: SDK not found\nhint: specify a kubectl-chain checkout, or the directory of the chain-plugin-sdk crate"
        );
    };
    let path = folder
        .canonicalize()
        .with_context(|| format!("cannot access {}", folder.display()))?;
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

        let root = env!("CARGO_MANIFEST_DIR");
        let by_path = dependency(Some(root)).unwrap();
        assert!(by_path.ends_with("/crates/sdk\" }"), "{by_path}");
        let crate_itself = format!("{root}/crates/sdk");
        assert_eq!(dependency(Some(&crate_itself)).unwrap(), by_path);
        assert!(dependency(Some("/nowhere")).is_err());
    }
}
