//! An alternative client for the `quorum` stack. It works with the same consensus plugins as the built-in `goquorum`, but has its own
//! genesis file and flags.
//!
//! It knows other plugins only through the facts that the stack's schemas describe. The sample demonstrates how plugins exchange facts,
//! so its keys are random bytes rather than real key pairs.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::{Descriptor, Image, KeptSpec, Need, Phase, Port, Volume};
use chain_plugin_sdk::serde_json::json;
use chain_plugin_sdk::{
    Blob, CallContext, Change, Configured, Delivery, Diagnostics, Item, Plugin, Provisioned,
    Rendered, RenderedBuilder, Subject, Topology, error, ethereum,
};
use serde::Deserialize;

chain_plugin_sdk::export_plugin!(Plain);

/// The facts of the consensus plugin that this client uses.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Consensus {
    kind: String,
    block_period_ms: u64,
    members: Vec<String>,
    genesis: GenesisFields,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct GenesisFields {
    difficulty: String,
    mix_hash: String,
    extra_data: String,
}

/// A session of the client plugin.
pub struct Plain {
    all: Topology,
}

impl Plugin for Plain {
    fn descriptor() -> Descriptor {
        let need = |phase| Need {
            phase,
            role: "consensus".into(),
            from: Phase::Configure,
            kind: Some("chain".into()),
            optional: false,
        };
        let port = |name: &str, number, reach: &str, purpose: &str| Port {
            name: name.into(),
            number,
            reach: reach.into(),
            purpose: purpose.into(),
            ..Port::default()
        };
        Descriptor {
            name: "plain_client".into(),
            version: env!("CARGO_PKG_VERSION").into(),
            summary: env!("CARGO_PKG_DESCRIPTION").into(),
            license: "Apache-2.0".into(),
            stack: "quorum".into(),
            role: "client".into(),
            series: vec!["v24.4.1".into()],
            on: BTreeMap::from([
                (Phase::Provision, vec!["node".into()]),
                (Phase::Configure, vec!["chain".into()]),
                (Phase::Render, vec!["node".into()]),
            ]),
            needs: vec![need(Phase::Configure), need(Phase::Render)],
            kept: vec![
                KeptSpec {
                    name: "key".into(),
                    kinds: vec!["node".into()],
                    secret: true,
                    ..KeptSpec::default()
                },
                KeptSpec {
                    name: "id".into(),
                    kinds: vec!["node".into()],
                    ..KeptSpec::default()
                },
            ],
            container: "plain".into(),
            images: vec![Image {
                name: "plain".into(),
                default: "registry.example/plain/client:3.1".into(),
            }],
            ports: vec![
                port("rpc", 7000, "clients", "rpc"),
                port("p2p", 7001, "peers", "p2p"),
            ],
            volumes: vec![Volume {
                name: "data".into(),
                size: "1Gi".into(),
                ..Volume::default()
            }],
            ..Descriptor::default()
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self { all: topology })
    }

    fn provision(&self, context: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let item = |name: &str, text: String, secret| Item {
            name: name.to_owned(),
            bytes: text.into_bytes(),
            secret,
            media: "text/plain".to_owned(),
        };
        let (keep, id) = match context.kept_text("id") {
            Some(id) => (Vec::new(), id),
            None => {
                let (key, id) = (hex(&context.entropy::<32>()), hex(&context.entropy::<64>()));
                (
                    vec![item("key", key, true), item("id", id.clone(), false)],
                    id,
                )
            }
        };
        let node = self.subject(&context.call.subject)?;
        let address =
            |from: usize| format!("0x{}", id.chars().skip(from).take(40).collect::<String>());
        let service = node
            .endpoints
            .iter()
            .find(|endpoint| endpoint.port == "p2p");
        let place = service.map_or_else(String::new, |endpoint| {
            format!("{}:{}", endpoint.service, endpoint.number)
        });
        let facts = json!({
            "nodeId": id, "nodeAddress": address(0), "accountAddress": address(40),
            "enode": format!("enode://{id}@{place}"),
        });
        Ok(Provisioned {
            keep,
            facts: facts.to_string(),
            notes: Vec::new(),
        })
    }

