//! Erases the chain's own copy of a private key that has moved to a secret store or a hardware token.
//!
//! The key is stored in an immutable Secret, together with other items such as certificates. So erasing it takes three steps. First, the
//! other items are copied to a new Secret. Then a single write to the chain's state marks the old Secrets as empty. Finally, the old
//! Secrets are replaced with empty Secrets. Each step is idempotent, so you can run the command again after an interruption.

mod other_copies;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use chain_cluster::labels::meta;
use chain_cluster::{Connection, mounted_keys};
use chain_diagnostic::{Diagnose, Suggestion, suggest};
use chain_model::state::external_keys::{self, ExternalKey};
use chain_model::state::store::NewVault;
use chain_model::state::{Head, Store, Vault};
use chain_operate::operate::{GATE, ROTATE, STATUS, about, hooks};
use chain_operate::service::service_key;
use chain_plugin_sdk::rotate::STAGED;
use chain_render::manifest::names::vault_name;
use chain_runtime::contract::{Severity, Subject};
use chain_transaction::{Transaction, WhenBusy};
use serde_json::json;

use super::plan;
use chain_engine::change::{Options, Request, apply_amendment_with};
use chain_engine::consent::Step;
use chain_engine::operate::cluster_executor::Amendment;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::ChainContext;
use chain_engine::stored::stored_spec::file_of;
use chain_engine::transaction;
use chain_engine::transaction::exclusive;
use chain_engine::{Engine, Progress};
use chain_workspace::output_folder::Folder;

/// Which stored key to erase.
pub struct Erasure<'a> {
    /// The name or ID of the node.
    pub name: &'a str,
    /// The name of the key, if the node has several external keys.
    pub key: Option<&'a str>,
    /// The folder from which the chain is applied, if any.
    pub folder: Option<Folder>,
    /// Only checks the node, and reports the effects.
    pub dry_run: bool,
    /// How long a restarted node may take to become ready.
    pub timeout: Duration,
}

/// Why a stored key was not erased.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum EraseError {
    #[error("{0} has no external key, so the stored key is its only one")]
    #[hint(
        "move the key first, with GitOps in both the folder and the cluster; see docs/guides/external-keys.md"
    )]
    NotExternal(String),
    #[error("folder {0} does not have the state of this chain")]
    #[hint("set --output-dir to the folder from which the chain is applied")]
    OtherFolder(String),
    #[error(
        "cannot find the stored copies of key `{0}`, because the plugin does not declare its items"
    )]
    #[hint("nothing was erased; use a build of the plugin that declares the key")]
    Undeclared(String),
    #[error("the chain's state comes from Git")]
    #[hint("add --output-dir with the chain's folder")]
    NeedsFolder,
    #[error("pod {pod} still mounts secret/{secret}, which has the key")]
    #[hint(hint)]
    Mounted {
        pod: String,
        secret: String,
        hint: String,
    },
    #[error("{name} has not proven that it has its key: {reason}")]
    #[hint("nothing was erased; to find the cause, run: {doctor}")]
    Unproven {
        name: String,
        reason: String,
        doctor: Box<Suggestion>,
    },
}

/// What the key Secrets of a subject contain.
struct Contents {
    head: Head,
    /// The names of the Secrets that contain the private key to erase, or an earlier version of that key.
    holders: BTreeSet<String>,
    /// The secret bytes of every stored version of the key to erase.
    keys: Vec<Vec<u8>>,
    /// The new key Secret, which contains all items except the erased key. `None` if the newest Secret already has exactly these items.
    copy: Option<Vault>,
}

struct Eraser<'a, S> {
    engine: &'a Engine,
    chain: &'a ChainContext,
    /// The store that holds the keys. This is the output folder if the chain is applied from one, and the cluster otherwise.
    store: &'a S,
    request: &'a Erasure<'a>,
    node: &'a Subject,
    key: ExternalKey,
    progress: &'a Progress,
}

