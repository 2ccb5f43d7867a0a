//! Flags that set fields of the chain's spec. This program defines a few, and plugin descriptors define the rest.
//!
//! Plugins add `--<role> PLUGIN`, `--<role>-<option> VALUE`, `--<option> VALUE` for stack options, and one flag for each kind of node or
//! organization whose number the user can set. A secret option takes its value from `--<role>-<option>-file`, from the environment
//! (`CHAIN_<ROLE>_<OPTION>`), or, with a warning, from the flag itself.

mod addons;
mod chosen;
mod counted;
mod environment;
pub(crate) mod lists;
mod platform;
mod plugin_flag;
mod selected;
mod shared;
mod synonyms;
mod typed;
mod unselected;
mod unused;
mod values;
mod working_directory;

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::Descriptor;
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, Command};

pub(crate) use self::chosen::single_service;
use self::chosen::stack_of;
pub use self::chosen::{install_hint, stack_name};
use self::plugin_flag::{FlagEffect, plugin_flags};
use self::synonyms::is_same_setting;
use self::typed::TypedFlags;
pub(crate) use self::unselected::{selected_help, selected_synonyms, unselected_flags};
use super::number;
use chain_engine::change::SpecOverlay;
use chain_model::spec::LoadedSpec;
use chain_render::profile;
use chain_runtime::Catalog;
use chain_runtime::flags::{RESERVED, SHARED, qualified};

/// The host's own flags for the spec.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Chain")]
pub struct SpecFlags {
    /// Kind of network: a stack name or a .wasm file
    #[arg(long, value_name = "STACK")]
    pub stack: Option<String>,
    /// Release of the stack
    #[arg(long, value_name = "RELEASE")]
    pub release: Option<String>,
    /// Number of nodes (default: 3)
    #[arg(long, value_name = "N", value_parser = number::count)]
    pub nodes: Option<u64>,
    /// StorageClass of the volumes
    #[arg(long, value_name = "CLASS")]
    pub storage_class: Option<String>,
    /// Size of each volume
    #[arg(long, value_name = "SIZE")]
    pub storage_size: Option<String>,
    /// Existing PVC that all nodes share
    #[arg(long, value_name = "NAME")]
    pub storage_claim: Option<String>,
    /// Service type: ClusterIP, NodePort or LoadBalancer
    #[arg(long, value_name = "TYPE")]
    pub expose_type: Option<String>,
    /// First port of the externally exposed range
    #[arg(long, value_name = "PORT", value_parser = number::port)]
    pub expose_port: Option<u16>,
    /// Prefix for all default images, e.g. mirror.example/
    #[arg(long, value_name = "PREFIX")]
    pub image_prefix: Option<String>,
    /// Existing image pull Secret; may be repeated
    #[arg(long, value_name = "NAME")]
    pub image_pull_secret: Vec<String>,
    /// Image of the init container that seeds volumes
    #[arg(long, value_name = "IMAGE")]
    pub seed_image: Option<String>,
    /// Return an option or image to its default, e.g. client.image; may be repeated
    #[arg(long, value_name = "NAME.OPTION")]
    unset: Vec<String>,
    #[command(flatten)]
    platform: platform::PlatformFlags,
    #[command(flatten)]
    addons: addons::AddonFlags,
}

/// Returns the flag names that plugins may not add to `command`.
fn reserved_flags(command: &Command) -> BTreeSet<String> {
    let own = command
        .get_arguments()
        .filter_map(|arg| arg.get_long().map(ToOwned::to_owned));
    // Add `--v` explicitly. It is a global flag, and clap copies global flags to a subcommand only during parsing.
    own.chain(RESERVED.into_iter().chain(["v"]).map(ToOwned::to_owned))
        .collect()
}

