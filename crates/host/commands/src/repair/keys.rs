//! Recreates a lost key Secret, which holds items such as private keys and certificates.
//!
//! The private items are read from a running pod, or from the files that a plugin has rendered. The public items are read from the stored
//! revisions. The Secret is written only if its digest matches the digest in the chain's state.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_cluster::labels::{CHAIN, NODE, label, meta};
use chain_cluster::request::ListQuery;
use chain_cluster::vaults::{LostVault, VaultState};
use chain_cluster::{Connection, mounted_keys};
use chain_diagnostic::{Diagnose, Suggestion, suggest};
use chain_model::state::store::NewVault;
use chain_model::state::vault::ItemKey;
use chain_model::state::{KeptItem, PublicData, Store as _, SubjectRecord, Vault};
use chain_operate::service::split_key;
use chain_plugin_sdk::repair::Plan;
use chain_plugin_sdk::rotate::STAGED;
use serde_json::Value;

use super::NodeRepair;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::{ChainContext, key_check};
use chain_engine::transaction;

/// The maximum number of combinations of contents and media types to try for one Secret.
const MAX_GUESSES: usize = 20_000;
const MIN_KEY_LENGTH: usize = 8;
const PRIVATE_KEY_LENGTH: usize = 32;
const BINARY: &str = "application/octet-stream";

/// A key Secret cannot be recreated.
#[derive(Debug, thiserror::Error, Diagnose)]
#[error("cannot recreate secret/{}: {reason}", .lost.name)]
#[hint("if you have a backup, run: {}", suggest!("restore", "FILE", "-i", "KEY_FILE"))]
#[hint(remedy)]
pub struct Unrecoverable {
    lost: Box<LostVault>,
    reason: String,
    remedy: String,
}

/// Lists the items, such as certificates, that `table` has for one subject. Returns each item's identifier (role, instance and name) with
/// its value.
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

/// Returns the likely media types of a key or certificate, based on its first bytes. The media type must be guessed, because it affects the
/// Secret's digest but was stored only in the lost Secret.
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

/// The candidate contents for one item of a lost key Secret, such as a private key.
#[derive(Clone)]
struct Guess {
    contents: Vec<Vec<u8>>,
    secret: bool,
}

/// Rebuilds a key Secret. Tries combinations of candidate contents and media types until the Secret's digest equals `digest`. The argument
/// `peers` contains items from the surviving key Secrets. An item with the same name there suggests which media type to try.
fn find_items(
    mut vault: Vault,
    guesses: &BTreeMap<ItemKey, Guess>,
    digest: &str,
    peers: &BTreeMap<ItemKey, KeptItem>,
) -> Option<Vault> {
    // Search twice. The second search assumes that the command `rotate` wrote the Secret. That command gives all new items the same binary
    // media type.
    for is_activated in [false, true] {
        let choices = guesses.iter().map(|(key @ (role, instance, name), guess)| {
            let peer = peers.get(&(
                role.clone(),
                instance.clone(),
                name.trim_start_matches(STAGED).to_owned(),
            ));
            let candidates = guess.contents.iter().flat_map(|bytes| {
                let types = match peer {
                    _ if is_activated => vec![BINARY],
                    Some(peer) if peer.media != BINARY => vec![peer.media.as_str()],
                    _ => media_types(bytes),
                };
                types.into_iter().map(|media| KeptItem {
                    bytes: bytes.clone(),
                    secret: guess.secret,
                    media: media.to_owned(),
                })
            });
            (key, candidates.collect::<Vec<_>>())
        });
        let choices: Vec<_> = choices.collect();
        let count = choices.iter().fold(1_usize, |count, (_, items)| {
            count.saturating_mul(items.len())
        });
        for mut number in 0..count.min(MAX_GUESSES) {
            for (key, items) in &choices {
                vault
                    .items
                    .insert((*key).clone(), items.get(number % items.len())?.clone());
                number /= items.len();
            }
            if vault.digest() == digest {
                return Some(vault);
            }
        }
    }
    None
}

/// Searches these files for private keys that a plugin may have written in another encoding. Returns the candidate keys.
fn embedded_keys(files: &[Vec<u8>]) -> BTreeSet<Vec<u8>> {
    let mut found = BTreeSet::new();
    for text in files.iter().map(|file| String::from_utf8_lossy(file)) {
        let words = [" \t\r\n\"':,;", " \t\r\n\"':,;=@/"]
            .into_iter()
            .flat_map(|separators| text.split(move |letter| separators.contains(letter)));
        for word in words.filter(|word| word.len() >= MIN_KEY_LENGTH) {
            found.insert(word.as_bytes().to_vec());
            let decoded = [
                hex::decode(word.trim_start_matches("0x")).ok(),
                BASE64.decode(word).ok(),
            ];
            for bytes in decoded.iter().flatten() {
                // Also try the first bytes alone, because a key pair often starts with the private key.
                for key in [Some(&bytes[..]), bytes.get(..PRIVATE_KEY_LENGTH)]
                    .into_iter()
                    .flatten()
                {
                    found.extend([
                        key.to_vec(),
                        hex::encode(key).into(),
                        BASE64.encode(key).into(),
                    ]);
                }
            }
        }
    }
    found
}

