//! Reads secret options from environment variables.

use chain_plugin_sdk::descriptor::Descriptor;
use serde_json::json;

use super::chosen::{plugin_name, single_service};
use chain_model::spec::{ChainSpec, Services};
use chain_render::options::properties;
use chain_runtime::Catalog;
use chain_runtime::flags::kebab;
use chain_runtime::keywords::is_secret;

/// Sets each secret option that has no value in the spec from its environment variable.
pub(super) fn from_environment(
    spec: &mut ChainSpec,
    stack: &Descriptor,
    catalog: &mut Catalog,
) -> anyhow::Result<()> {
    let release = spec
        .release
        .clone()
        .unwrap_or_else(|| stack.default_release.clone());
    let roles: Vec<String> = stack
        .releases
        .get(&release)
        .map(|release| release.roles.iter().map(|role| role.name.clone()).collect())
        .unwrap_or_default();
    for (option, _) in properties(&stack.options).filter(|(_, schema)| is_secret(schema)) {
        let variable = variable(chain_render::resolve::STACK_ROLE, option);
        if !has_secret(&spec.options, option) && std::env::var_os(&variable).is_some() {
            spec.options.insert(format!("{option}Env"), json!(variable));
        }
    }
    for role in roles {
        let name = plugin_name(spec, stack, &role, catalog).ok().flatten();
        let Some(plugin) = name.and_then(|name| catalog.find_for(spec, &name).ok()) else {
            continue;
        };
        for (option, _) in
            properties(&plugin.descriptor.options).filter(|(_, schema)| is_secret(schema))
        {
            let variable = variable(&role, option);
            let given = match spec.services.get(&role) {
                Some(Services::One(service)) => has_secret(&service.options, option),
                Some(Services::Many(_)) => true,
                _ => false,
            };
            if !given && std::env::var_os(&variable).is_some() {
                single_service(&mut spec.services, &role)?
                    .options
                    .insert(format!("{option}Env"), json!(variable));
            }
        }
    }
    Ok(())
}

/// Returns whether a secret option is already set in any of its three forms: `OPTION`, `OPTIONFile` or `OPTIONEnv`.
fn has_secret(options: &serde_json::Map<String, serde_json::Value>, option: &str) -> bool {
    ["", "File", "Env"]
        .iter()
        .any(|suffix| options.contains_key(&format!("{option}{suffix}")))
}

/// Returns the environment variable of a secret option: `CHAIN_<ROLE>_<OPTION>`.
pub(super) fn variable(role: &str, option: &str) -> String {
    format!("CHAIN_{}_{}", kebab(role), kebab(option))
        .replace('-', "_")
        .to_ascii_uppercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_are_spelled_as_kubectl_spells_them() {
        assert_eq!(kebab("passwordFile"), "password-file");
        assert_eq!(kebab("state_db"), "state-db");
        assert_eq!(
            variable("state-db", "passwordFile"),
            "CHAIN_STATE_DB_PASSWORD_FILE"
        );
    }
}
