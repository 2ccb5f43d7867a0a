//! Resolves `spec.addons`. Each add-on becomes a service with the role `addon`.

use chain_model::spec::addon::{MAX_ADDONS, MAX_NAME};
use chain_model::spec::names::invalid_label;
use chain_model::spec::{Addon, ChainSpec, LoadedSpec};
use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::addon::{CONNECT, CREDENTIALS};
use chain_runtime::addon::{ROLE, fits, is_addon, violations};
use chain_runtime::{Catalog, PluginError, SharedPlugin, nearest};

use super::outside::not_installed;
use super::service::service;
use super::{ResolveError, ResolvedService, SpecFolders};
use crate::local_inputs::check_files;

/// Resolves each add-on to a service. Also updates the add-on entries in `spec`: adds their default values, and removes their secret
/// options.
pub(super) fn resolve(
    loaded: &LoadedSpec,
    catalog: &mut Catalog,
    (stack, release): (&Descriptor, &str),
    spec: &mut ChainSpec,
    folders: &mut SpecFolders,
) -> Result<Vec<ResolvedService>, ResolveError> {
    let mut entries = std::mem::take(&mut spec.addons);
    if entries.len() > MAX_ADDONS {
        let message = format!("{} add-ons exceed the limit of {MAX_ADDONS}", entries.len());
        return Err(loaded.refuse("/spec/addons", message, None).into());
    }
    let mut services: Vec<ResolvedService> = Vec::new();
    for (index, entry) in entries.iter_mut().enumerate() {
        let pointer = format!("/spec/addons/{index}");
        let refuse = |message: String, hint: Option<&str>| {
            ResolveError::from(loaded.refuse(&pointer, message, hint.map(ToOwned::to_owned)))
        };
        let plugin = find_plugin(loaded, catalog, entry, &pointer)?;
        if let Some(message) = mismatch(&plugin.descriptor, stack, release) {
            return Err(refuse(message, None));
        }
        let name = entry.name_with(plugin.name());
        let rename = Some("choose a name with `name` in the file, or with --addon NAME=PLUGIN");
        if let Some(reason) = invalid_name(&name) {
            return Err(refuse(format!("invalid add-on name: {reason}"), rename));
        }
        let of_role = spec
            .services
            .get(ROLE)
            .map(chain_model::spec::Services::instances)
            .unwrap_or_default();
        if services.iter().any(|other| other.instance == name)
            || of_role
                .iter()
                .any(|other| other.name.as_ref() == Some(&name))
        {
            return Err(refuse(format!("two add-ons are named `{name}`"), rename));
        }
        if let Some(message) =
            unused_setting(entry, &plugin.descriptor).filter(|_| !plugin.is_placeholder())
        {
            return Err(refuse(format!("add-on {name}: {message}"), None));
        }
        check_files(loaded, &plugin)?;
        let schema = &plugin.descriptor.options;
        folders.replace_in_options(loaded, schema, &mut entry.options, &pointer)?;
        let given = entry.service();
        let resolved = service(loaded, &pointer, ROLE, &name, &plugin, &given, (spec, ""))?;
        fill_in(entry, &resolved);
        services.push(ResolvedService {
            is_addon: true,
            ..resolved
        });
    }
    spec.addons = entries;
    Ok(services)
}

fn find_plugin(
    loaded: &LoadedSpec,
    catalog: &mut Catalog,
    entry: &Addon,
    pointer: &str,
) -> Result<SharedPlugin, ResolveError> {
    let Some(name) = entry.plugin() else {
        let hint = Some("for example, `addons: [{plugin: NAME}]`".to_owned());
        return Err(loaded
            .refuse(pointer, "an add-on needs a `plugin`", hint)
            .into());
    };
    match catalog.find_for(&loaded.file.spec, name) {
        Err(PluginError::Unknown { .. }) => {}
        found => return Ok(found?),
    }
    if let Some(listed) = loaded
        .file
        .spec
        .plugins
        .iter()
        .find(|plugin| plugin.name == name)
    {
        return Err(not_installed(listed).into());
    }
    let known = catalog.all().filter(|plugin| is_addon(&plugin.descriptor));
    let hint = nearest(name, known.map(|plugin| plugin.name())).map_or_else(
        || "install it with the `plugin install` command, or specify its path".to_owned(),
        |near| format!("did you mean `{near}`?"),
    );
    let shown: String = name.chars().take(63).collect();
    let message = format!("unknown add-on `{shown}`");
    Err(loaded.refuse(pointer, message, Some(hint)).into())
}

/// Returns why a plugin cannot be an add-on of this chain.
fn mismatch(plugin: &Descriptor, stack: &Descriptor, release: &str) -> Option<String> {
    let name = &plugin.name;
    if !is_addon(plugin) {
        return Some(match plugin.role.as_str() {
            "" => format!("plugin `{name}` is a stack, not an add-on"),
            role => format!("plugin `{name}` has the role `{role}`, and is not an add-on"),
        });
    }
    if !fits(plugin, stack, release) {
        let supported = format!("{} {}", plugin.stack, plugin.series.join(", "));
        return Some(format!(
            "add-on `{name}` supports stack {}, but the chain uses {} {release}",
            supported.trim_end(),
            stack.stack
        ));
    }
    let (_, message) = violations(plugin).into_iter().next()?;
    Some(format!("plugin `{name}` is invalid: {message}"))
}

fn invalid_name(name: &str) -> Option<String> {
    let is_reserved = name == ROLE || name.split('-').next() == Some("chain");
    invalid_label(name, MAX_NAME).or_else(|| is_reserved.then(|| format!("`{name}` is reserved")))
}

/// Returns an error message if the add-on's entry has a setting that would have no effect.
fn unused_setting(entry: &Addon, plugin: &Descriptor) -> Option<&'static str> {
    let is_outside = entry
        .expose
        .kind
        .as_ref()
        .is_some_and(|kind| kind != "ClusterIP");
    if !entry.storage.by_kind.is_empty() || !entry.placement.by_kind.is_empty() {
        Some("byKind is allowed only under `spec.placement` and `spec.storage`")
    } else if entry.user.is_some() && !reads_connect(plugin) {
        Some("`user` has no effect, because the plugin reads no connection settings")
    } else if is_outside && plugin.ports.iter().all(|port| port.reach != "clients") {
        Some("`expose` has no effect, because the plugin has no port for clients")
    } else if entry.expose.port.is_some() && !is_outside {
        Some("`expose.port` needs the `expose.type` NodePort or LoadBalancer")
    } else {
        None
    }
}

fn fill_in(entry: &mut Addon, service: &ResolvedService) {
    entry.name = Some(service.instance.clone());
    entry.plugin = Some(service.plugin.name().to_owned());
    entry.options.clone_from(&service.options.public);
    entry.images = service.images.iter().cloned().collect();
    entry.image = entry.images.remove(&service.plugin.descriptor.container);
}

/// Returns whether an add-on requests the chain's connection settings.
pub(crate) fn reads_connect(plugin: &Descriptor) -> bool {
    requests(plugin, CONNECT) || requests(plugin, CREDENTIALS)
}

pub(crate) fn requests(plugin: &Descriptor, permission: &str) -> bool {
    plugin
        .permissions
        .iter()
        .any(|requested| requested == permission)
}
