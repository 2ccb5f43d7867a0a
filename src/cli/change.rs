//! The flags of `create`, `apply` and `join`, and their conversion to settings.

use std::path::PathBuf;
use std::time::Duration;

use chain_engine::change::Options;
use chain_render::chain_update::{OldDefaults, Verb};
use chain_workspace::output_folder::Folder;
use clap::{Args, ValueEnum};

use super::spec_flags::SpecFlags;
use crate::ui::events::change::Style;

/// The values of `--dry-run`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DryRun {
    /// Apply the changes
    None,
    /// Change nothing; apply compares with the live chain if it is reachable
    Client,
    /// Change nothing; the API server validates the changes
    Server,
}

/// The values of `-o`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// All objects as YAML documents
    Yaml,
    /// All objects as one JSON list
    Json,
    /// One `kind/name` per line
    Name,
    /// The chain.yaml with all defaults filled in
    Spec,
}

/// Flags of `create` and `apply`.
#[derive(Debug, Clone, Args)]
pub struct Change {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub spec: SpecFlags,
    /// Preview the changes without applying them
    #[arg(help_heading = "Options", long, value_enum, value_name = "WHERE", default_value = "none", num_args = 0..=1, default_missing_value = "client", require_equals = true)]
    pub dry_run: DryRun,
    /// Print the objects in this format instead of status lines
    #[arg(
        help_heading = "Options",
        short,
        long,
        value_enum,
        value_name = "FORMAT"
    )]
    pub output: Option<Output>,
    /// Write the chain to a directory instead of a cluster
    #[arg(help_heading = "Options", long, value_name = "DIR")]
    pub output_dir: Option<PathBuf>,
    /// Write secrets to DIR.secrets instead of the output directory
    #[arg(help_heading = "Options", long, requires = "output_dir")]
    pub no_secrets: bool,
    /// Wait until the network can commit transactions; false also postpones the setup of new nodes
    #[arg(help_heading = "Options", long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", hide_possible_values = true)]
    pub wait: Option<bool>,
    /// Timeout for each wait, e.g. 90s
    #[arg(help_heading = "Options", long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Adopt existing objects that belong to no chain
    #[arg(help_heading = "Options", long)]
    pub adopt: bool,
    /// Take ownership of fields from other field managers
    #[arg(help_heading = "Options", long)]
    pub force_conflicts: bool,
    /// Change nodes even if the chain loses quorum
    #[arg(help_heading = "Options", long)]
    pub allow_quorum_loss: bool,
    /// Keep objects that are no longer part of the chain
    #[arg(help_heading = "Options", long)]
    pub no_prune: bool,
    /// Grant a plugin a permission for this run; may be repeated
    #[arg(help_heading = "Options", long, value_name = "PLUGIN=PERMISSION")]
    pub grant: Vec<String>,
    /// Switch to your build of a plugin, or else accept the stored build; may be
    /// repeated
    #[arg(help_heading = "Options", long, value_name = "PLUGIN")]
    pub accept_plugin: Vec<String>,
    /// Refuse external plugins unless the file pins their digests
    #[arg(help_heading = "Options", long)]
    pub locked: bool,
}

/// The settings that control how a command changes a chain and shows the result.
pub struct Settings {
    /// The options of the engine's request.
    pub options: Options,
    /// Whether the change is only previewed.
    pub dry_run: DryRun,
    /// If set, the command prints the objects in this format instead of status lines.
    pub output: Option<Output>,
    /// If set, the command writes to this folder instead of a cluster.
    pub folder: Option<Folder>,
    /// Whether the file must pin all third-party plugins.
    pub locked: bool,
    /// Which status lines are printed.
    pub style: Style,
}

impl Settings {
    /// Returns the default settings: the command changes the chain in its cluster, and prints only the changed objects.
    pub fn new(mut options: Options, dry_run: DryRun) -> Self {
        options.dry_run = dry_run != DryRun::None;
        Self {
            options,
            dry_run,
            output: None,
            folder: None,
            locked: false,
            style: Style::default(),
        }
    }

    /// Returns whether the command changes a cluster, and therefore locks the chain.
    pub(crate) fn changes_cluster(&self) -> bool {
        self.dry_run == DryRun::None
            && !self.options.dry_run
            && self.folder.is_none()
            && self.output != Some(Output::Spec)
    }
}

impl Change {
    /// Splits the flags into spec fields and command settings.
    pub(crate) fn into_settings(self, verb: Verb) -> (SpecFlags, Settings) {
        let options = Options {
            verb,
            wait: self.wait == Some(true),
            refuse_pending: verb == Verb::Create,
            postpone_hooks: self.wait == Some(false),
            timeout: self.timeout,
            adopt: self.adopt,
            force_conflicts: self.force_conflicts,
            allow_quorum_loss: self.allow_quorum_loss,
            no_prune: self.no_prune,
            old_defaults: OldDefaults::Follow,
            grants: self.grant,
            accept_plugins: self.accept_plugin,
            ..Options::default()
        };
        let settings = Settings {
            output: self.output,
            folder: self.output_dir.map(|path| Folder {
                path,
                separate_secrets: self.no_secrets,
            }),
            locked: self.locked,
            style: Style {
                show_unchanged: true,
                hide_objects: self.output.is_some(),
            },
            ..Settings::new(options, self.dry_run)
        };
        (self.spec, settings)
    }
}
