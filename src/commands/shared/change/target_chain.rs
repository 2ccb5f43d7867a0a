//! Finds the stored chain that a command without a file is about: `apply NAME` changes it, `create NAME` continues or
//! revives it. A mistyped name or a forgotten `-n` does not create a new chain.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use futures::future::join_all;

use super::{Change, DryRun, ResolvedRequest, stored_request};
use crate::commands::Context;
use crate::commands::shared::stored_spec::{file_in_folder, file_of};
use crate::commands::shared::{home_connection, question};
use crate::ui::{Level, Message};
use chain_cluster::error::one_line;
use chain_cluster::labels::meta;
use chain_cluster::object_api::ApiKind;
use chain_cluster::request::ListQuery;
use chain_cluster::{ClusterError, ClusterStore, Connection, heads, records};
use chain_model::spec::{ChainFile, LoadedSpec};
use chain_model::state::directory::DirectoryStore;
use chain_model::state::{Head, Phase, Store};
use chain_process::suggestion::suggest;
use chain_render::chain_update::{ChainUpdateError, differs};
use chain_render::output_dir::OutputDir;
use chain_render::resolve::DEFAULT_NAME;

/// How long a client dry run waits for a cluster that may be out of reach.
const CLUSTER_TIMEOUT: Duration = Duration::from_secs(5);

/// The chain that `apply` changes when no file says it.
#[derive(Default)]
pub(super) struct TargetChain {
    /// Its stored file, without the list of stopped nodes, which stay stopped. Empty for a chain that does not exist.
    pub file: ChainFile,
    /// Its home namespace.
    pub home: Option<String>,
    /// Whether a cluster stores it; none when no cluster was asked.
    pub is_stored: Option<bool>,
}

/// What was found in the folder or the namespace.
#[derive(Default)]
struct ChainLookup {
    target: TargetChain,
    /// The chains that exist there, when the target does not.
    others: Vec<String>,
}

impl Change {
    /// Finds the chain called `name`; without a name, the only chain if it has the default name.
    ///
    /// # Errors
    /// No name is given and none can be assumed; the name is one typo away from that of an existing chain; the chain
    /// was deleted.
    pub(super) async fn find_target_chain(
        &self,
        name: Option<&str>,
        context: &Context,
    ) -> anyhow::Result<TargetChain> {
        let (found, place) = if let Some(folder) = &self.output_dir {
            let mut found = self.find_in_folder(folder, name).await?;
            if context.engine.connect.namespace.is_some() {
                found.target.home = None;
            }
            (found, folder.display().to_string())
        } else {
            let found = self.find_by_connection(name, context).await?;
            let namespace = found.target.home.as_deref().unwrap_or_default();
            let place = format!("namespace `{namespace}`");
            (found, place)
        };
        let ChainLookup { target, others } = found;
        let is_new = target.file.metadata.name.is_none();
        match name {
            None if is_new => {
                let typed = context.matches.subcommand_name();
                Err(name_needed(&others, typed.unwrap_or("apply")))
            }
            Some(name) if is_new && self.spec.stack.is_none() => {
                refuse_typo(name, &others, &place)?;
                if target.is_stored == Some(false) {
                    self.confirm_new_chain(name, &place, context).await?;
                }
                Ok(target)
            }
            _ => Ok(target),
        }
    }

    /// Guards against a forgotten `-n` when `apply` would create a chain of the default stack.
    async fn confirm_new_chain(
        &self,
        name: &str,
        place: &str,
        context: &Context,
    ) -> anyhow::Result<()> {
        let missing = format!("chain `{name}` does not exist in {place}");
        let command = context.matches.subcommand_name().unwrap_or("apply");
        let connection = Connection::open(&context.engine.connect).await?;
        if context.engine.connect.namespace.is_none() {
            let namespaces = namespaces_with(&connection, name).await?;
            if let Some(first) = namespaces.first() {
                bail!(
                    "{missing}, but exists in `{}`\nhint: add `-n {first}` to your command, as in: {}\nhint: to create a second chain with this name, add `-n {}`",
                    namespaces.join("`, `"),
                    suggest!(command, name).in_namespace(first),
                    connection.namespace
                );
            }
        }
        let printer = &context.printer;
        if command == "apply" && self.dry_run == DryRun::None && question::is_interactive(printer) {
            let question = format!("{missing}. Create it with the default stack? [y/N]");
            let answer = question::ask(printer, &question, "")?.to_lowercase();
            if !["y", "yes"].contains(&answer.as_str()) {
                bail!("chain `{name}` was not created");
            }
        } else {
            let text = format!("{missing}, so this command uses a new chain of the default stack");
            let hint = "to avoid this warning, pass --stack or -f, or use `create`";
            printer.message(&Message::new(Level::Warning, text).hint(Some(hint)));
        }
        Ok(())
    }

