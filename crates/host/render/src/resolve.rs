//! Resolves the user's spec: selects the plugin for each role of the stack, and determines its options and images.

pub(crate) mod addons;
mod clusters;
mod fill_in;
pub mod images;
mod kinds;
#[cfg(test)]
mod origin_tests;
pub mod outside;
mod paths;
mod resolver;
mod roles;
pub(crate) mod selected;
pub(crate) mod service;
pub(crate) mod values;

use std::collections::{BTreeMap, BTreeSet};

use self::clusters::check_clusters;
use self::fill_in::fill_in;
use self::kinds::check_kinds;
use self::resolver::Resolver;
use super::exclusive::ChosenValues;
use chain_diagnostic::{Diagnose, Diagnostic, Text, diagnostic, text};
use chain_model::spec::ascii_names::names_to_ascii;
use chain_model::spec::{ChainSpec, ClusterEntry, LoadedSpec, Source, SpecError};
use chain_model::state::{ClusterRecord, PluginPin};
use chain_plugin_sdk::descriptor::{Descriptor, Release};
use chain_runtime::flags::image_flag;
use chain_runtime::{Catalog, PluginError, SharedPlugin, is_file_name};

pub use chain_operate::service::{ResolvedService, service_key, split_key};
pub use paths::SpecFolders;
pub use selected::SELECTS;

/// The schema keyword that lets entries in the spec supply environment variables to pods. Its value maps the spec key of a list of entries
/// to a role. The pods of that role receive the variables from these entries.
const VARIABLES_FOR: &str = "x-chain-variables-for";

/// The keys under `spec` that are fields of [`ChainSpec`]. See [`host_keys`].
pub const HOST_KEYS: [&str; 18] = [
    "stack",
    "release",
    "nodes",
    "options",
    "services",
    "addons",
    "plugins",
    "storage",
    "expose",
    "routes",
    "platform",
    "images",
    "placement",
    "clusters",
    "stopped",
    "connectSecrets",
    "schedules",
    "patches",
];

/// Returns the keys under `spec` that the host defines. The result may contain duplicates. Any other key under `spec` is defined by the
/// stack plugin, for one of its subject kinds.
pub(crate) fn host_keys() -> impl Iterator<Item = &'static str> {
    HOST_KEYS
        .into_iter()
        .chain(chain_model::spec::shared_keys::keys())
}

/// The default name of a chain.
pub const DEFAULT_NAME: &str = "test-chain";

/// The role name of the stack plugin itself.
pub const STACK_ROLE: &str = "stack";

/// The inputs for resolving a spec: the user's chain file merged with the command-line flags, and the chain's namespace.
#[derive(Debug)]
pub struct Inputs {
    /// The parsed spec and its source text.
    pub loaded: LoadedSpec,
    /// The chain's primary namespace.
    pub namespace: String,
}

/// The user's spec with all roles, plugins, options and images resolved.
#[derive(Debug, Clone)]
pub struct Resolved {
    /// The chain's name.
    pub chain: String,
    /// The chain's primary namespace.
    pub namespace: String,
    /// The stack's release.
    pub release: String,
    /// The stack plugin with its options and images. It is represented as a service with the role `stack`.
    pub stack: ResolvedService,
    /// The other services, in the order of the stack's roles, and then the add-ons.
    pub services: Vec<ResolvedService>,
    /// The services that individual nodes override, by node index and service key.
    pub overrides: BTreeMap<(usize, String), ResolvedService>,
    /// The user's spec with stack, release and plugins filled in, and without secrets.
    pub spec: ChainSpec,
    /// The local folders that `spec` refers to, such as source code folders.
    pub folders: SpecFolders,
    /// Maps each non-ASCII name that the user wrote to its ASCII form in `spec`.
    pub written: BTreeMap<String, String>,
    /// Labels for every object.
    pub labels: BTreeMap<String, String>,
    /// Annotations for every object.
    pub annotations: BTreeMap<String, String>,
    /// The name, version and digest of each service's plugin, by service key.
    pub lock: BTreeMap<String, PluginPin>,
    /// The names of the stack options that the user set. All other options have their defaults.
    pub given: BTreeSet<String>,
    /// The values that the host picked automatically because the user did not set them, such as an unused node port. See
    /// [`super::exclusive`].
    pub chosen: ChosenValues,
    /// The path and text of the user's chain file. Error messages use them to point to a line.
    pub source: Source,
    /// The plugins that the user has approved, either with `--accept-plugin` or by pinning a build in the spec. Only the module [`outside`]
    /// interprets these strings.
    pub accepted_plugins: BTreeSet<String>,
}

