//! The images of Fabric's programs. A plugin declares one default for each release, and the host selects it.

use chain_plugin_sdk::descriptor::Image;
use serde_json::{Value, json};

use crate::Release;

/// Declares one image from `repository` for each release. For the container `orderer`, the images are named `orderer` (release 2.5),
/// `orderer-1.4` and `orderer-3.1`.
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

/// Adds the keyword `x-chain-release-images` to an options schema. With this keyword, the host selects the image that matches the chain's
/// release. The plugin finds that image under the container's name.
pub fn by_release(mut options: Value, repository: &str) -> Value {
    if let Some(keywords) = options.as_object_mut() {
        // Chain files that kubectl-chain 0.3.0 or earlier wrote use this image tag for every release. Do not update this tag when the
        // default image changes.
        let former = json!({"formerDefault": format!("{repository}:2.5.16")});
        keywords.insert("x-chain-release-images".to_owned(), former);
    }
    options
}