    async fn find_in_folder(
        &self,
        folder: &Path,
        name: Option<&str>,
    ) -> anyhow::Result<ChainLookup> {
        let output = OutputDir::new(folder, self.no_secrets);
        let others = output.chains();
        let Some(name) = name.or(default_if_only(&others)) else {
            return Ok(ChainLookup {
                others,
                ..ChainLookup::default()
            });
        };
        let mut found = ChainLookup::default();
        if others.iter().any(|it| it == name) {
            found.target.file.metadata.name = Some(name.to_owned());
            let store = DirectoryStore::open(&output.state(name), name)?;
            if let Some(head) = store.load_head().await?.map(|it| it.head)
                && head.revision > 0
            {
                let revision = store.read_revision(head.revision).await?;
                found.target.file = file_in_folder(name, &revision)?;
                let chain = head.subjects.get("chain");
                found.target.home = chain.map(|it| it.namespace.clone());
                found.target.file.spec.stopped = None;
            }
        } else {
            found.others = others;
        }
        Ok(found)
    }

    /// Finds the chain in the cluster. A client dry run does so too, but goes on with a warning when no cluster
    /// answers: only the cluster knows what the flags leave out.
    async fn find_by_connection(
        &self,
        name: Option<&str>,
        context: &Context,
    ) -> anyhow::Result<ChainLookup> {
        if self.dry_run != DryRun::Client {
            return self.find_in_cluster(name, context).await;
        }
        let why = match tokio::time::timeout(CLUSTER_TIMEOUT, self.find_in_cluster(name, context))
            .await
        {
            Ok(Err(fault)) if fault.downcast_ref::<ChainUpdateError>().is_some() => {
                return Err(fault);
            }
            Ok(Err(fault)) => one_line(fault.as_ref()),
            Ok(found) => return found,
            Err(_) => "the cluster does not respond".to_owned(),
        };
        if let Some(name) = name {
            let text = format!(
                "cannot check whether chain `{name}` exists, so the output shows a new chain with default settings and your flags: {why}"
            );
            let hint = format!(
                "for an existing chain, pass its file with -f; to print that file, run: {}",
                suggest!("get", name, "-o", "yaml")
            );
            let warning = Message::new(Level::Warning, text).hint(Some(hint));
            context.printer.message(&warning);
        }
        Ok(ChainLookup::default())
    }

    async fn find_in_cluster(
        &self,
        name: Option<&str>,
        context: &Context,
    ) -> anyhow::Result<ChainLookup> {
        let connection = Connection::open(&context.engine.connect).await?;
        let mut found = ChainLookup::default();
        found.target.home = Some(connection.namespace.clone());
        let name = if let Some(name) = name {
            name
        } else {
            found.others = chain_names(&connection).await?;
            let Some(name) = default_if_only(&found.others) else {
                return Ok(found);
            };
            name
        };
        let name = name.to_owned();
        let (connection, head) =
            home_connection::follow_reference(connection, &name, &context.printer).await?;
        found.target.is_stored = Some(head.is_some());
        let Some(head) = head else {
            if self.spec.stack.is_none() {
                found.others = chain_names(&connection).await?;
            }
            return Ok(found);
        };
        if head.phase == Phase::Tombstone {
            return Err(ChainUpdateError::Deleted { chain: name }.into());
        }
        found.target.home = Some(connection.namespace.clone());
        if head.revision == 0 {
            // An interrupted run left it: no revision is stored yet, only that it is being created.
            found.target.file.metadata.name = Some(name);
            return Ok(found);
        }
        let store = ClusterStore::new(&connection, &name, "", &connection.namespace);
        let revision = store.read_revision(head.revision).await?;
        found.target.file = file_of(&connection, &head, &revision).await?;
        found.target.file.spec.stopped = None;
        Ok(found)
    }

    /// Whether the requested chain is stored where it would be applied. For a client dry run: a cluster that does not
    /// answer within [`CLUSTER_TIMEOUT`] counts as no.
    pub(super) async fn is_stored(&self, request: &ResolvedRequest, context: &Context) -> bool {
        if let Some(known) = request.is_stored {
            return known;
        }
        let (chain, namespace) = (&request.resolved.chain, &request.resolved.namespace);
        let lookup = async {
            let connection = Connection::open(&context.engine.connect).await?;
            let store = ClusterStore::new(&connection, chain, "", namespace);
            Ok::<_, ClusterError>(store.load_head().await?.is_some())
        };
        matches!(
            tokio::time::timeout(CLUSTER_TIMEOUT, lookup).await,
            Ok(Ok(true))
        )
    }

