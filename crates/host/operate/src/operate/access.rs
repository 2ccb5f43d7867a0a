//! Decides which containers, ports and TLS keys the steps of an operation may use.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::Operation;

use super::failure;
use crate::run_state::ServiceView;
use crate::service::ResolvedService;
use chain_model::tls::{Identity, TlsSettings};
use chain_runtime::GuestView as _;
use chain_runtime::contract::Ref;
use chain_runtime::contract::operate::Failure;

/// The containers and ports that the steps of an operation may use.
pub(super) struct AllowedTargets {
    pub containers: BTreeSet<String>,
    pub ports: BTreeMap<String, u16>,
}

impl AllowedTargets {
    /// Computes the containers and ports that an operation may use.
    ///
    /// By default, the plugin may use only its own main container, and only if no other plugin shares that container. The user can allow
    /// other containers by granting `exec:<container>`.
    ///
    /// A port is allowed in three cases: only this plugin declares the port number, the port is open to clients, or the port lists this
    /// plugin's role among its operators.
    pub(super) fn new(
        service: &ResolvedService,
        services: &[ResolvedService],
        operation: &Operation,
        granted: &BTreeSet<String>,
    ) -> Self {
        // Ignore the ports and containers of other add-ons. Otherwise, an add-on could hide a port or container of another plugin by using
        // the same name.
        let visible = || {
            let all = services.iter();
            all.filter(|other| !other.is_addon() || other.key() == service.key())
        };
        let others = || visible().filter(|other| other.key() != service.key());
        let own = service.plugin.descriptor.container.clone();
        let own_alone = others().all(|other| other.plugin.descriptor.container != own);
        let containers = operation
            .exec
            .iter()
            .filter(|name| {
                (**name == own && own_alone) || granted.contains(&format!("exec:{name}"))
            })
            .cloned()
            .collect();
        let own_ports = service.plugin.descriptor.ports.iter().filter(|port| {
            others()
                .flat_map(|other| &other.plugin.descriptor.ports)
                .all(|theirs| theirs.number != port.number && theirs.name != port.name)
        });
        let open = visible()
            .flat_map(|other| &other.plugin.descriptor.ports)
            .filter(|port| port.reach == "clients" || port.operators.contains(&service.role));
        let ports = own_ports
            .chain(open)
            .map(|port| (port.name.clone(), port.number))
            .collect();
        Self { containers, ports }
    }
}

/// Resolves the TLS settings of a request. The plugin passes only a reference to the client key, and the host loads the key, so the
/// plugin never sees it.
pub(super) fn settings(
    tls: &chain_runtime::contract::operate::Tls,
    view: &ServiceView,
) -> Result<TlsSettings, Failure> {
    let bytes = |from: &Ref| {
        view.kept(from)
            .map_err(|why| failure("forbidden", why))?
            .ok_or_else(|| {
                failure(
                    "not-found",
                    format!(
                        "secret `{}` of {} for {} is not available to this operation; list it under `secrets` in the descriptor",
                        from.name, from.role, from.subject
                    ),
                )
            })
    };
    let identity = match &tls.identity {
        Some((certificates, key)) => Some(Identity {
            certificates: bytes(certificates)?,
            key: bytes(key)?,
        }),
        None => None,
    };
    Ok(TlsSettings {
        server_name: tls.server_name.clone(),
        roots: tls.roots.clone(),
        identity,
    })
}
