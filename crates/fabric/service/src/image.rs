//! The container images of Fabric's programs. A plugin declares a default image for each Fabric release. `kubectl chain` selects the image
//! that matches the chain's release.

use chain_plugin_sdk::descriptor::Image;
use serde_json::{Value, json};

use crate::Release;

/// Declares a default image from `repository` for each Fabric release. Each declaration has a name. For example, the names for the
/// container `orderer` are `orderer` (Fabric 2.5), `orderer-1.4` and `orderer-3.1`.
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

/// Adds the keyword `x-chain-release-images` to a plugin's options schema. The keyword makes `kubectl chain` select the image that matches
/// the chain's Fabric release. The plugin can then look up the selected image by container name.
pub fn by_release(mut options: Value, repository: &str) -> Value {
    if let Some(keywords) = options.as_object_mut() {
        // Declare the former default image. kubectl-chain 0.3.0 and earlier wrote this image tag into chain files, regardless of the Fabric
        // release. Do not update this tag when the default image changes.
        let former = json!({"formerDefault": format!("{repository}:2.5.16")});
        keywords.insert("x-chain-release-images".to_owned(), former);
    }
    options
}
