//! The settings that the converter takes from a genesis file. The client plugin validates the file.

use chain_plugin_sdk::Diagnostics;
use quorum_formats::json_members::members;
use quorum_formats::quantity::Quantity;
use quorum_service::fault::{refuse, refuse_with};
use quorum_service::{CLIENT, CONSENSUS};
use serde_json::{Map, Value, json};

use super::{CODE, Client, Notes, unread_keys};

/// Below this gas limit, a block has no room to deploy a typical contract.
const LOW_GAS_LIMIT: u64 = 1_000_000;

/// A genesis file without its accounts.
#[derive(Debug)]
pub struct Genesis(Value);

/// Looks up the key `name` in a JSON object. Ignores the case of the key, as Besu and GoQuorum do.
fn get<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    let mut entries = object.as_object()?.iter();
    let (_, value) = entries.find(|(key, _)| key.eq_ignore_ascii_case(name))?;
    Some(value).filter(|value| !value.is_null())
}

fn number(value: &Value) -> Option<u64> {
    let quoted = || value.as_str()?.parse::<Quantity>().ok()?.as_u64();
    value.as_u64().or_else(quoted)
}

impl Genesis {
    /// Parses the text of a genesis file. `name` is the file name to show in error messages.
    pub fn parse(name: &str, text: &str) -> Result<Self, Diagnostics> {
        let invalid = |error| refuse(CODE, "", format!("invalid {name}: {error}"));
        let mut file = Map::new();
        for (key, value) in members(text).map_err(invalid)? {
            if !key.eq_ignore_ascii_case("alloc") {
                file.insert(key, serde_json::from_str(value).map_err(invalid)?);
            }
        }
        Ok(Self(Value::Object(file)))
    }

    /// Returns a top-level value.
    pub fn field(&self, name: &str) -> Option<&Value> {
        get(&self.0, name)
    }

    fn config(&self, name: &str) -> Option<&Value> {
        get(self.field("config")?, name)
    }

    /// The client for which the file was written.
    pub fn client(&self) -> Client {
        let own = ["isQuorum", "istanbul", "maxCodeSizeConfig", "txnSizeLimit"];
        if own.iter().any(|key| self.config(key).is_some()) {
            Client::GoQuorum
        } else {
            Client::Besu
        }
    }

    /// Returns the name of the consensus plugin that `client` needs for this genesis file, or `None` if no plugin fits.
    pub fn consensus(&self, client: Client) -> Option<&'static str> {
        let has = |key| self.config(key).is_some();
        if client == Client::Besu {
            return ["ibft2", "qbft"].into_iter().find(|key| has(*key));
        }
        let qbft_from = self
            .config("istanbul")
            .and_then(|istanbul| get(istanbul, "testQBFTBlock"));
        Some(if has("qbft") || qbft_from.and_then(number) == Some(0) {
            "qbft"
        } else if has("ibft") || has("istanbul") {
            "istanbul"
        } else if has("clique") {
            "clique"
        } else {
            "raft"
        })
    }

    /// Returns `spec.services` with the client and the consensus. Adds warnings about the genesis file to `notes`. Each message starts with
    /// `prefix`.
    pub fn services(
        &self,
        client: Client,
        client_options: &Value,
        prefix: &str,
        notes: &mut Notes,
    ) -> Result<Map<String, Value>, Diagnostics> {
        let consensus = self.consensus(client).ok_or_else(|| {
            refuse_with(
                CODE,
                "",
                format!("{prefix}config has neither `qbft` nor `ibft2`"),
                "Besu runs private networks with QBFT or IBFT 2.0; for Clique, use `--stack quorum --consensus clique`",
            )
        })?;
        let curve = self.config("ecCurve").and_then(Value::as_str);
        if curve.is_some_and(|curve| curve != "secp256k1") {
            let message = format!("{prefix}config.ecCurve: only secp256k1 keys are supported");
            return Err(refuse(CODE, "", message));
        }
        let mut unread = unread_keys::find(&self.0, client);
        if let Some(first) = unread.first_mut() {
            first.insert_str(0, prefix);
        }
        notes.no_effect(&unread, &format!("not read by {}", client.name()));
        self.warn_about_gas_limit(prefix, notes);
        let plugin = client.name().to_ascii_lowercase();
        Ok(Map::from_iter([
            (
                CLIENT.to_owned(),
                json!({"plugin": plugin, "options": client_options}),
            ),
            (CONSENSUS.to_owned(), json!({"plugin": consensus})),
        ]))
    }

    /// Warns if the block gas limit is too low to deploy a contract. The default limit of quorum-genesis-tool is that low.
    fn warn_about_gas_limit(&self, prefix: &str, notes: &mut Notes) {
        let gas = self.field("gasLimit").and_then(number);
        if let Some(gas) = gas.filter(|gas| *gas < LOW_GAS_LIMIT) {
            notes.warn_with(
                format!("{prefix}gasLimit is {gas}, which is too low to deploy most contracts"),
                "for a new network, raise it in the genesis file, for example to 0x1c9c380",
            );
        }
    }
}
