//! Recreates a lost key Secret. The private items come from a running pod, and the public items from the stored revisions. The
//! Secret is written only if its digest is the recorded one.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_cluster::labels::{NODE, label, meta};
use chain_cluster::mounted_keys;
use chain_cluster::vaults::{LostVault, VaultState};
use chain_model::state::store::NewVault;
use chain_model::state::vault::ItemKey;
use chain_model::state::{KeptItem, PublicData, Store as _, SubjectRecord, Vault};
use chain_operate::service::split_key;
use chain_plugin_sdk::repair::Plan;
use chain_plugin_sdk::rotate::STAGED;
use chain_process::suggestion::{Suggestion, suggest};
use chain_process::text::HINT;

use super::NodeRepair;
use crate::operate::network_hooks::NetworkHooks;
use crate::stored::{ChainContext, key_check};
use crate::{Result, transaction};

/// The most combinations of media types that are tried for one Secret.
const MAX_GUESSES: usize = 20_000;
const BINARY: &str = "application/octet-stream";

/// A key Secret cannot be recreated.
#[derive(Debug, thiserror::Error)]
#[error("cannot recreate secret/{}: {reason}{HINT}if you have a backup, extract it with `age -d -i KEY_FILE BACKUP_FILE | tar x`, then run: {}{HINT}{remedy}", .lost.name, .lost.restore)]
#[doc(hidden)]
pub struct Unrecoverable {
    lost: Box<LostVault>,
    reason: String,
    remedy: String,
}

/// Returns the entries of one subject by item.
fn items<'a>(
    table: &'a BTreeMap<String, BTreeMap<String, BTreeMap<String, String>>>,
    subject: &str,
) -> impl Iterator<Item = (ItemKey, &'a String)> {
    table
        .get(subject)
        .into_iter()
        .flatten()
        .flat_map(|(service, items)| {
            let (role, instance) = split_key(service);
            items.iter().map(move |(name, value)| {
                ((role.to_owned(), instance.to_owned(), name.clone()), value)
            })
        })
}

/// Returns the media types that an item may have. Only the lost Secret has recorded them, but they are part of its digest.
fn media_types(bytes: &[u8]) -> Vec<&'static str> {
    let special = match bytes.trim_ascii_start() {
        [b'-', b'-', b'-', ..] => "application/x-pem-file",
        [b'{', ..] => "application/json",
        [b'[', ..] => "application/toml",
        [b'S', b'Q', b'L', ..] => "application/vnd.sqlite3",
        _ => BINARY,
    };
    vec![special, "text/plain", ""]
}

/// Tries media types until the vault has this digest. `known` has those of other subjects' items.
fn find_media(mut vault: Vault, digest: &str, known: &BTreeMap<ItemKey, String>) -> Option<Vault> {
    // `rotate` gives this type to all items that it activates.
    let mut activated = vault.clone();
    for item in activated.items.values_mut() {
        BINARY.clone_into(&mut item.media);
    }
    if activated.digest() == digest {
        return Some(activated);
    }
    let choices = vault.items.iter().map(|((role, instance, name), item)| {
        let name = name.trim_start_matches(STAGED).to_owned();
        match known.get(&(role.clone(), instance.clone(), name)) {
            Some(media) if media != BINARY => vec![media.as_str()],
            _ => media_types(&item.bytes),
        }
    });
    let choices: Vec<Vec<&str>> = choices.collect();
    let count = choices
        .iter()
        .fold(1_usize, |count, types| count.saturating_mul(types.len()));
    for mut guess in 0..count.min(MAX_GUESSES) {
        for (item, types) in vault.items.values_mut().zip(&choices) {
            (*types.get(guess % types.len())?).clone_into(&mut item.media);
            guess /= types.len();
        }
        if vault.digest() == digest {
            return Some(vault);
        }
    }
    None
}

/// The other key Secrets that help to rebuild one.
#[derive(Default)]
struct Survivors {
    /// The items in the subject's earlier Secrets, which a later Secret does not repeat.
    earlier: BTreeMap<ItemKey, KeptItem>,
    media: BTreeMap<ItemKey, String>,
}

impl Survivors {
    async fn read(chain: &ChainContext, lost: &LostVault, record: &SubjectRecord) -> Self {
        let peers = chain
            .head
            .subjects
            .iter()
            .filter(|(id, other)| other.kind == record.kind && **id != lost.subject);
        let own = record
            .vaults
            .iter()
            .take_while(|listed| listed.name != lost.name);
        let others = peers
            .take(3)
            .flat_map(|(id, other)| other.vaults.iter().map(move |listed| (id, other, listed)));
        let mut found = Self::default();
        for (id, record, listed) in others.chain(own.map(|listed| (&lost.subject, record, listed)))
        {
            let Ok(vault) = chain.store.read_vault(record.location(), id, listed).await else {
                continue;
            };
            found.media.extend(
                vault
                    .items
                    .iter()
                    .map(|(key, item)| (key.clone(), item.media.clone())),
            );
            if *id == lost.subject {
                found.earlier.extend(vault.items);
            }
        }
        found
    }
}