impl Resolved {
    /// Returns the stack, followed by all other services.
    pub fn all(&self) -> impl Iterator<Item = &ResolvedService> {
        std::iter::once(&self.stack).chain(&self.services)
    }

    /// Returns the existing Secrets and `ConfigMap` objects that the user lets plugins use, as (plugin, Kubernetes kind, object name).
    /// Skips options that have a default, because a plugin must not choose such an object itself.
    pub fn existing_objects(&self) -> BTreeSet<(String, &'static str, String)> {
        let objects = self
            .all()
            .chain(self.overrides.values())
            .flat_map(|service| {
                let schema = &service.plugin.descriptor.options;
                let options = crate::options::properties(schema)
                    .filter(|(_, property)| property.get("default").is_none());
                options.filter_map(move |(option, _)| {
                    let kind = crate::options::existing_kind(schema, option)?;
                    Some((
                        service.plugin.name().to_owned(),
                        kind,
                        service.options.public.get(option)?.as_str()?.to_owned(),
                    ))
                })
            });
        let of_variables = self
            .all()
            .chain(self.overrides.values())
            .flat_map(|service| {
                let sources = self.entries_for(service).chain(&service.env);
                sources
                    .flat_map(chain_model::spec::env::references)
                    .map(|(kind, name)| (service.plugin.name().to_owned(), kind, name.to_owned()))
            });
        // Exclude the Secrets that store the chain's private keys. Only the host may mount these Secrets.
        objects
            .chain(of_variables)
            .filter(|(_, _, name)| !crate::manifest::names::is_vault_name(name))
            .collect()
    }

    /// Returns the spec entries that supply environment variables to the pods of a service. The stack declares which subject kinds have
    /// such entries.
    pub(crate) fn entries_for<'a>(
        &'a self,
        service: &'a ResolvedService,
    ) -> impl Iterator<Item = &'a serde_json::Value> {
        let roles = self.stack.plugin.descriptor.options.get(VARIABLES_FOR);
        let is_for_service = move |key: &String| {
            roles.and_then(|roles| roles.get(key)?.as_str()) == Some(&service.role)
        };
        self.spec
            .kinds
            .iter()
            .filter(move |(key, _)| is_for_service(key))
            .map(|(_, entries)| entries)
    }

    /// Returns the entries of `spec.plugins` whose plugin is not loaded. This command uses a placeholder for each such plugin.
    pub fn placeholders(&self) -> impl Iterator<Item = &chain_model::spec::OutsidePlugin> {
        self.spec.plugins.iter().filter(|build| {
            self.all().any(|service| {
                service.plugin.is_placeholder() && service.plugin.name() == build.name
            })
        })
    }

    /// Returns the additional clusters in the spec. The UIDs of their namespaces are left empty.
    pub fn clusters(&self) -> BTreeMap<String, ClusterRecord> {
        let record = |entry: &ClusterEntry| ClusterRecord {
            context: entry.context.clone(),
            namespace: entry.namespace.as_ref().unwrap_or(&self.namespace).clone(),
            uid: String::new(),
        };
        let entries = self.spec.clusters.iter();
        entries
            .map(|(name, entry)| (name.clone(), record(entry)))
            .collect()
    }

    /// Returns how the user refers to a plugin: by its path if it was loaded from a file, and otherwise by its name.
    pub fn origin(&self, plugin: &str) -> String {
        let mut files = self.plugin_files();
        files.remove(plugin).unwrap_or_else(|| plugin.to_owned())
    }

    /// Returns the paths of the plugins that were loaded from files, by plugin name.
    pub fn plugin_files(&self) -> BTreeMap<String, String> {
        let services = self.all().chain(self.overrides.values());
        services
            .map(|service| &service.plugin)
            .filter(|plugin| is_file_name(&plugin.origin))
            .map(|plugin| (plugin.name().to_owned(), plugin.origin.clone()))
            .collect()
    }
}

