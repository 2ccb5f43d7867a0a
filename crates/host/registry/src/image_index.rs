//! Finds the plugin in an OCI image index or a Docker manifest list.

use std::collections::BTreeMap;

use chain_diagnostic::{Diagnostic, diagnostic, text};
use serde::Deserialize;

use super::error::{RegistryError, said};
use super::oci::{Blob, check_digest, layer, read_manifest_at};
use super::session::Session;
use super::source::is_digest;
use chain_runtime::component::digest_of;

/// The maximum number of manifests to download from one index.
const MAX_CANDIDATES: usize = 16;

/// A list of manifests.
#[derive(Deserialize)]
pub struct ImageIndex {
    manifests: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    digest: String,
    platform: Option<Platform>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Platform {
    os: String,
    architecture: String,
}

impl ImageIndex {
    /// Returns the component layer of the only plugin in the index.
    ///
    /// Fails unless the index has exactly one plugin, or if a manifest is missing or does not match its digest.
    pub(crate) async fn plugin_layer(
        &self,
        session: &mut Session<'_>,
    ) -> Result<Blob, RegistryError> {
        let reference = session.reference;
        let invalid = |why: Diagnostic| RegistryError::Content {
            what: format!("the image index {reference}"),
            why,
        };
        // Tools omit the platform for artifacts that are not container images.
        let candidates = self.manifests.iter().filter(|entry| {
            let platform = entry.platform.as_ref();
            platform.is_none_or(|platform| platform.architecture.starts_with("wasm"))
        });
        let digests: Vec<&str> = candidates.map(|entry| entry.digest.as_str()).collect();
        if digests.len() > MAX_CANDIDATES {
            return Err(invalid(
                diagnostic!("more than {MAX_CANDIDATES} manifests could be plugins")
                    .hint("specify the digest of the plugin's manifest"),
            ));
        }
        let mut plugins = BTreeMap::new();
        for digest in digests {
            if !is_digest(digest) {
                return Err(invalid(diagnostic!("invalid digest{}", said(digest))));
            }
            let what = format!("manifest {digest} of {reference}");
            let manifest = read_manifest_at(session, &what, digest).await?;
            let manifest = manifest.ok_or_else(|| invalid(diagnostic!("{digest} is missing")))?;
            check_digest(&what, &digest_of(&manifest), Some(digest))?;
            plugins.extend(layer(&manifest).ok().map(|layer| (digest, layer)));
        }
        match (plugins.pop_first(), plugins.len()) {
            (Some((_, layer)), 0) => Ok(layer),
            (Some((digest, _)), others) => Err(invalid(
                diagnostic!("found {} WebAssembly manifests, expected one", others + 1).hint(
                    text!(
                        "select one by digest, such as oci://{}/{}@{digest}",
                        reference.registry,
                        reference.repository
                    ),
                ),
            )),
            (None, _) => Err(invalid(diagnostic!(
                "found no manifest with a single application/wasm layer{}",
                self.platforms()
            ))),
        }
    }

    /// Lists the platforms for an error message.
    fn platforms(&self) -> String {
        let entries = self.manifests.iter();
        let names: Vec<String> = entries
            .filter_map(|entry| entry.platform.as_ref())
            .map(|platform| format!("{}/{}", platform.os, platform.architecture))
            .collect();
        if names.is_empty() {
            return String::new();
        }
        format!(" (platforms{})", said(&names.join(", ")))
    }
}
