//! Looks up the stack, plugins and services that a spec selects.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail};
use chain_plugin_sdk::descriptor::Descriptor;

use chain_diagnostic::{diagnostic, suggest, text};
use chain_model::spec::{ChainSpec, Service, Services};
use chain_registry::index::PluginIndexes;
use chain_render::resolve::{STACK_ROLE, outside, release_hint};
use chain_runtime::flags::kebab;
use chain_runtime::{Catalog, PluginError, is_file_name};

/// Returns the service of `role`, and adds one if the role has none. Fails if the role has several services.
pub(crate) fn single_service<'a>(
    services: &'a mut BTreeMap<String, Services>,
    role: &str,
) -> anyhow::Result<&'a mut Service> {
    let entry = services
        .entry(role.to_owned())
        .or_insert_with(|| Services::One(Box::default()));
    if let Services::Name(name) = entry {
        *entry = Services::One(Box::new(Service {
            plugin: Some(name.clone()),
            ..Service::default()
        }));
    }
    match entry {
        Services::One(service) => Ok(service),
        _ => bail!(
            "role `{role}` has several services; edit them in the file instead of using flags"
        ),
    }
}

/// Returns the stack that the spec names, or else the first stack in the catalog.
pub(super) fn stack_of(spec: &ChainSpec, catalog: &mut Catalog) -> anyhow::Result<Descriptor> {
    let name = match &spec.stack {
        Some(name) => name.clone(),
        None => catalog
            .stacks()
            .next()
            .map(|plugin| plugin.descriptor.stack.clone())
            .context("this build has no stack; pass one with --stack ./stack.wasm")?,
    };
    let plugin = if is_file_name(&name) {
        catalog.find_for(spec, &name)?
    } else {
        let found = outside::stack(&name, &spec.plugins, catalog);
        if let Err(PluginError::UnknownStack { .. }) = &found
            && let Some(hint) = install_hint(&name)
        {
            bail!(diagnostic!("stack `{name}` is not installed").hint(&hint));
        }
        found?
    };
    Ok(plugin.descriptor.clone())
}

/// Converts the user's input (`typed`) to a stack name. The user may type the name of a stack's default plugin instead of the stack's name.
/// However, a stack with exactly that name takes precedence, whether it is in the catalog or in a plugin index. This conversion is never
/// used for names in files, because a file may refer to a stack that is not installed.
pub fn stack_name(typed: &str, catalog: &Catalog) -> String {
    catalog
        .stack_with_default(typed)
        .filter(|_| catalog.stack(typed).is_err() && install_hint(typed).is_none())
        .unwrap_or_else(|| typed.to_owned())
}

/// Returns how to install the stack `name`, if one of the user's indexes has it. Reads only local files.
pub fn install_hint(name: &str) -> Option<String> {
    match PluginIndexes::of_user()?.stacks_named(name).as_slice() {
        [] => None,
        [only] => Some(format!(
            "to install it, run: {}",
            suggest!("plugin", "install", only.as_str())
        )),
        several => Some(format!(
            "choose one of {}, and run: {}",
            several.join(", "),
            suggest!("plugin", "install", "INDEX/NAME")
        )),
    }
}

/// Returns the plugin that is selected for `role`. `flag` is the flag that sets an option of this plugin. Returns `None` if the plugin is
/// not in the catalog. That error is reported later, when the spec is resolved, together with the place that named the plugin.
pub(super) fn plugin_of(
    spec: &ChainSpec,
    stack: &Descriptor,
    role: &str,
    flag: &str,
    catalog: &mut Catalog,
) -> anyhow::Result<Option<Descriptor>> {
    if role == STACK_ROLE {
        return Ok(Some(stack.clone()));
    }
    let name = plugin_name(spec, stack, role, catalog)?;
    if let Some(name) = name {
        return match catalog.find_for(spec, &name) {
            Ok(plugin) => Ok(Some(plugin.descriptor.clone())),
            Err(PluginError::Unknown { .. }) => Ok(None),
            Err(fault) => Err(fault.into()),
        };
    }
    let known: Vec<String> = catalog
        .of_role(&stack.stack, role)
        .map(|plugin| format!("--{} {}", kebab(role), plugin.name()))
        .collect();
    bail!(
        diagnostic!("--{flag}: the chain has no plugin for the role `{role}`")
            .hint(text!("choose one: {}", known.join(" or ")))
    )
}

/// Returns the name of the plugin that fills `role`, if any.
pub(super) fn plugin_name(
    spec: &ChainSpec,
    stack: &Descriptor,
    role: &str,
    catalog: &Catalog,
) -> anyhow::Result<Option<String>> {
    let chosen = spec
        .services
        .get(role)
        .and_then(|services| services.instances().into_iter().next())
        .and_then(|service| service.plugin);
    let release = spec.release.as_ref().unwrap_or(&stack.default_release);
    let Some(known) = stack.releases.get(release) else {
        bail!(
            diagnostic!("stack `{}` has no release `{release}`", stack.stack)
                .hint(release_hint(stack, release, catalog))
        );
    };
    let default = || {
        let role = known.roles.iter().find(|known| known.name == role)?;
        Some(role.default.clone())
    };
    let name = chosen.or_else(default);
    Ok(name.filter(|name| !name.is_empty() && name != "none"))
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use chain_runtime::Plugin;

    use super::*;

    #[test]
    fn a_default_plugin_names_its_stack_unless_a_stack_has_that_name() {
        let mut catalog = Catalog::built_in().unwrap();
        for (typed, stack) in [
            ("besu", "evm"),
            ("goquorum", "quorum"),
            ("evm", "evm"),
            ("tessera", "tessera"),
            ("", ""),
        ] {
            assert_eq!(stack_name(typed, &catalog), stack);
        }
        let error = catalog.stack("besu").unwrap_err().with_hints();
        assert!(error.ends_with("did you mean `evm`?"), "{error}");

        let descriptor = r#"{"name": "acme", "stack": "besu"}"#;
        catalog.add(Plugin::built_in(descriptor, "sha256:0", &[]).unwrap());
        assert_eq!(stack_name("besu", &catalog), "besu");
    }
}
