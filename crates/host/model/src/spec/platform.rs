//! The settings that adapt a chain to its clusters: `platform` and `routes`.

// Allow names without backticks in doc comments, because the field comments become descriptions in the JSON schema.
#![allow(clippy::doc_markdown)]

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ChainSpec;

/// The type of a cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Platform {
    /// Pods set their user and group IDs.
    #[default]
    Kubernetes,
    /// The cluster assigns user and group IDs.
    OpenShift,
}

/// The API that routes external traffic to the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RouteType {
    /// Ingresses, as plugins render them.
    Ingress,
    /// `HTTPRoute` and `TLSRoute` of the Gateway API.
    Gateway,
    /// `Route` of `route.openshift.io`.
    Route,
}

/// Which objects replace the Ingresses that plugins render.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Routes {
    /// `Gateway` creates HTTPRoutes and TLSRoutes, and `Route` creates OpenShift Routes; defaults to `Gateway` if `gateway` is set,
    /// otherwise to `Ingress`
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"Route")]
    pub kind: Option<RouteType>,
    /// existing Gateway that the routes attach to, as NAME or NAMESPACE/NAME
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"infra/public")]
    pub gateway: Option<String>,
    /// listener of the Gateway; defaults to all matching listeners
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"https")]
    pub listener: Option<String>,
}

impl Routes {
    /// Returns the route type. If the user set no type, returns `Gateway` when `gateway` is set, and `Ingress` when it is not.
    pub fn route_type(&self) -> RouteType {
        self.kind.unwrap_or(match self.gateway {
            Some(_) => RouteType::Gateway,
            None => RouteType::Ingress,
        })
    }

    /// Returns the namespace of the Gateway, if it is given, and the Gateway's name.
    pub fn gateway_name(&self) -> Option<(Option<&str>, &str)> {
        let gateway = self.gateway.as_deref()?;
        Some(match gateway.split_once('/') {
            Some((namespace, name)) => (Some(namespace), name),
            None => (None, gateway),
        })
    }
}

impl ChainSpec {
    /// Returns the platform setting of each cluster. The primary cluster has the name "".
    pub fn platforms(&self) -> impl Iterator<Item = (&str, Option<Platform>)> {
        let others = self.clusters.iter();
        let others = others.map(|(name, entry)| (name.as_str(), entry.platform));
        std::iter::once(("", self.platform)).chain(others)
    }

    /// Like [`ChainSpec::platforms`], but returns mutable references.
    pub fn platforms_mut(&mut self) -> impl Iterator<Item = (&str, &mut Option<Platform>)> {
        let others = self.clusters.iter_mut();
        let others = others.map(|(name, entry)| (name.as_str(), &mut entry.platform));
        std::iter::once(("", &mut self.platform)).chain(others)
    }
}
