//! `kubectl chain join`: another party's nodes become part of the chain, or a new chain becomes part of theirs.

use std::path::PathBuf;

use anyhow::bail;
use clap::Args;

use super::Context;
use super::shared::change::{Change, DryRun, apply_party_change};
use super::shared::files;
use super::shared::stored_spec::file_of;
use chain_cluster::{ClusterStore, Connection};
use chain_model::spec::ChainFile;
use chain_model::state::bundle::{Bundle, BundleMetadata};
use chain_model::state::{Phase, Store as _};
use chain_process::suggestion::suggest;
use chain_render::chain_update::Verb;
use chain_render::parties::PartyChange;
use chain_render::resolve::outside;

/// Join another party's chain, or add a party to your chain
///
/// If your chain does not exist, the command creates it with the other party's
/// genesis block and your own nodes. If your chain exists, the command adds the
/// other party's nodes as peers; the fingerprints must match. Each party keeps
/// its private keys. The parties exchange only the output of the `export`
/// command, once in each direction.
///
/// --remove removes a party's nodes from the peer lists of your nodes. It does
/// not change on-chain state, such as votes. Remove those first with the
/// operations of the chain's plugins.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Join as a second party with two nodes
  kubectl chain join -f alpha.yaml --nodes 2

  # As the first party, add the second party's nodes as peers
  kubectl chain join -f beta.yaml --chain demo

  # Remove a party that has left
  kubectl chain join --remove beta --chain demo")]
pub struct Join {
    /// File that the other party exported, or - for standard input
    #[arg(
        short,
        long,
        value_name = "FILE",
        required_unless_present = "remove",
        conflicts_with = "remove"
    )]
    pub filename: Vec<PathBuf>,
    /// Remove a party that has left the chain
    #[arg(
        long,
        value_name = "PARTY",
        requires = "chain",
        conflicts_with = "party"
    )]
    pub remove: Option<String>,
    /// Name of your chain (default: the name of the other party's chain)
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Local name for the other party, if its name is already in use
    #[arg(long, value_name = "NAME")]
    pub party: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub change: Change,
}

impl Join {
    /// Joins.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let mut change = self.change;
        if let (Some(party), Some(chain)) = (self.remove, self.chain.as_deref()) {
            let Some(file) = stored_file(context, chain).await? else {
                bail!(
                    "chain `{chain}` does not exist in this namespace\nhint: to list the chains, run: {}",
                    suggest!("get")
                );
            };
            if change.dry_run == DryRun::Client {
                bail!(
                    "--remove cannot use --dry-run=client: only the cluster knows which parties have joined\nhint: use --dry-run=server"
                );
            }
            let party_change = PartyChange::Leaves(party);
            return apply_party_change(context, file, party_change, &change).await;
        }
        if self.filename.is_empty() {
            bail!(
                "join needs the file that the other party exported\nhint: run: {}",
                suggest!("join", "-f", "FILE")
            );
        }
        let mut bundle = read(&self.filename, context)?;
        if let Some(party) = self.party {
            bundle.metadata.party = party;
        }
        let chain = self.chain.unwrap_or_else(|| bundle.metadata.name.clone());
        if let Some(file) = stored_file(context, &chain).await? {
            let party_change = PartyChange::Joins(Box::new(bundle));
            return apply_party_change(context, file, party_change, &change).await;
        }
        if change.spec.stack.is_none() {
            // The other party's file says how its stack is installed.
            outside::stack(
                &bundle.spec.stack,
                &bundle.spec.plugins,
                &context.engine.catalog,
            )?;
        }
        change.spec.stack.get_or_insert(bundle.spec.stack.clone());
        change
            .spec
            .release
            .get_or_insert(bundle.spec.release.clone());
        let party = Some(PartyChange::Joins(Box::new(bundle)));
        change
            .run(Verb::Create, Some(chain), &[], party, context)
            .await
    }
}

/// The stored file of a chain in this namespace; none if it does not exist, or was deleted.
async fn stored_file(context: &Context, chain: &str) -> anyhow::Result<Option<ChainFile>> {
    let connection = Connection::open(&context.engine.connect).await?;
    let store = ClusterStore::new(&connection, chain, "", &connection.namespace);
    let head = store
        .load_head()
        .await?
        .map(|stored| stored.head)
        .filter(|head| head.revision > 0 && head.phase != Phase::Tombstone);
    Ok(match head {
        Some(head) => {
            let revision = store.read_revision(head.revision).await?;
            Some(file_of(&connection, &head, &revision).await?)
        }
        None => None,
    })
}

/// Reads a file of `kubectl chain export`, or another tool's file that describes nodes elsewhere.
fn read(filename: &[PathBuf], context: &Context) -> anyhow::Result<Bundle> {
    let bundle = files::bundle(filename, context)?;
    if bundle.metadata == BundleMetadata::default() {
        bail!(
            "the file has no chain name or party name\nhint: use a file that the `export` command wrote"
        );
    }
    Ok(bundle)
}