/// Adds the flags of all plugins in the catalog to `command`. If `stack` is set, adds only that stack's flags.
pub(crate) fn augment(mut command: Command, catalog: &Catalog, stack: Option<&str>) -> Command {
    let mut reserved = reserved_flags(&command);
    reserved.retain(|name| !SHARED.contains(&name.as_str()));
    let flags = plugin_flags(catalog, &reserved, stack);
    command = command.mut_args(|arg| {
        match SHARED.into_iter().find(|name| arg.get_long() == Some(name)) {
            Some(name) if flags.contains_key(name) => arg.long(qualified(name)),
            Some(name) => arg.alias(qualified(name)),
            None => arg,
        }
    });
    for (name, added) in flags {
        let counted = added.kind.is_some() || matches!(added.effect, FlagEffect::Kind(_));
        let value = match added.effect {
            FlagEffect::Role(_) if !counted => "PLUGIN",
            _ => "VALUE",
        };
        let action = if counted || added.is_list || SHARED.contains(&name.as_str()) {
            ArgAction::Append
        } else {
            ArgAction::Set
        };
        let mut flag = Arg::new(format!("spec:{name}"))
            .long(name)
            .value_name(value)
            .action(action)
            .help(added.help())
            .help_heading(added.heading)
            .allow_negative_numbers(true);
        if added.is_switch {
            flag = flag.num_args(0..=1).default_missing_value("true");
        }
        command = command.arg(flag);
    }
    command
}

/// Returns whether the command line has a flag that sets a field of the spec.
pub(crate) fn are_typed(matches: &ArgMatches) -> bool {
    let matches = matches.subcommand().map_or(matches, |(_, command)| command);
    let own = SpecFlags::augment_args(Command::new("own"));
    matches.ids().any(|id| {
        (id.as_str().starts_with("spec:") || own.get_arguments().any(|arg| arg.get_id() == id))
            && matches.value_source(id.as_str()) == Some(ValueSource::CommandLine)
    })
}

/// The values that a command line sets in the spec.
pub struct Overlay {
    own: SpecFlags,
    /// The values of the flags of plugins, by the name of the flag.
    of_plugins: BTreeMap<String, Vec<String>>,
}

impl Overlay {
    /// Returns the value of `--stack`.
    pub fn stack(&self) -> Option<&str> {
        self.own.stack.as_deref()
    }

    /// Combines this program's own flags (`own`) with the plugin flags in the parsed command line.
    pub fn new(own: SpecFlags, matches: &ArgMatches) -> Self {
        let matches = matches.subcommand().map_or(matches, |(_, command)| command);
        let values = matches.ids().filter_map(|id| {
            let name = id.as_str().strip_prefix("spec:")?;
            let values = matches.get_many::<String>(id.as_str())?;
            Some((name.to_owned(), values.cloned().collect()))
        });
        let of_plugins = values.collect();
        Self { own, of_plugins }
    }

    /// Like [`Self::new`], for a command that accepts only the flags that set a count, such as `--nodes`.
    pub(crate) fn of_counts(nodes: Option<u64>, matches: &ArgMatches) -> Self {
        let mut overlay = Self::new(SpecFlags::default(), matches);
        overlay.own.nodes = nodes;
        overlay
    }

    /// Sets the values in the spec of a file, and records which flag set which field. Returns warnings.
    pub fn set(
        &self,
        loaded: &mut LoadedSpec,
        catalog: &mut Catalog,
    ) -> anyhow::Result<Vec<String>> {
        let (mut own, mut values) = (self.own.clone(), self.of_plugins.clone());
        if own.stack != loaded.file.spec.stack {
            own.stack = own.stack.map(|typed| stack_name(&typed, catalog));
        }
        loaded.file.spec.stack = own.stack.clone().or(loaded.file.spec.stack.take());
        chain_render::resolve::yield_keys(&mut loaded.file.spec, catalog);
        shared::return_to_host(&mut own, &mut values, &loaded.file.spec, catalog)?;
        own.overlay_flags(
            loaded,
            &TypedFlags {
                values: &values,
                folder: loaded.folder(),
                file_text: loaded.path.is_some().then(|| loaded.text.clone()),
                stored: loaded.path.is_none().then(|| loaded.file.spec.clone()),
            },
            catalog,
        )
    }
}

impl SpecOverlay for Overlay {
    fn names_stack(&self) -> bool {
        self.own.stack.is_some()
    }

    fn apply(&self, spec: &mut LoadedSpec, catalog: &mut Catalog) -> anyhow::Result<()> {
        self.set(spec, catalog)?;
        Ok(())
    }
}

impl SpecFlags {
    /// Returns the IDs of the flags that change the spec.
    pub fn ids() -> Vec<clap::Id> {
        let command = Self::augment_args(Command::new("ids"));
        let flags = command
            .get_arguments()
            .filter(|flag| flag.get_long() != Some("plugin"));
        flags.map(|flag| flag.get_id().clone()).collect()
    }

