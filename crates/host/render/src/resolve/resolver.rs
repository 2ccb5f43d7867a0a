//! Resolves the services of a spec in three steps: the stack, the roles of its release, and the overrides of single nodes.

use std::collections::BTreeMap;

use chain_model::spec::{ChainSpec, LoadedSpec, Service};
use chain_plugin_sdk::descriptor::{Release, Role};
use chain_runtime::{Catalog, SharedPlugin, nearest};

use super::roles::{check_roles, instances, plugin_for};
use super::service::{merged, service, stack_overrides};
use super::{ResolveError, ResolvedService, STACK_ROLE, SpecFolders, selected, service_key};
use crate::local_inputs::check_files;
use crate::options;

/// The state for resolving the services of a spec. It holds the inputs, and the intermediate results that later steps need.
pub(super) struct Resolver<'a> {
    pub loaded: &'a LoadedSpec,
    pub catalog: &'a mut Catalog,
    pub stack: &'a SharedPlugin,
    pub release_name: &'a str,
    pub release: &'a Release,
    pub folders: &'a mut SpecFolders,
    /// The chain-wide settings of each service, by service key. A node's own settings override these settings.
    pub chain_wide: BTreeMap<String, Service>,
}

impl Resolver<'_> {
    /// Resolves the options and images of the stack plugin. Also replaces local paths with their content in the parts of `spec` that the
    /// stack defines.
    pub(crate) fn stack_service(
        &mut self,
        spec: &mut ChainSpec,
    ) -> Result<ResolvedService, ResolveError> {
        let (loaded, stack) = (self.loaded, self.stack);
        check_files(loaded, stack)?;
        let descriptor = &stack.descriptor;
        self.folders
            .replace_in_kinds(loaded, descriptor, &mut spec.kinds)?;
        self.folders
            .replace_in_options(loaded, &descriptor.options, &mut spec.options, "/spec")?;
        let given = Service {
            options: spec.options.clone(),
            ..stack_overrides(loaded, spec)?
        };
        let resolved = service(
            loaded,
            "/spec",
            STACK_ROLE,
            STACK_ROLE,
            stack,
            &given,
            (&*spec, self.release_name),
        )?;
        self.chain_wide.insert(STACK_ROLE.to_owned(), given);
        Ok(resolved)
    }

    /// Resolves each instance of each role, in the order of the release.
    pub(crate) fn role_services(
        &mut self,
        spec: &ChainSpec,
    ) -> Result<Vec<ResolvedService>, ResolveError> {
        let (loaded, release, release_name) = (self.loaded, self.release, self.release_name);
        check_roles(loaded, &self.stack.descriptor, release_name, &spec.services)?;
        let mut services = Vec::new();
        for role in &release.roles {
            for (instance, mut given, pointer) in
                instances(loaded, role, spec.services.get(&role.name))?
            {
                if given.plugin.is_none() {
                    given.plugin = selected::plugin(&services, &role.name);
                }
                let plugin = self.plugin_for(role, &given, &pointer)?;
                check_files(loaded, &plugin)?;
                let schema = &plugin.descriptor.options;
                self.folders
                    .replace_in_options(loaded, schema, &mut given.options, &pointer)?;
                let is_flag = loaded.flags.contains_key(&format!("{pointer}/image"));
                super::images::merge_keys(&mut given, &plugin.descriptor, release_name, is_flag);
                let resolved = service(
                    loaded,
                    &pointer,
                    &role.name,
                    &instance,
                    &plugin,
                    &given,
                    (spec, release_name),
                )?;
                // If an option is a large JSON file, nodes inherit a copy without the `x-chain-bulk` keys. Otherwise, each node with its
                // own options would read and store the whole file again.
                given.options.extend(resolved.options.abridged.clone());
                services.push(resolved);
                self.chain_wide
                    .insert(service_key(&role.name, &instance), given);
            }
        }
        Ok(services)
    }

    /// Resolves the services that single nodes override, by node index and service key.
    pub(crate) fn node_overrides(
        &mut self,
        spec: &ChainSpec,
        stack: &ResolvedService,
        services: &[ResolvedService],
    ) -> Result<BTreeMap<(usize, String), ResolvedService>, ResolveError> {
        let mut overrides = BTreeMap::new();
        for (index, node) in spec.node_entries().iter().enumerate() {
            for (key, given) in &node.services {
                let pointer = format!("/spec/nodes/{index}/services/{key}");
                // Find the chain-wide service that the node overrides. Include the stack in the search: the stack also stores secrets for
                // nodes, and a node may supply its own secret.
                let base = std::iter::once(stack)
                    .chain(services)
                    .find(|service| service.key() == *key)
                    .ok_or_else(|| {
                        let near =
                            nearest(key, services.iter().map(|service| service.role.as_str()));
                        self.loaded.refuse(
                            &pointer,
                            format!("no service has the role `{key}`"),
                            near.map(|near| format!("did you mean `{near}`?")),
                        )
                    })?;
                let resolved = self.node_service(spec, base, given.clone(), &pointer)?;
                overrides.insert((index, key.clone()), resolved);
            }
        }
        Ok(overrides)
    }

    /// Resolves one service for one node. Applies the node's own settings (`given`) on top of the chain-wide service (`base`).
    fn node_service(
        &mut self,
        spec: &ChainSpec,
        base: &ResolvedService,
        mut given: Service,
        pointer: &str,
    ) -> Result<ResolvedService, ResolveError> {
        let (loaded, release_name) = (self.loaded, self.release_name);
        let plugin = if given.plugin.is_some() {
            let role = self
                .release
                .roles
                .iter()
                .find(|role| role.name == base.role);
            let role = role.cloned().unwrap_or_default();
            self.plugin_for(&role, &given, pointer)?
        } else {
            base.plugin.clone()
        };
        check_files(loaded, &plugin)?;
        let schema = &plugin.descriptor.options;
        super::images::merge_keys(&mut given, &plugin.descriptor, release_name, false);
        options::rename(schema, &mut given.options);
        options::remove_stored_paths(schema, &mut given.options, loaded);
        let is_same_plugin = plugin.name() == base.plugin.name();
        let mut settings = merged(self.chain_wide.get(&base.key()), &given, is_same_plugin);
        self.folders
            .replace_in_options(loaded, schema, &mut settings.options, pointer)?;
        service(
            loaded,
            pointer,
            &base.role,
            &base.instance,
            &plugin,
            &settings,
            (spec, release_name),
        )
    }

    fn plugin_for(
        &mut self,
        role: &Role,
        given: &Service,
        pointer: &str,
    ) -> Result<SharedPlugin, ResolveError> {
        plugin_for(
            self.loaded,
            self.catalog,
            self.stack,
            role,
            given,
            self.release_name,
            pointer,
        )
    }
}
