//! The images of Fabric's programs. A plugin declares one default for each release, and the host selects it.

use chain_plugin_sdk::descriptor::Image;
use serde_json::{Value, json};

use crate::Release;

/// Declares the images of `repository`: `orderer` for release 2.5, `orderer-1.4` and `orderer-3.1`.
pub fn images(container: &str, repository: &str) -> Vec<Image> {
    let image = |name, release: Release| Image {
        name,
        default: format!("{repository}:{}", release.tag()),
    };
    vec![
        image(container.to_owned(), Release::V2_5),
        image(format!("{container}-1.4"), Release::V1_4),
        image(format!("{container}-3.1"), Release::V3_1),
    ]
}

/// Adds a keyword to an options schema. The keyword makes the host pass the image for the chain's release under the container's name.
pub fn by_release(mut options: Value, repository: &str) -> Value {
    if let Some(keywords) = options.as_object_mut() {
        // Files from kubectl-chain 0.3.0 and earlier use this tag for every release. Keep it unchanged when the default changes.
        let former = json!({"formerDefault": format!("{repository}:2.5.16")});
        keywords.insert("x-chain-release-images".to_owned(), former);
    }
    options
}
