//! Adds Besu plugins from other images to a node. Init containers copy the JARs into the folder from which Besu loads them.

use chain_plugin_sdk::RenderedBuilder;
use serde_json::{Value, json};

const VOLUME: &str = "besu-plugins";

/// The folder in Besu's image.
const FOLDER: &str = "/opt/besu/plugins";

/// Where the init containers mount the volume.
const TARGET: &str = "/chain-plugins";

/// A shell script that copies the JARs from the folders `$2...` to `$1`. `$0` is the error message to print if no JAR is found. If `$0` is
/// empty, finding no JAR is not an error.
const COPY: &str = r#"target=$1 found=; shift; for folder; do for jar in "$folder"/*.jar; do [ ! -f "$jar" ] || { cp -f "$jar" "$target" && found=1; } || exit; done; done; [ -n "$found" ] || [ -z "$0" ] || { echo "$0" >&2; exit 1; }"#;

/// Adds the init containers to a pod, and their volume to the container `client`.
pub fn add(pod: RenderedBuilder, client: &mut Value, images: &[String]) -> RenderedBuilder {
    let Some(fields) = client.as_object_mut().filter(|_| !images.is_empty()) else {
        return pod;
    };
    let mount = json!([{"name": VOLUME, "mountPath": FOLDER, "readOnly": true}]);
    fields.insert("volumeMounts".to_owned(), mount);
    // Also copy the JARs from the client's own image, because the mounted volume hides them.
    let own = (json!(fields.get("image")), "");
    let missing = "this image has no JAR in /plugins or /opt/besu/plugins";
    let sources = images.iter().map(|image| (json!(image), missing));
    let containers = [own].into_iter().chain(sources).enumerate();
    let containers = containers.map(|(index, (image, error))| {
        json!({
            "name": format!("{VOLUME}-{index}"),
            "image": image,
            "command": ["sh", "-c", COPY, error, TARGET, "/plugins", FOLDER],
            "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}},
            "volumeMounts": [{"name": VOLUME, "mountPath": TARGET}],
        })
    });
    pod.pod(&json!({"spec": {
        "initContainers": containers.collect::<Value>(),
        "volumes": [{"name": VOLUME, "emptyDir": {}}],
    }}))
}
