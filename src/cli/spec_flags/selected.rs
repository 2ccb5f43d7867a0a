//! Handles the flags of a role whose plugin depends on the content of an input file. That file is read only later, when the spec is
//! resolved.

use std::collections::BTreeMap;

use chain_model::spec::ChainSpec;
use chain_plugin_sdk::descriptor::Descriptor;
use chain_render::options::properties;
use chain_render::resolve::SELECTS;
use chain_runtime::Catalog;
use chain_runtime::flags::kebab;

/// Finds a plugin from which to take the type of `option`, while the actual plugin of `role` is still unknown. This applies if the spec
/// names no plugin, and an input file in the spec or in `flags` will select it. Returns any plugin of the role that has the option. When
/// the spec is resolved, the option is checked against the actual plugin.
pub(super) fn plugin_with_option(
    spec: &ChainSpec,
    flags: &BTreeMap<String, Vec<String>>,
    (role, option): (&str, &str),
    stack: &Descriptor,
    catalog: &Catalog,
) -> Option<Descriptor> {
    let services = |role: &str| {
        spec.services
            .get(role)
            .map(chain_model::spec::Services::instances)
            .unwrap_or_default()
    };
    let selects = |plugin: &Descriptor| {
        properties(&plugin.options).any(|(name, schema)| {
            schema
                .get(SELECTS)
                .is_some_and(|rules| rules.get(role).is_some())
                && (flags.contains_key(&format!("{}-{}", kebab(&plugin.role), kebab(name)))
                    || services(&plugin.role)
                        .iter()
                        .any(|service| service.options.contains_key(name)))
        })
    };
    let roles = stack.releases.values().flat_map(|release| &release.roles);
    let mut plugins = roles.flat_map(|other| catalog.of_role(&stack.stack, &other.name));
    if services(role)
        .iter()
        .any(|service| service.plugin.is_some())
        || !plugins.any(|plugin| selects(&plugin.descriptor))
    {
        return None;
    }
    let mut candidates = catalog
        .of_role(&stack.stack, role)
        .map(|plugin| &plugin.descriptor);
    candidates
        .find(|plugin| properties(&plugin.options).any(|(name, _)| name == option))
        .cloned()
}