/// Finds the chain's Secrets that are mounted in a node's workload, and returns the contents of all files in these Secrets.
async fn secret_files(chain: &ChainContext, subject: &str) -> Result<Vec<Vec<u8>>> {
    let Some(node) = chain.nodes().find(|node| node.id == subject) else {
        return Ok(Vec::new());
    };
    let (connection, workload) = crate::backup::volumes::workload(chain, node).await?;
    let (kind, labels) = (
        connection.kind_of("v1", "Secret").await?,
        format!("{CHAIN}={}", chain.head.chain),
    );
    let query = ListQuery {
        labels: &labels,
        ..ListQuery::default()
    };
    let mut secrets = connection.list(&kind, &connection.namespace, query).await?;
    secrets.retain(|secret| mounted_keys::uses(&workload, meta(secret, "name")));
    let data = secrets
        .iter()
        .filter_map(|secret| secret.get("data")?.as_object())
        .flatten();
    Ok(data
        .filter_map(|(_, text)| BASE64.decode(text.as_str()?).ok())
        .collect())
}

/// The surviving key Secrets, which help to rebuild a lost one.
#[derive(Default)]
struct Survivors {
    /// The items in the older key Secrets of the same subject. The lost Secret contained only the items that were new or changed since
    /// then.
    earlier: BTreeMap<ItemKey, KeptItem>,
    /// The items of all surviving key Secrets. They show which length and media type to expect for a lost item.
    examples: BTreeMap<ItemKey, KeptItem>,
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
            found.examples.extend(vault.items.clone());
            if *id == lost.subject {
                found.earlier.extend(vault.items);
            }
        }
        found
    }
}

/// Returns the rebuilt key Secret, or the reason why it cannot be rebuilt. `pods` are the running pods that mount the Secret.
async fn rebuild(
    chain: &ChainContext,
    lost: &LostVault,
    record: &SubjectRecord,
    connection: &Connection,
    pods: &[Value],
) -> Result<Result<Vault, String>> {
    let listed = record.vaults.iter().find(|listed| listed.name == lost.name);
    let Some(listed) = listed else {
        return Ok(Err("the chain no longer lists it".to_owned()));
    };
    let survivors = Survivors::read(chain, lost, record).await;
    let (mut private, mut embedded) = (BTreeMap::new(), None);
    for (key, _) in
        items(&chain.public.sealed, &lost.subject).filter(|(_, secret)| **secret == lost.name)
    {
        let mut contents = Vec::new();
        for pod in pods {
            if contents.is_empty() {
                contents.extend(
                    mounted_keys::read(connection, pod, &lost.name, &Vault::data_key(&key)).await,
                );
            }
        }
        if contents.is_empty() {
            if embedded.is_none() {
                embedded = Some(embedded_keys(&secret_files(chain, &lost.subject).await?));
            }
            let length = survivors
                .examples
                .get(&key)
                .map(|example| example.bytes.len());
            contents.extend(
                embedded
                    .iter()
                    .flatten()
                    .filter(|bytes| length.is_none_or(|length| length == bytes.len()))
                    .cloned(),
            );
        }
        if contents.is_empty() {
            return Ok(Err(format!("no running pod has its item {}", key.2)));
        }
        private.insert(
            key,
            Guess {
                contents,
                secret: true,
            },
        );
    }
    let with_public = |public: &PublicData| {
        let decoded = items(&public.items, &lost.subject)
            .filter_map(|(key, value)| Some((key, BASE64.decode(value).ok()?)));
        let new = decoded.filter(|(key, bytes)| {
            survivors
                .earlier
                .get(key)
                .is_none_or(|earlier| earlier.bytes != *bytes)
        });
        let guesses = new.map(|(key, bytes)| {
            (
                key,
                Guess {
                    contents: vec![bytes],
                    secret: false,
                },
            )
        });
        let vault = chain.head.without_items(&lost.subject, listed);
        find_items(
            vault,
            &guesses.chain(private.clone()).collect(),
            &listed.digest,
            &survivors.examples,
        )
    };
    // Try the public items of each revision, newest first. If a certificate was renewed after the lost Secret was written, only an older
    // revision still has the matching certificate.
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
    /// Recreates lost key Secrets. Handles the node's own Secrets, and any other Secrets that the node's pod has mounted.
    pub(super) async fn recover_keys(&mut self) -> Result<()> {
        let chain = self.chain.clone();
        for lost in key_check::lost(&chain).await? {
            let (connection, pods) =
                key_check::holders(&chain.clusters, &chain.head, &lost).await?;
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
            let rebuilt = Box::pin(rebuild(&chain, &lost, &record, &connection, &pods)).await?;
            let (reason, remedy) = match (rebuilt, lost.state) {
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
                            .add_vaults(&chain.store.clone().with_births(&chain.head), &new)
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

    /// Returns instructions that tell the user how to replace this node with a new node.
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
                vote = format!("{}; then ", group.hint.replace("{name}", &node.name));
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
