//! The options of peers.

use chain_plugin_sdk::schema::{JsonSchema, schemars};
use fabric_service::Release;
use serde::Deserialize;

/// The peer options in the user's file.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
pub struct Options {
    /// log levels in FABRIC_LOGGING_SPEC format, such as `info` or `gossip=warning:info`; defaults to `info`
    #[schemars(length(min = 1))]
    pub logging: Option<String>,
    /// image used as the build environment when a Docker daemon builds chaincode; defaults to fabric-ccenv for the peer's release
    #[schemars(length(min = 1))]
    pub chaincode_builder: Option<String>,
    /// image used as the Go runtime when a Docker daemon builds chaincode; defaults to fabric-baseos for the peer's release
    #[schemars(length(min = 1))]
    pub chaincode_go: Option<String>,
    /// image used as the Java runtime when a Docker daemon builds chaincode; defaults to fabric-javaenv for the peer's release
    #[schemars(length(min = 1))]
    pub chaincode_java: Option<String>,
    /// image used as the Node.js runtime when a Docker daemon builds chaincode; defaults to the Node.js image for the peer's
    /// release
    #[schemars(length(min = 1))]
    pub chaincode_node: Option<String>,
}

impl Options {
    /// Returns the environment variables that override the images for Docker builds. Other images keep the peer's defaults.
    pub fn images(&self) -> impl Iterator<Item = (&'static str, &String)> {
        [
            ("CORE_CHAINCODE_BUILDER", &self.chaincode_builder),
            ("CORE_CHAINCODE_GOLANG_RUNTIME", &self.chaincode_go),
            ("CORE_CHAINCODE_JAVA_RUNTIME", &self.chaincode_java),
            ("CORE_CHAINCODE_NODE_RUNTIME", &self.chaincode_node),
        ]
        .into_iter()
        .filter_map(|(name, image)| Some((name, image.as_ref()?)))
    }

    /// The images that a Docker daemon pulls for chaincode. The defaults are those in the `core.yaml` of the release.
    pub fn docker_images(&self, release: Release) -> [String; 4] {
        let [builder, go, java, node] = match release {
            Release::V1_4 => [
                "ccenv:1.4",
                "baseos:amd64-0.4.22",
                "javaenv:1.4",
                "baseimage:amd64-0.4.22",
            ],
            Release::V2_5 => ["ccenv:2.5", "baseos:2.5", "javaenv:2.5", "nodeenv:2.5"],
            Release::V3_1 => ["ccenv:3.1", "baseos:3.1", "javaenv:2.5", "nodeenv:2.5"],
        };
        [
            (&self.chaincode_builder, builder),
            (&self.chaincode_go, go),
            (&self.chaincode_java, java),
            (&self.chaincode_node, node),
        ]
        .map(|(given, default)| {
            given
                .clone()
                .unwrap_or_else(|| format!("hyperledger/fabric-{default}"))
        })
    }

    /// Returns whether any chaincode image option is set.
    pub fn names_images(&self) -> bool {
        self.images().next().is_some()
    }
}