/// Erases the chain's stored copy of a private key that is now kept externally. Returns the key's name, and whether a stored copy was
/// found.
pub async fn erase_key(
    engine: &Engine,
    chain: &ChainContext,
    request: &Erasure<'_>,
    progress: &Progress,
) -> Result<(String, bool)> {
    exclusive(async {
        let chain = &if request.dry_run {
            chain.clone()
        } else {
            engine.own(chain, ROTATE, progress).await?
        };
        let node = plan::subject(chain, request.name)?;
        let mut keys = external_keys::list(&chain.public).into_iter();
        let key = keys
            .find(|key| key.subject == node.id && request.key.is_none_or(|name| name == key.name));
        let key = key.ok_or_else(|| EraseError::NotExternal(node.name.clone()))?;
        chain_engine::cleanup::conflicts::check_repair(chain, &node.id)?;
        let (engine, name) = (engine, key.name.clone());
        let was_stored = if let Some(folder) = &request.folder {
            if !folder.output().chains().contains(&chain.head.chain) {
                return Err(EraseError::OtherFolder(folder.path.display().to_string()).into());
            }
            let store = &folder.output().store(&chain.head.chain)?;
            Box::pin(
                Eraser {
                    engine,
                    chain,
                    store,
                    request,
                    node,
                    key,
                    progress,
                }
                .run(),
            )
            .await?
        } else {
            if chain
                .store
                .load_head()
                .await?
                .is_some_and(|stored| stored.version.is_from_git())
            {
                return Err(EraseError::NeedsFolder.into());
            }
            Box::pin(engine.check_may_render(chain, &format!("{ROTATE} {}", node.name))).await?;
            Box::pin(
                Eraser {
                    engine,
                    chain,
                    store: &chain.store,
                    request,
                    node,
                    key,
                    progress,
                }
                .run(),
            )
            .await?
        };
        Ok((name, was_stored))
    })
    .await
}

