//! The flags for `spec.platform` and `spec.routes`.

use chain_model::spec::{LoadedSpec, Platform, RouteType};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use serde::de::DeserializeOwned;

#[derive(Debug, Clone, Default, Args)]
pub(super) struct PlatformFlags {
    /// Type of the cluster (default: detected)
    #[arg(long, value_name = "TYPE", value_parser = variant::<Platform>(&["kubernetes", "openshift"]))]
    platform: Option<Platform>,
    /// Objects that route external traffic
    #[arg(long, value_name = "TYPE", value_parser = variant::<RouteType>(&["Ingress", "Gateway", "Route"]))]
    routes_type: Option<RouteType>,
    /// Replace Ingresses with routes of this Gateway, e.g. infra/public
    #[arg(long, value_name = "NAME")]
    routes_gateway: Option<String>,
    /// Listener of the Gateway (default: all matching listeners)
    #[arg(long, value_name = "NAME")]
    routes_listener: Option<String>,
}

/// Parses an enum by the names that it has in `chain.yaml`.
fn variant<T>(names: &'static [&'static str]) -> impl TypedValueParser<Value = T>
where
    T: DeserializeOwned + Clone + Send + Sync + 'static,
{
    PossibleValuesParser::new(names.iter().copied())
        .try_map(|name| serde_json::from_value::<T>(name.into()))
}

impl PlatformFlags {
    /// Sets the values in the spec, and records which flag set which field.
    pub(super) fn set(&self, loaded: &mut LoadedSpec) {
        let spec = &mut loaded.file.spec;
        let routes = &mut spec.routes;
        for (field, is_set) in [
            ("platform", replace(&mut spec.platform, self.platform)),
            ("routes/type", replace(&mut routes.kind, self.routes_type)),
            (
                "routes/gateway",
                replace(&mut routes.gateway, self.routes_gateway.clone()),
            ),
            (
                "routes/listener",
                replace(&mut routes.listener, self.routes_listener.clone()),
            ),
        ] {
            if is_set {
                let flag = format!("--{}", field.replace('/', "-"));
                loaded.flags.insert(format!("/spec/{field}"), flag);
            }
        }
        if self.routes_gateway.is_some() {
            // The user passed a Gateway, so reset the route type to the value of its flag. The stored type could otherwise cause the
            // Gateway to be ignored.
            routes.kind = self.routes_type;
        }
    }
}

/// Overwrites `field` with the flag's value, if the user passed the flag. Returns whether the user passed it.
fn replace<T>(field: &mut Option<T>, flag: Option<T>) -> bool {
    flag.map(|value| field.replace(value)).is_some()
}