/// An error from resolving a spec.
#[derive(Debug, thiserror::Error, Diagnose)]
pub enum ResolveError {
    /// The spec is invalid.
    #[error(transparent)]
    Spec(#[from] SpecError),
    /// A plugin cannot be found or used.
    #[error(transparent)]
    Plugin(#[from] PluginError),
    /// The user has not approved a file that a plugin would receive.
    #[error(transparent)]
    Unapproved(#[from] Diagnostic),
}

/// Resolves the user's spec: selects the plugin for each role, validates the options, and fills in defaults.
pub fn resolve(inputs: Inputs, catalog: &mut Catalog) -> Result<Resolved, ResolveError> {
    let Inputs {
        mut loaded,
        namespace,
    } = inputs;
    yield_keys(&mut loaded.file.spec, catalog);
    loaded.check()?;
    values::check(&loaded)?;
    let mut spec = loaded.file.spec.clone();
    let stack = find_stack(&loaded, catalog)?;
    let descriptor = &stack.descriptor;
    loaded.read_declared_scalars(&descriptor.options);
    spec.kinds.clone_from(&loaded.file.spec.kinds);
    if spec.nodes.is_none() {
        spec.nodes = values::default_nodes(&loaded, descriptor)?;
    }
    let written = names_to_ascii(&mut spec, descriptor);
    let (release_name, release) = find_release(&loaded, descriptor, catalog)?;
    check_kinds(&loaded, &descriptor.kinds, &spec, catalog)?;
    check_clusters(&loaded, &spec)?;
    let mut folders = SpecFolders::default();
    let mut resolver = Resolver {
        loaded: &loaded,
        catalog: &mut *catalog,
        stack: &stack,
        release_name: &release_name,
        release,
        folders: &mut folders,
        chain_wide: BTreeMap::new(),
    };
    let mut stack_service = resolver.stack_service(&mut spec)?;
    let mut services = resolver.role_services(&spec)?;
    let unused = chain_operate::inheritance::unused(&stack_service, &services).images;
    stack_service
        .images
        .retain(|(name, _)| !unused.contains(name));
    let overrides = resolver.node_overrides(&spec, &stack_service, &services)?;
    let of_stack = (descriptor, release_name.as_str());
    services.extend(addons::resolve(
        &loaded,
        catalog,
        of_stack,
        &mut spec,
        &mut folders,
    )?);
    let lock = pins(std::iter::once(&stack_service).chain(&services));
    let in_use = std::iter::once(&stack_service)
        .chain(&services)
        .chain(overrides.values());
    spec.plugins = outside::in_use(in_use, &spec.plugins);
    values::schedules::check(&loaded, &spec, services.iter().chain([&stack_service]))?;
    let given = spec.options.keys().cloned().collect();
    fill_in(
        &mut spec,
        &stack_service,
        &release_name,
        &services,
        &overrides,
    );
    let mut chain = Resolved {
        chain: loaded
            .file
            .metadata
            .name
            .clone()
            .unwrap_or_else(|| DEFAULT_NAME.to_owned()),
        namespace,
        release: release_name,
        stack: stack_service,
        services,
        overrides,
        spec,
        folders,
        written,
        labels: loaded.file.metadata.labels.clone(),
        annotations: loaded.file.metadata.annotations.clone(),
        lock,
        given,
        chosen: ChosenValues::new(),
        source: Source {
            path: loaded.path.clone(),
            text: std::mem::take(&mut loaded.text),
        },
        accepted_plugins: std::mem::take(&mut loaded.accepted_plugins),
    };
    let inputs = crate::local_inputs::find(&loaded, &chain);
    chain.spec.set_local_inputs(inputs);
    Ok(chain)
}

/// Returns the stack that the spec names, or else the first stack of the catalog.
fn find_stack(loaded: &LoadedSpec, catalog: &mut Catalog) -> Result<SharedPlugin, ResolveError> {
    let spec = &loaded.file.spec;
    Ok(match &spec.stack {
        Some(name) if is_file_name(name) => catalog.find_for(spec, name)?,
        Some(name) => outside::stack(name, &spec.plugins, catalog)
            .map_err(|error| loaded.refuse("/spec/stack", diagnostic!("{error}"), None))?,
        None => {
            let name = stacks(catalog).next().ok_or_else(|| {
                loaded.refuse(
                    "/spec/stack",
                    "no stack plugin is available",
                    Some("specify a stack plugin, such as `--stack ./stack.wasm`".to_owned()),
                )
            })?;
            catalog.stack(name)?
        }
    })
}

/// Returns the release that the spec names, or else the stack's default release, with its name.
fn find_release<'a>(
    loaded: &LoadedSpec,
    stack: &'a Descriptor,
    catalog: &Catalog,
) -> Result<(String, &'a Release), SpecError> {
    let name = loaded
        .file
        .spec
        .release
        .as_ref()
        .unwrap_or(&stack.default_release);
    let release = stack.releases.get(name).ok_or_else(|| {
        loaded.refuse(
            "/spec/release",
            diagnostic!("stack `{}` has no release `{name}`", stack.stack)
                .hint(release_hint(stack, name, catalog)),
            None,
        )
    })?;
    Ok((name.clone(), release))
}

/// Returns the plugin build of each service, by service key. The key of the stack is empty.
fn pins<'a>(services: impl Iterator<Item = &'a ResolvedService>) -> BTreeMap<String, PluginPin> {
    let pins = services.map(|service| {
        let key = if service.role == STACK_ROLE {
            String::new()
        } else {
            service.key()
        };
        let pin = PluginPin {
            plugin: service.plugin.name().to_owned(),
            version: service.plugin.descriptor.version.clone(),
            digest: service.plugin.digest.clone(),
        };
        (key, pin)
    });
    pins.collect()
}

/// Builds the hint for an unknown `--release` value. Users often pass the version of the node software by mistake, so the hint also
/// explains how to select an image.
pub fn release_hint(stack: &Descriptor, release: &str, catalog: &Catalog) -> Vec<Text> {
    let known: Vec<&str> = stack.releases.keys().map(String::as_str).collect();
    let images = catalog
        .default_plugins(stack)
        .into_iter()
        .filter_map(|plugin| {
            let image = plugin
                .images
                .iter()
                .find(|image| image.name == plugin.container)?;
            Some((plugin, &image.default))
        });
    let example = images.min_by_key(|(_, image)| !image.ends_with(release));
    let example = example.map(|(plugin, image)| {
        text!(
            "to choose the version of {}, set its image, as in --{} {image}",
            plugin.name,
            image_flag(&plugin.role)
        )
    });
    [text!("known releases: {}", known.join(", "))]
        .into_iter()
        .chain(example)
        .collect()
}

/// Resolves name clashes under `spec`. If both the host and the stack plugin define a key, the stack plugin gets the key's value. Does
/// nothing if the stack is unknown. That error is reported later, when the spec is resolved.
pub fn yield_keys(spec: &mut ChainSpec, catalog: &mut Catalog) {
    let stack = spec.stack.as_ref().map(|name| {
        if is_file_name(name) {
            catalog.find_for(spec, name)
        } else {
            catalog.stack(name)
        }
    });
    if let Some(Ok(stack)) = stack {
        spec.yield_keys(stack.descriptor.kinds.iter().map(|kind| kind.key.as_str()));
    }
}

fn stacks(catalog: &Catalog) -> impl Iterator<Item = &str> {
    let all = catalog.stacks();
    all.map(|plugin| plugin.descriptor.stack.as_str())
}
