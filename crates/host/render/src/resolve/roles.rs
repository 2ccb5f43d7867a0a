//! Resolves the roles of a release to their instances and plugins.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::{Descriptor, Release, Role};

use super::outside::not_installed;
use super::{ResolveError, STACK_ROLE};
use chain_model::spec::{LoadedSpec, Service, Services};
use chain_runtime::{Catalog, PluginError, SharedPlugin, fits_release, is_made_for, nearest};

/// Checks that the release has all roles that the spec names.
pub(super) fn check_roles(
    loaded: &LoadedSpec,
    stack: &Descriptor,
    release: &str,
    given: &BTreeMap<String, Services>,
) -> Result<(), ResolveError> {
    let roles = |of: &Release| -> Vec<String> {
        let roles = of.roles.iter();
        roles.map(|role| role.name.clone()).collect()
    };
    let own = stack.releases.get(release).map(roles).unwrap_or_default();
    for role in given.keys().filter(|role| *role != STACK_ROLE) {
        if !own.contains(role) {
            let names: Vec<&str> = own.iter().map(String::as_str).collect();
            let others = stack.releases.iter();
            let others = others.filter(|(_, other)| roles(other).contains(role));
            let others: Vec<&str> = others.map(|(name, _)| name.as_str()).collect();
            if !others.is_empty() {
                let message = format!(
                    "release {release} of stack `{}` has no role `{role}`: it belongs to release {}",
                    stack.stack,
                    others.join(", ")
                );
                let hint = format!(
                    "use `--release {}`, or remove the role; roles in release {release}: {}",
                    others.join("` or `--release "),
                    names.join(", ")
                );
                let pointer = format!("/spec/services/{role}");
                return Err(loaded.refuse(&pointer, message, Some(hint)).into());
            }
            let hint = nearest(role, names.iter().copied()).map_or_else(
                || format!("known roles: {}", names.join(", ")),
                |near| format!("did you mean `{near}`?"),
            );
            return Err(loaded
                .refuse(
                    &format!("/spec/services/{role}"),
                    format!("unknown role `{role}`"),
                    Some(hint),
                )
                .into());
        }
    }
    Ok(())
}

/// Returns the instances of a role, each with its name, its entry in the spec, and the JSON pointer of that entry.
pub(super) fn instances(
    loaded: &LoadedSpec,
    role: &Role,
    given: Option<&Services>,
) -> Result<Vec<(String, Service, String)>, ResolveError> {
    let pointer = format!("/spec/services/{}", role.name);
    let mut all = given.map(Services::instances).unwrap_or_default();
    let many = matches!(given, Some(Services::Many(_)));
    if given.is_none() && !role.default.is_empty() {
        all.push(Service::default());
    }
    let none = |service: &Service| service.plugin.as_deref() == Some("none");
    if all.len() == 1 && all.iter().all(none) && role.count != "one" && !role.count.is_empty() {
        return Ok(Vec::new());
    }
    let fault = match (role.count.as_str(), all.len()) {
        ("" | "one", 0) => Some(format!("role `{}` needs a plugin", role.name)),
        ("" | "one" | "optional", 2..) => Some(format!(
            "role `{}` has {} services, but allows only one",
            role.name,
            all.len()
        )),
        _ => None,
    };
    if let Some(message) = fault {
        return Err(loaded.refuse(&pointer, message, None).into());
    }
    let alone = all.len() == 1;
    let mut seen = std::collections::BTreeSet::new();
    all.into_iter()
        .enumerate()
        .map(|(index, service)| {
            let place = if many {
                format!("{pointer}/{index}")
            } else {
                pointer.clone()
            };
            let instance = match &service.name {
                Some(name) => name.clone(),
                None if alone => role.name.clone(),
                None => {
                    return Err(loaded
                        .refuse(
                            &place,
                            format!(
                                "role `{}` has several services, so each needs a `name`",
                                role.name
                            ),
                            None,
                        )
                        .into());
                }
            };
            if !seen.insert(instance.clone()) {
                return Err(loaded
                    .refuse(&place, format!("two services are named `{instance}`"), None)
                    .into());
            }
            Ok((instance, service, place))
        })
        .collect()
}