    fn configure(&self, context: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        let consensus: Consensus = context.fact("chain", "consensus")?;
        let genesis = json!({
            "engine": consensus.kind,
            "difficulty": consensus.genesis.difficulty,
            "mix": consensus.genesis.mix_hash,
            "extra": consensus.genesis.extra_data,
        });
        let text = genesis.to_string() + "\n";
        // Build the genesis block from the consensus plugin's fields, with no accounts.
        let block = json!({
            "alloc": {},
            "gasLimit": "0xe0000000",
            "difficulty": consensus.genesis.difficulty,
            "mixHash": consensus.genesis.mix_hash,
            "extraData": consensus.genesis.extra_data,
        });
        let hash = ethereum::genesis_hash(&block.to_string())
            .map_err(|fault| vec![error("genesis", "", fault.to_string())])?
            .to_string();
        Ok(Configured {
            files: vec![Blob {
                name: "plain-genesis.json".to_owned(),
                bytes: text.into_bytes(),
            }],
            facts: json!({"chainId": 7, "networkId": 7, "genesisHash": hash}).to_string(),
            fingerprint: Some(hash),
            notes: Vec::new(),
        })
    }

    fn render(&self, context: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let consensus: Consensus = context.fact("chain", "consensus")?;
        let args = vec![
            format!("engine={}", consensus.kind),
            format!("tick={}ms", consensus.block_period_ms),
            format!("quorum-of={}", consensus.members.len()),
            "genesis=/plain/genesis.json".to_owned(),
        ];
        Ok(RenderedBuilder::new()
            .container(&json!({
                "name": "plain",
                "image": context.image("plain"),
                "command": ["plain-client"],
                "args": args,
                "ports": [
                    {"name": "rpc", "containerPort": 7000}, {"name": "p2p", "containerPort": 7001},
                ],
            }))
            .volume("plain", "/plain/data", "data", "")
            .bind(
                "plain",
                "/plain/genesis.json",
                context.own_of("chain", "plain-genesis.json"),
                Delivery::Mounted,
                Change::Roll,
            )
            .bind(
                "plain",
                "/plain/key",
                context.own("key"),
                Delivery::Mounted,
                Change::Roll,
            )
            .build())
    }
}

impl Plain {
    fn subject(&self, id: &str) -> Result<&Subject, Diagnostics> {
        let found = self.all.subjects.iter().find(|subject| subject.id == id);
        found.ok_or_else(|| vec![error("subject", "", format!("subject {id} not found"))])
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::{Value, from_slice, from_str};

    fn session() -> Plain {
        Plain::open(Topology {
            chain: "demo".into(),
            stack: "quorum".into(),
            release: "v24.4.1".into(),
            subjects: vec![],
            host_features: vec![],
            extra: "{}".into(),
        })
        .unwrap()
    }

    /// Returns a host with `qbft`'s facts for a one-node chain. The extra data comes from a published test vector.
    fn host() -> TestHost {
        let extra = "0xf83aa00000000000000000000000000000000000000000000000000000000000000000d594d8dba507e85f116b1f7e231ca8525fc9008a6966c080c0";
        let mix_hash = "0x63746963616c2062797a616e74696e65206661756c7420746f6c6572616e6365";
        let facts = json!({
            "kind": "qbft", "blockPeriodMs": 2000, "requestTimeoutMs": 4000, "epochLength": 30000,
            "identity": "node", "members": ["0xd8Dba507e85F116b1f7e231cA8525fC9008A6966"],
            "genesis": {"difficulty": "0x1", "mixHash": mix_hash, "extraData": extra},
        });
        TestHost::new().fact("chain", "consensus", &facts)
    }

    #[test]
    fn what_qbft_says_becomes_this_clients_own_words() {
        let host = host();
        let call = TestHost::call("node/node0", "client", &json!({}), &[("plain", "p:1")]);
        let rendered = session().render(&host.at(&call)).unwrap();
        let pod: Value = from_str(&rendered.fragments[0].body).unwrap();
        let args = &pod["spec"]["containers"][0]["args"];
        assert_eq!(
            *args,
            json!([
                "engine=qbft",
                "tick=2000ms",
                "quorum-of=1",
                "genesis=/plain/genesis.json"
            ])
        );
        assert!(
            !args.to_string().contains("--"),
            "none of the other client's flags"
        );
    }

    #[test]
    fn the_extra_data_is_in_its_genesis_as_the_consensus_wrote_it() {
        let host = host();
        let call = TestHost::call("chain", "client", &json!({}), &[("plain", "p:1")]);
        let made = session().configure(&host.at(&call)).unwrap();
        let genesis: Value = from_slice(&made.files[0].bytes).unwrap();
        assert!(
            genesis["extra"]
                .as_str()
                .unwrap()
                .contains("d8dba507e85f116b1f7e231ca8525fc9008a6966")
        );
        assert_eq!(genesis["engine"], "qbft");
        let facts: Value = from_str(&made.facts).unwrap();
        assert_eq!(
            facts["genesisHash"],
            "0x7f5db94e058fa6d17094a42801fad2f67202158e0a9d1bcbcb1216f35ab2dda7"
        );
    }
}