    fn overlay_flags(
        &self,
        loaded: &mut LoadedSpec,
        typed: &TypedFlags<'_>,
        catalog: &mut Catalog,
    ) -> anyhow::Result<Vec<String>> {
        let stack = stack_of(&loaded.file.spec, catalog)?;
        if self.stack.is_some() {
            // `--stack` may select a stack that extends the stack in the file. The release in the file then belongs to the base stack.
            // Remove that release, unless the selected stack has it too.
            let is_extended = |release: &String| {
                stack
                    .extends
                    .values()
                    .flatten()
                    .any(|extended| extended == release)
            };
            let release = &mut loaded.file.spec.release;
            release
                .take_if(|name| !stack.releases.contains_key(name.as_str()) && is_extended(name));
        }
        let mut warnings = unused::check(self, loaded, &stack)?;
        let LoadedSpec { file, flags, .. } = loaded;
        let spec = &mut file.spec;
        for setting in self
            .unset
            .iter()
            .filter(|setting| !chain_render::settings::unset(spec, setting))
        {
            warnings.push(format!(
                "--unset {setting} has no effect, because the spec has no such setting"
            ));
        }
        let mut note = |pointer: &str, flag: &str| {
            flags.insert(format!("/spec/{pointer}"), format!("--{flag}"));
        };
        macro_rules! over {
            ($($from:ident => $to:expr, $pointer:literal;)*) => {
                $( if let Some(value) = &self.$from {
                    $to = Some(value.clone());
                    note($pointer, &stringify!($from).replace('_', "-"));
                } )*
            };
        }
        over! {
            stack => spec.stack, "stack";
            release => spec.release, "release";
            storage_class => spec.storage.class, "storage/class";
            storage_size => spec.storage.size, "storage/size";
            storage_claim => spec.storage.claim, "storage/claim";
            expose_type => spec.expose.kind, "expose/type";
            expose_port => spec.expose.port, "expose/port";
            image_prefix => spec.images.prefix, "images/prefix";
            seed_image => spec.images.seed, "images/seed";
        }
        for secret in &self.image_pull_secret {
            let all = &mut spec.images.pull_secrets;
            if !all.contains(secret) {
                note(
                    &format!("images/pullSecrets/{}", all.len()),
                    "image-pull-secret",
                );
                all.push(secret.clone());
            }
        }
        if let Some(count) = self.nodes {
            note("nodes", "nodes");
            let removed = counted::nodes(&mut spec.nodes, count);
            warnings.extend(removal_warning("nodes", count, &removed));
        }
        // Determine the release now, because it decides which plugins the flags belong to. This choice is provisional: an existing chain
        // may keep its stored release.
        let release = spec.release.clone();
        if release.is_none() {
            let flag = typed
                .values
                .get(profile::OPTION)
                .and_then(|values| values.last());
            let name = flag.map(String::as_str).or(profile::selected(spec));
            spec.release = name.and_then(|name| profile::release(&stack, name));
        }
        warnings.extend(typed.overlay_flags(spec, &stack, catalog, &mut note)?);
        spec.release = release;
        self.platform.set(loaded);
        warnings.extend(self.addons.set(loaded, catalog)?);
        Ok(warnings)
    }
}

/// Returns a warning if a flag removes entries.
fn removal_warning(
    flag: &str,
    value: impl std::fmt::Display,
    removed: &[String],
) -> Option<String> {
    (!removed.is_empty()).then(|| format!("--{flag} {value} removes {}", removed.join(", ")))
}

/// Returns the stacks that define a flag called `name`. If both a base stack and a stack that extends it define the flag, returns only the
/// base stack.
pub(crate) fn stacks_with<'c>(name: &str, catalog: &'c Catalog) -> Vec<&'c str> {
    let has =
        |stack: &&str| plugin_flags(catalog, &BTreeSet::new(), Some(stack)).contains_key(name);
    let found: Vec<&Descriptor> = catalog
        .stacks()
        .map(|plugin| &plugin.descriptor)
        .filter(|descriptor| has(&descriptor.stack.as_str()))
        .collect();
    let is_found = |name: &String| found.iter().any(|descriptor| descriptor.stack == *name);
    let own = found
        .iter()
        .filter(|descriptor| !descriptor.extends.keys().any(is_found));
    own.map(|descriptor| descriptor.stack.as_str()).collect()
}