/// Finds a plugin for a stored spec that names the plugin by file path. Searches the builds in `spec.plugins` instead of opening the file.
/// Earlier releases stored such a path when a node had its own plugin.
fn recorded_for_path(
    spec: &chain_model::spec::ChainSpec,
    catalog: &Catalog,
    role: &Role,
    path: &str,
) -> Option<SharedPlugin> {
    let stem = std::path::Path::new(path).file_stem()?;
    if stem == path || spec.user_names_plugin(path) {
        return None;
    }
    let recorded = spec
        .plugins
        .iter()
        .filter_map(|pin| catalog.known(&pin.name).ok());
    let mut builds: Vec<_> = recorded
        .filter(|build| build.descriptor.role == role.name)
        .collect();
    if builds.len() > 1 {
        builds.retain(|build| stem == build.name());
    }
    builds.pop()
}

/// Returns the plugin that the spec names for a role, or the default plugin. It must support this stack, role and release.
pub(super) fn plugin_for(
    loaded: &LoadedSpec,
    catalog: &mut Catalog,
    stack: &SharedPlugin,
    role: &Role,
    given: &Service,
    release: &str,
    pointer: &str,
) -> Result<SharedPlugin, ResolveError> {
    let name = given.plugin.clone().unwrap_or_else(|| role.default.clone());
    let stack_name = &stack.descriptor.stack;
    let candidates = |catalog: &Catalog| -> Vec<String> {
        catalog
            .of_role(stack_name, &role.name)
            .map(|plugin| plugin.name().to_owned())
            .collect()
    };
    if name.is_empty() {
        let hint = format!("known plugins: {}", candidates(catalog).join(", "));
        return Err(loaded
            .refuse(
                pointer,
                format!("role `{}` needs a plugin", role.name),
                Some(hint),
            )
            .into());
    }
    let spec = &loaded.file.spec;
    let found = catalog
        .find_for(spec, &name)
        .or_else(|error| recorded_for_path(spec, catalog, role, &name).ok_or(error));
    let plugin = match found {
        Ok(plugin) => plugin,
        Err(PluginError::Unknown { .. }) => {
            let listed = loaded
                .file
                .spec
                .plugins
                .iter()
                .find(|entry| entry.name == name);
            if let Some(listed) = listed {
                return Err(not_installed(listed).into());
            }
            let known = candidates(catalog);
            let hint = nearest(&name, known.iter().map(String::as_str)).map_or_else(
                || {
                    if known.is_empty() {
                        "no known plugin has this role; specify a .wasm file".to_owned()
                    } else {
                        format!(
                            "known plugins for `{}`: {}; add others with the `plugin install` command",
                            role.name,
                            known.join(", ")
                        )
                    }
                },
                |near| format!("did you mean `{near}`?"),
            );
            return Err(loaded
                .refuse(
                    pointer,
                    format!("unknown plugin `{name}` for role `{}`", role.name),
                    Some(hint),
                )
                .into());
        }
        Err(fault) => return Err(fault.into()),
    };
    let descriptor = &plugin.descriptor;
    if !is_made_for(descriptor, &stack.descriptor) || descriptor.role != role.name {
        let filled = if descriptor.role.is_empty() {
            "is a stack plugin".to_owned()
        } else {
            format!("has role `{}`", descriptor.role)
        };
        return Err(loaded
            .refuse(
                pointer,
                format!(
                    "plugin `{name}` of stack `{}` {filled}, so it cannot be used for role `{}` of stack `{stack_name}`",
                    descriptor.stack, role.name
                ),
                Some(format!(
                    "known plugins for `{}`: {}",
                    role.name,
                    candidates(catalog).join(", ")
                )),
            )
            .into());
    }
    if !fits_release(descriptor, &stack.descriptor, release) {
        let fits = catalog.of_role(stack_name, &role.name);
        let fits = fits
            .filter(|candidate| fits_release(&candidate.descriptor, &stack.descriptor, release));
        let fits: Vec<&str> = fits.map(|candidate| candidate.name()).collect();
        let mut hint = "all plugins must support the chain's release".to_owned();
        if !fits.is_empty() {
            hint = format!(
                "{hint}; release {release} is supported by {}",
                fits.join(", ")
            );
        }
        let releases = &stack.descriptor.releases;
        let own = descriptor.series.iter();
        let own: Vec<&str> = own
            .map(String::as_str)
            .filter(|series| releases.contains_key(*series))
            .collect();
        if !own.is_empty() {
            let own = own.join("` or `--release ");
            hint = format!("{hint}; `{name}` requires `--release {own}`");
        }
        return Err(loaded
            .refuse(
                pointer,
                format!(
                    "plugin `{name}` supports series {}, but the chain uses release {release}",
                    descriptor.series.join(", ")
                ),
                Some(hint),
            )
            .into());
    }
    Ok(plugin)
}