/// Returns the vault, or the reason why it cannot be rebuilt.
async fn rebuild(chain: &ChainContext, lost: &LostVault) -> Result<Result<Vault, String>> {
    let (connection, pods) = key_check::holders(&chain.clusters, &chain.head, lost).await?;
    let record = chain
        .head
        .subjects
        .get(&lost.subject)
        .cloned()
        .unwrap_or_default();
    let listed = record.vaults.iter().find(|listed| listed.name == lost.name);
    let version = lost
        .name
        .rsplit('-')
        .next()
        .and_then(|number| number.parse().ok());
    let Some((listed, version)) = listed.zip(version) else {
        return Ok(Err("the chain no longer lists it".to_owned()));
    };
    let item = |bytes, secret| KeptItem {
        bytes,
        secret,
        media: String::new(),
    };
    let mut private = BTreeMap::new();
    for (key, _) in
        items(&chain.public.sealed, &lost.subject).filter(|(_, secret)| **secret == lost.name)
    {
        let mut bytes = None;
        for pod in &pods {
            if bytes.is_none() {
                bytes =
                    mounted_keys::read(&connection, pod, &lost.name, &Vault::data_key(&key)).await;
            }
        }
        let Some(bytes) = bytes else {
            return Ok(Err(format!("no running pod has its item {}", key.2)));
        };
        private.insert(key, item(bytes, true));
    }
    let survivors = Survivors::read(chain, lost, &record).await;
    let with_public = |public: &PublicData| {
        let decoded = items(&public.items, &lost.subject)
            .filter_map(|(key, value)| Some((key, item(BASE64.decode(value).ok()?, false))));
        let is_new = |(key, item): &(ItemKey, KeptItem)| {
            survivors
                .earlier
                .get(key)
                .is_none_or(|earlier| earlier.bytes != item.bytes)
        };
        let vault = Vault {
            chain_uid: chain.head.uid.clone(),
            subject: lost.subject.clone(),
            version,
            items: decoded.filter(is_new).chain(private.clone()).collect(),
        };
        find_media(vault, &listed.digest, &survivors.media)
    };
    // A later Secret may have renewed a certificate, whose first version only an earlier revision has.
    let mut tried = BTreeSet::new();
    for number in chain.store.list_revisions().await?.into_iter().rev() {
        let digest = chain.store.read_revision(number).await?.public;
        if tried.insert(digest.clone())
            && let Some(vault) = with_public(&chain.store.read_public(&digest).await?)
        {
            return Ok(Ok(vault));
        }
    }
    let source = pods.first().map_or("the stored state".to_owned(), |pod| {
        format!("pod {}", meta(pod, "name"))
    });
    Ok(Err(format!(
        "the items from {source} do not have the recorded digest"
    )))
}

impl NodeRepair<'_> {
    /// Recreates the lost key Secrets of the node, and those that its pod has mounted.
    pub(super) async fn recover_keys(&mut self) -> Result<()> {
        let chain = self.chain.clone();
        for lost in key_check::lost(&chain).await? {
            let (_, pods) = key_check::holders(&chain.clusters, &chain.head, &lost).await?;
            if lost.subject != self.node.id
                && pods.iter().all(|pod| label(pod, NODE) != self.node.name)
            {
                continue;
            }
            let record = chain
                .head
                .subjects
                .get(&lost.subject)
                .cloned()
                .unwrap_or_default();
            let (reason, remedy) = match (Box::pin(rebuild(&chain, &lost)).await?, lost.state) {
                (Ok(vault), VaultState::Missing) => {
                    let actions = vec![format!(
                        "recreate secret/{} from the running pod and the stored state",
                        lost.name
                    )];
                    self.approve(Plan {
                        actions,
                        losses: Vec::new(),
                    })?;
                    let new = [NewVault {
                        location: record.location(),
                        name: lost.name,
                        vault: &vault,
                    }];
                    if !self.request.dry_run {
                        transaction::current()?
                            .add_vaults(&chain.store, &new)
                            .await?;
                    }
                    continue;
                }
                (Ok(_), _) => {
                    let delete = Suggestion::kubectl(["delete", "secret", &lost.name])
                        .in_namespace(&record.namespace);
                    let remedy = format!(
                        "otherwise, remove that Secret with `{delete}`, and run: {}",
                        self.command_line()
                    );
                    ("another Secret has its name".to_owned(), remedy)
                }
                (Err(reason), _) => (reason, self.replacement().await),
            };
            return Err(Unrecoverable {
                lost: Box::new(lost),
                reason,
                remedy,
            }
            .into());
        }
        Ok(())
    }

    /// Returns the steps that replace the node with a new one.
    async fn replacement(&self) -> String {
        let (chain, node) = (&self.chain, self.node);
        let mut vote = String::new();
        if let Ok(network) = NetworkHooks::new(chain) {
            let ready = Vec::from_iter(chain.ready_nodes().await.unwrap_or_default());
            let mut groups = network
                .quorums(&ready)
                .await
                .unwrap_or_default()
                .into_iter();
            if let Some(group) = groups.find(|group| {
                group.voters.contains(&node.id) && !group.follows && !group.hint.is_empty()
            }) {
                vote = format!(
                    "first remove its vote ({}); then ",
                    group.hint.replace("{name}", &node.name)
                );
            }
        }
        let name = &chain.head.chain;
        format!(
            "otherwise, replace {0}: {vote}save the output of `{1}` as chain.yaml, list the nodes in it with a new name in place of {0}, and run: {2}",
            node.name,
            suggest!("get", name, "-o", "yaml"),
            suggest!("apply", name, "-f", "chain.yaml"),
        )
    }
}