    /// For a `create` whose chain exists already, or was deleted: replaces the request by one for the stored chain.
    ///
    /// # Errors
    /// The flags or the file ask for something else than what is stored.
    pub(super) async fn resume_stored_chain(
        &self,
        request: &mut ResolvedRequest,
        store: &ClusterStore,
        connection: &Connection,
        head: &Head,
        context: &Context,
    ) -> anyhow::Result<()> {
        let revision = store.read_revision(head.revision).await?;
        let mut file = file_of(connection, head, &revision).await?;
        file.spec.stopped = None;
        let was = stored_request(context, file.clone(), self)?;
        // The flags of one stack do not fit the spec of another.
        let other_stack =
            self.spec.stack.is_some() && was.resolved.spec.stack != request.resolved.spec.stack;
        if request.from_file || other_stack {
            return Ok(differs(head, &was.resolved, &request.resolved)?);
        }
        let mut catalog = context.engine.catalog.clone();
        let exists = || {
            format!(
                "chain `{}` already exists with stack {}",
                head.chain, head.stack
            )
        };
        let mut loaded = LoadedSpec {
            file,
            ..LoadedSpec::default()
        };
        self.overlay_flags(&mut loaded, &context.matches, &mut catalog)
            .with_context(exists)?;
        let mut asked = stored_request(context, loaded.file, self).with_context(exists)?;
        differs(head, &was.resolved, &asked.resolved)?;
        asked.warn_of_missing_grants(&context.printer);
        // What was chosen for the chain, in this run or before.
        for (place, value) in &request.resolved.chosen {
            asked.resolved.choose(place, value);
        }
        asked.party = request.party.take();
        asked.taken_values = std::mem::take(&mut request.taken_values);
        *request = asked;
        Ok(())
    }
}

/// The default name of a chain, if the only chain has it.
fn default_if_only(others: &[String]) -> Option<&'static str> {
    matches!(others, [one] if one == DEFAULT_NAME).then_some(DEFAULT_NAME)
}

/// The names of all chains that have something in the connection's namespace.
async fn chain_names(connection: &Connection) -> Result<Vec<String>, ClusterError> {
    let found = records(connection, Some(&connection.namespace)).await?;
    let heads = found.heads.into_iter().map(|(_, head)| head.chain);
    let elsewhere = found.home_references.into_iter().map(|(_, it)| it.chain);
    let names: BTreeSet<String> = heads.chain(elsewhere).collect();
    Ok(names.into_iter().collect())
}

/// Returns the namespaces that have a chain called `name`. A user who may not list `ConfigMaps` in the whole cluster is shown
/// those of the listable namespaces that the user may read.
async fn namespaces_with(connection: &Connection, name: &str) -> Result<Vec<String>, ClusterError> {
    let found = match heads(connection, None).await {
        Err(error) if error.is_forbidden() => {
            let Some(kind) = ApiKind::known("", "Namespace") else {
                return Ok(Vec::new());
            };
            let listed = connection.list(&kind, "", ListQuery::default()).await;
            let namespaces = listed.unwrap_or_default();
            let reads = namespaces
                .iter()
                .map(|namespace| heads(connection, Some(meta(namespace, "name"))));
            join_all(reads)
                .await
                .into_iter()
                .flatten()
                .flatten()
                .collect()
        }
        found => found?,
    };
    let named = found
        .into_iter()
        .filter(|(_, head)| head.chain == name && head.phase != Phase::Tombstone);
    Ok(named.map(|(namespace, _)| namespace).collect())
}

/// The error of `apply` and `diff` without a name and a file.
fn name_needed(others: &[String], command: &str) -> anyhow::Error {
    let existing = match others {
        [one] => suggest!(command, one),
        _ => suggest!(command, "NAME"),
    };
    let chains = match others {
        [_, _, ..] => format!(" ({})", others.join(", ")),
        _ => String::new(),
    };
    anyhow!(
        "{command} needs a chain name, or a file with -f\nhint: for an existing chain{chains}, run: {existing}\nhint: to create a chain, run: {}",
        suggest!("create", "NAME")
    )
}

/// Refuses a name that is one typo away from that of an existing chain.
fn refuse_typo(name: &str, others: &[String], place: &str) -> anyhow::Result<()> {
    let is_near = |other: &&String| strsim::damerau_levenshtein(name, other) == 1;
    if let Some(near) = others.iter().find(is_near) {
        bail!(
            "chain `{name}` does not exist in {place}; did you mean `{near}`?\nhint: to change that chain, run: {}\nhint: to create a new chain, run: {}",
            suggest!("apply", near),
            suggest!("create", name)
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_letter_more_less_other_or_swapped_is_a_slip() {
        let here = ["shop".to_owned()];
        for name in ["shpo", "sho", "shopp", "ship"] {
            let said = refuse_typo(name, &here, "x").unwrap_err().to_string();
            let ways = [
                "kubectl chain apply shop".to_owned(),
                format!("kubectl chain create {name}"),
            ];
            assert!(ways.iter().all(|way| said.contains(way)), "{said}");
        }
        for name in ["store", "shop-eu", "s"] {
            assert!(refuse_typo(name, &here, "x").is_ok(), "{name}");
        }
    }

    #[test]
    fn without_a_name_only_the_usual_one_is_meant_and_only_alone() {
        let names = |all: &[&str]| all.iter().map(ToString::to_string).collect::<Vec<_>>();
        assert_eq!(default_if_only(&names(&[DEFAULT_NAME])), Some(DEFAULT_NAME));
        assert_eq!(default_if_only(&names(&["shop"])), None);
        assert_eq!(default_if_only(&names(&["shop", DEFAULT_NAME])), None);
        let said = name_needed(&names(&["shop"]), "apply").to_string();
        assert!(said.contains("kubectl chain apply shop"), "{said}");
        assert!(said.contains("kubectl chain create NAME"), "{said}");
    }
}
