//! Makes `create`, `apply` and `diff` use the plugin builds that the chain records, and reports changes of a build.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::bail;

use super::{Change, DryRun, Output};
use crate::commands::Context;
use crate::commands::shared::home_connection::follow_reference;
use crate::ui::{Level, Message, Printer};
use chain_cluster::{ClusterStore, Connection};
use chain_model::spec::{LoadedSpec, OutsidePlugin};
use chain_model::state::directory::DirectoryStore;
use chain_model::state::{Revision, Store};
use chain_process::suggestion::suggest;
use chain_render::chain_update::Verb;
use chain_render::output_dir::OutputDir;
use chain_render::resolve::DEFAULT_NAME;
use chain_runtime::Catalog;
use chain_runtime::recorded::{Direction, builds_of, describe, install_command, record_of};

/// How long a client dry run waits for a cluster that may be unreachable.
const DRY_RUN_TIMEOUT: Duration = Duration::from_secs(5);

impl Change {
    /// Selects in the catalog the builds that the chain records and that its file pins. Call it before flags are applied to the
    /// spec, because options differ between builds.
    ///
    /// # Errors
    /// The file pins another build than the chain uses, and the user has not accepted the change.
    pub async fn select_plugin_builds(
        &self,
        verb: Verb,
        loaded: &LoadedSpec,
        context: &mut Context,
    ) -> anyhow::Result<()> {
        let accepted: BTreeSet<String> = self.accept_plugin.iter().cloned().collect();
        let pins = &loaded.file.spec.plugins;
        if pins.is_empty() && accepted.is_empty() && !context.engine.catalog.has_other_builds() {
            return Ok(());
        }
        let name = loaded.file.metadata.name.as_deref().unwrap_or(DEFAULT_NAME);
        if let Some(revision) = self.current_revision(verb, name, loaded, context).await {
            context.engine.catalog.select_recorded(&revision, &accepted);
            for used in builds_of(&revision) {
                if !accepted.contains(&used.name) {
                    check_pin(name, &used, loaded, &context.engine.catalog)?;
                }
            }
            report_other_builds(name, &revision, &accepted, context);
        }
        context.engine.catalog.select_pinned(pins, &accepted);
        Ok(())
    }

    /// The current revision of the chain, if it can be read. A later step reads it again, and reports any error.
    async fn current_revision(
        &self,
        verb: Verb,
        name: &str,
        loaded: &LoadedSpec,
        context: &Context,
    ) -> Option<Revision> {
        if let Some(folder) = &self.output_dir {
            let state = OutputDir::new(folder, self.no_secrets).state(name);
            if !state.is_dir() {
                return None;
            }
            let store = DirectoryStore::open(&state, name).ok()?;
            let head = store.load_head().await.ok()??.head;
            return store.read_revision(head.revision).await.ok();
        }
        let in_cluster = async {
            let mut connection = Connection::open(&context.engine.connect).await.ok()?;
            if let Some(namespace) = &loaded.file.metadata.namespace {
                connection = connection.in_namespace(namespace);
            }
            let silent = Printer::silent();
            let (home, head) = follow_reference(connection, name, &silent).await.ok()?;
            let head = head?;
            let store = ClusterStore::new(&home, name, &head.uid, &home.namespace);
            store.read_revision(head.revision).await.ok()
        };
        let in_cluster = Box::pin(in_cluster);
        if self.dry_run != DryRun::Client && self.output != Some(Output::Spec) {
            in_cluster.await
        } else if verb == Verb::Apply {
            let answer = tokio::time::timeout(DRY_RUN_TIMEOUT, in_cluster).await;
            answer.ok().flatten()
        } else {
            None
        }
    }
}

/// Refuses a file that pins another build than `used`, the build of the chain.
fn check_pin(
    chain: &str,
    used: &OutsidePlugin,
    loaded: &LoadedSpec,
    catalog: &Catalog,
) -> anyhow::Result<()> {
    let mut pins = loaded.file.spec.plugins.iter();
    let differs = |pin: &&OutsidePlugin| pin.digest.is_some() && pin.digest != used.digest;
    let pin = pins.find(|pin| pin.name == used.name).filter(differs);
    let (Some(pin), Some(path)) = (pin, &loaded.path) else {
        return Ok(());
    };
    let name = &pin.name;
    let is_default = |digest: &String| pin.digest.as_ref() == Some(digest);
    let default = catalog.default_build(name);
    let install = if default.is_some_and(|it| is_default(&it.digest)) {
        String::new()
    } else {
        let is_local = pin.source.is_none() && pin.signed_by.is_none();
        let command = match catalog.build(pin).filter(|_| is_local) {
            Some(kept) => suggest!("plugin", "install", kept.origin),
            None => install_command(pin),
        };
        format!("run `{command}`, then ")
    };
    bail!(
        "{} pins plugin `{name}` {}, but chain `{chain}` uses {}\n\
         hint: to keep the chain's build, update or remove the plugin's entry under spec.plugins in the file\n\
         hint: to {} the chain to the pinned build, {install}add `--accept-plugin {name}` to this command",
        path.display(),
        describe(pin),
        describe(used),
        Direction::of_builds(used, pin).verb(),
    )
}

/// Reports each third-party plugin of the chain whose default build differs from the recorded build.
fn report_other_builds(
    chain: &str,
    revision: &Revision,
    accepted: &BTreeSet<String>,
    context: &Context,
) {
    for used in builds_of(revision) {
        let name = &used.name;
        let Some(default) = context.engine.catalog.default_build(name) else {
            continue;
        };
        let other = record_of(default);
        if other.digest == used.digest {
            continue;
        }
        let direction = Direction::of_builds(&used, &other);
        let (verb, from, to) = (direction.verb(), describe(&used), describe(&other));
        if accepted.contains(name) {
            let text = format!("{verb} of plugin `{name}` in chain `{chain}`: {from} to {to}");
            if direction == Direction::Downgrade {
                context.printer.warning(&text);
            } else {
                context.printer.note(&text);
            }
        } else if default.is_installed() && context.engine.catalog.build(&used).is_some() {
            let text = format!("chain `{chain}` uses plugin `{name}` {from}; {to} is installed");
            let hint = format!("to {verb} the chain, add `--accept-plugin {name}`");
            let message = Message::new(Level::Info, text).hint(Some(hint));
            context.printer.message(&message);
        }
    }
}
