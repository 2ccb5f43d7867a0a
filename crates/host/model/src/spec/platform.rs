//! The settings that adapt a chain to its clusters: `platform` and `routes`.

use serde::{Deserialize, Serialize};

use super::ChainSpec;

/// The type of a cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Platform {
    /// Pods set their user and group IDs.
    #[default]
    Kubernetes,
    /// The cluster assigns user and group IDs.
    OpenShift,
}

/// The API that routes external traffic to the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RouteType {
    /// Ingresses, as plugins render them.
    Ingress,
    /// `HTTPRoute` and `TLSRoute` of the Gateway API.
    Gateway,
    /// `Route` of `route.openshift.io`.
    Route,
}

/// Which objects replace the Ingresses that plugins render.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Routes {
    /// See [`Routes::route_type`].
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub kind: Option<RouteType>,
    /// The Gateway, as `NAME` or `NAMESPACE/NAME`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gateway: Option<String>,
    /// The Gateway's listener; all matching listeners when absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listener: Option<String>,
}

impl Routes {
    /// Returns the type, which defaults to `Gateway` if a Gateway is named, and otherwise to `Ingress`.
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

    /// Like [`ChainSpec::platforms`], for changing the settings.
    pub fn platforms_mut(&mut self) -> impl Iterator<Item = (&str, &mut Option<Platform>)> {
        let others = self.clusters.iter_mut();
        let others = others.map(|(name, entry)| (name.as_str(), &mut entry.platform));
        std::iter::once(("", &mut self.platform)).chain(others)
    }
}
