//! Checks `spec.routes`.

use chain_model::spec::names::{invalid_namespace, invalid_subdomain};
use chain_model::spec::{RouteType, Routes, SpecError};

use super::ExplicitValues;

impl ExplicitValues<'_> {
    pub(super) fn routes(&self, routes: &Routes) -> Result<(), SpecError> {
        let missing = || {
            "requires a Gateway; set routes.gateway or `--routes-gateway` to NAMESPACE/NAME"
                .to_owned()
        };
        let Some((namespace, name)) = routes.gateway_name() else {
            self.refuse_if("/spec/routes/type", || {
                (routes.route_type() == RouteType::Gateway).then(missing)
            })?;
            return self.refuse_if("/spec/routes/listener", || {
                routes.listener.is_some().then(missing)
            });
        };
        self.refuse_value("/spec/routes/gateway", name, || invalid_subdomain(name))?;
        if let Some(namespace) = namespace {
            self.refuse_value("/spec/routes/gateway", namespace, || {
                invalid_namespace(namespace)
            })?;
        }
        if let Some(listener) = &routes.listener {
            self.refuse_value("/spec/routes/listener", listener, || {
                invalid_subdomain(listener)
            })?;
        }
        Ok(())
    }
}