impl<S: Store> Eraser<'_, S> {
    async fn run(&self) -> Result<bool> {
        let mut contents = self.read().await?;
        let was_stored = !contents.holders.is_empty();
        if was_stored {
            self.check_node().await?;
            let step = self.step(&contents).await?;
            if self.request.dry_run {
                return self
                    .engine
                    .consent
                    .preview(&step, self.progress)
                    .map(|()| true);
            }
            self.engine.consent.guard(step, self.progress).await?;
            let pods = self.mounting_pods(&contents).await?;
            Box::pin(self.move_other_items(&contents)).await?;
            contents = self.read().await?;
            self.check_unmounted(&contents).await?;
            // If pods mounted the old Secret, they have been restarted since the first check. Check again that the node still works with
            // its external key.
            if !pods.is_empty() {
                self.check_node().await?;
            }
            self.mark_erased(&contents).await?;
        }
        if !self.request.dry_run {
            Box::pin(self.replace_secrets()).await?;
        }
        Ok(was_stored)
    }

    fn connection(&self) -> Result<Connection> {
        Ok(self
            .chain
            .clusters
            .of(&self.node.cluster)?
            .in_namespace(&self.node.namespace))
    }

    async fn read(&self) -> Result<Contents> {
        let (id, key) = (&self.node.id, &self.key);
        let head = self.store.load_head().await?.map(|stored| stored.head);
        let path = self
            .request
            .folder
            .as_ref()
            .map(|folder| folder.path.display().to_string());
        let other = || EraseError::OtherFolder(path.unwrap_or_default());
        let head = head
            .filter(|head| head.uid == self.chain.head.uid)
            .ok_or_else(other)?;
        let public = self
            .store
            .read_public(&self.store.read_revision(head.revision).await?.public)
            .await?;
        external_keys::find(&public, id, &key.name)
            .ok_or_else(|| EraseError::NotExternal(self.node.name.clone()))?;
        let service = self
            .chain
            .services
            .iter()
            .find(|service| service.key() == key.service);
        let declared = service
            .and_then(|service| service.plugin.descriptor.keys().remove(&key.name))
            .filter(|declared| !declared.items.is_empty())
            .ok_or_else(|| EraseError::Undeclared(key.name.clone()))?;
        let (mut holders, mut keys, mut others, mut newest) =
            (BTreeSet::new(), Vec::new(), BTreeMap::new(), None);
        for listed in head
            .subjects
            .get(id)
            .iter()
            .flat_map(|record| &record.vaults)
        {
            let vault = head.read_vault(self.store, id, listed).await?;
            for (address @ (role, instance, name), item) in &vault.items {
                let is_of_key = declared
                    .items
                    .iter()
                    .any(|own| own == name.trim_start_matches(STAGED));
                if item.secret && is_of_key && service_key(role, instance) == key.service {
                    holders.insert(listed.name.clone());
                    keys.push(item.bytes.clone());
                } else {
                    others.insert(address.clone(), item.clone());
                }
            }
            newest = Some(vault);
        }
        let copy = newest
            .filter(|newest| newest.items != others)
            .map(|newest| Vault {
                version: newest.version + 1,
                items: others,
                ..newest
            });
        Ok(Contents {
            head,
            holders,
            keys,
            copy,
        })
    }

    /// Fails unless the node participates in the network with its own identity. This is stricter than the plugin hook `gate`, which only
    /// warns if it cannot verify the identity.
    async fn check_node(&self) -> Result<()> {
        let (chain, node) = (&self.chain.reload(self.engine).await?, self.node);
        let unproven = |reason| EraseError::Unproven {
            name: node.name.clone(),
            reason,
            doctor: Box::new(
                suggest!("doctor", chain.head.chain).in_namespace(&chain.resolved.namespace),
            ),
        };
        let network = NetworkHooks::new(chain)?;
        let executor = network.executor(self.progress, None);
        for name in [STATUS, GATE] {
            let mut checks = hooks(&chain.services, name)
                .filter(|(_, hook)| about(hook) == node.kind)
                .peekable();
            checks
                .peek()
                .ok_or_else(|| unproven(format!("no plugin has the hook `{name}`")))?;
            for hook in checks {
                let secrets = network.secrets(hook, &node.id).await?;
                let report = network
                    .call(hook, &node.id, json!({}), secrets, &executor)
                    .await?;
                if let Some(note) = report
                    .notes
                    .into_iter()
                    .find(|note| note.severity != Severity::Info)
                {
                    return Err(unproven(note.message).into());
                }
            }
        }
        Ok(())
    }

    async fn step(&self, contents: &Contents) -> Result<Step> {
        let (name, key) = (&self.node.name, &self.key);
        let mut effects: Vec<String> = contents
            .holders
            .iter()
            .map(|secret| format!("erases the key from secret/{secret}"))
            .collect();
        effects.extend(
            self.request
                .folder
                .as_ref()
                .map(|folder| format!("erases the key from folder {}", folder.path.display())),
        );
        let pods = self.mounting_pods(contents).await?.into_iter();
        effects.extend(pods.map(|(pod, _)| {
            format!("restarts pod {pod}, which mounts other items of that Secret")
        }));
        effects.push(format!(
            "{name} then depends on {}; new backups lack the key",
            key.location
        ));
        let mut step = Step::deletion(
            format!("erasing the stored key `{}` of {name}", key.name),
            effects,
        );
        for secret in
            other_copies::find(&self.connection()?, &self.chain.head.chain, &contents.keys).await?
        {
            let delete = Suggestion::kubectl(["delete", "secret", &secret])
                .in_namespace(&self.node.namespace);
            step = step.with_remedy(format!("secret/{secret} also has the key, and does not belong to the chain; if nothing needs it, run: {delete}"));
        }
        Ok(step)
    }

    /// Finds the pods that mount a Secret containing the private key. Returns a map from the pod's name to the Secret's name.
    async fn mounting_pods(&self, contents: &Contents) -> Result<BTreeMap<String, String>> {
        let mut found = BTreeMap::new();
        for secret in &contents.holders {
            let pods =
                mounted_keys::holders(&self.connection()?, &self.chain.head.chain, secret).await?;
            found.extend(
                pods.iter()
                    .map(|pod| (meta(pod, "name").to_owned(), secret.clone())),
            );
        }
        Ok(found)
    }

    async fn check_unmounted(&self, contents: &Contents) -> Result<()> {
        let Some((pod, secret)) = self.mounting_pods(contents).await?.pop_first() else {
            return Ok(());
        };
        let hint = match &self.request.folder {
            Some(folder) => format!(
                "commit and apply folder {}; after the pod has restarted, run this command again",
                folder.path.display()
            ),
            None => format!(
                "to finish the rollout, run: {}",
                suggest!("apply", self.chain.head.chain)
                    .in_namespace(&self.chain.resolved.namespace)
            ),
        };
        Err(EraseError::Mounted { pod, secret, hint }.into())
    }

    /// Runs the callback `write` while the chain is locked in the store that holds the keys. For a cluster, the command already holds the
    /// lock. For a folder, this function takes the lock.
    async fn locked(&self, write: impl AsyncFnOnce(&Transaction) -> Result<()>) -> Result<()> {
        if self.request.folder.is_none() {
            return write(&transaction::current()?).await;
        }
        let request = chain_engine::run_inputs::draw()?.lock_request(ROTATE);
        let transaction = Transaction::begin(self.store, request, WhenBusy::Fail).await?;
        transaction.end_after(self.store, write(&transaction)).await
    }

    /// Renders the chain from its stored state. Applies the result to the cluster, or writes it to the output folder if the chain is
    /// applied from a folder.
    async fn render(&self) -> Result<()> {
        let options = Options {
            command: Some(format!("{ROTATE} {}", self.node.name)),
            timeout: self.request.timeout,
            wait: true,
            skip_probe: true,
            ..Options::default()
        };
        let Some(folder) = &self.request.folder else {
            let nothing = Amendment::Spec(json!({}));
            return Box::pin(apply_amendment_with(
                self.engine,
                self.chain,
                &nothing,
                options,
                self.progress,
            ))
            .await;
        };
        let head = self.read().await?.head;
        let file = file_of(
            self.chain.clusters.of("")?,
            &head,
            &self.store.read_revision(head.revision).await?,
        )
        .await?;
        let mut request = self
            .engine
            .resolve(Request::new(file, options), self.progress)
            .await?;
        Box::pin(crate::local::write(folder, &mut request, self.progress))
            .await
            .map(drop)
    }

    fn placed<'v>(&'v self, vault: &'v Vault) -> NewVault<'v> {
        NewVault {
            location: chain_render::expand::site_of(self.node),
            name: vault_name(&self.chain.head.chain, &vault.subject, vault.version),
            vault,
        }
    }

    /// Copies all items except the erased key, such as certificates, to a new key Secret. Then renders the chain again. The renderer finds
    /// the new Secret and starts using it, as it does with a Secret that an interrupted command has left.
    async fn move_other_items(&self, contents: &Contents) -> Result<()> {
        if let Some(copy) = &contents.copy {
            let new = [self.placed(copy)];
            let writing = self.locked(async |transaction| {
                let marking = transaction.edit(self.store, |head| {
                    if let Some(record) = head.subjects.get_mut(&self.node.id) {
                        record.pending = true;
                    }
                });
                marking.await?;
                Ok(transaction.add_vaults(self.store, &new).await?)
            });
            writing.await?;
            if self.request.folder.is_some() {
                transaction::current()?
                    .add_vaults(&self.chain.store, &new)
                    .await?;
            }
        }
        self.render().await
    }

    async fn mark_erased(&self, contents: &Contents) -> Result<()> {
        if let Some(folder) = &self.request.folder {
            folder
                .output()
                .remove_copies(&self.chain.head.chain, &contents.keys)?;
        }
        let (id, before) = (&self.node.id, &contents.head);
        self.locked(async |transaction| {
            let marking = transaction.edit(self.store, |head| {
                head.mark_only_external(&self.key);
                let listed = head
                    .subjects
                    .get_mut(id)
                    .into_iter()
                    .flat_map(|record| &mut record.vaults);
                for listed in listed.filter(|listed| contents.holders.contains(&listed.name)) {
                    listed.digest = before.without_items(id, listed).digest();
                }
            });
            Ok(marking.await?)
        })
        .await
    }

    /// Overwrites the old key Secrets with empty Secrets. Affects only the Secrets that are marked as erased in the chain's state.
    async fn replace_secrets(&self) -> Result<()> {
        let (head, id) = (self.read().await?.head, &self.node.id);
        let cluster = self.chain.store.clone().with_births(&head);
        for listed in head
            .subjects
            .get(id)
            .iter()
            .flat_map(|record| &record.vaults)
        {
            if let Some(empty) = head.erased_vault(id, listed) {
                let new = self.placed(&empty);
                transaction::current()?
                    .replace_vault(&cluster, &new)
                    .await?;
                if self.request.folder.is_some() {
                    self.locked(async |transaction| {
                        Ok(transaction.replace_vault(self.store, &new).await?)
                    })
                    .await?;
                }
            }
        }
        if self.request.folder.is_some() {
            self.render().await?;
        }
        Ok(())
    }
}
