//! The simulated chaincode, which runs under every chaincode name. It is a key-value store, with a counter to detect duplicate calls.
//!
//! It supports `put KEY VALUE`, `get KEY` and `add KEY NUMBER`, which returns the sum. Any call with `is_init` initializes the chaincode.
//! The value stored under the key `api` controls the metadata function of the contract API. With the value `none`, the function is
//! rejected. With the value `writes`, the function changes the state.

use fabric_proto::Message as _;
use fabric_proto::peer::{ChaincodeData, ChaincodeInput};
use fabric_service::Release;

use super::chain::{Chain, LSCC, Simulation};
use super::peer::{Outcome, Peer, fault};
use super::{lifecycle, servers};

/// The state key that stores the version for which a chaincode was initialized.
const INITIALIZED: &str = "\0initialized";

/// Returns whether a chaincode uses the legacy lifecycle. On Fabric 1.4, every chaincode does. On Fabric 2.5, a legacy chaincode does until
/// a definition is committed for it.
fn is_instantiated(chain: &Chain, name: &str) -> Result<bool, (i32, String)> {
    let place = (LSCC.to_owned(), name.to_owned());
    let is_old = chain.release == Release::V2_5 && chain.state.contains_key(&place);
    let defined = lifecycle::committed(&mut Simulation::new(chain), name)?;
    Ok(chain.release.system_channel() || (is_old && defined.is_none()))
}

/// Runs a chaincode.
pub fn invoke(
    peer: &Peer,
    chain: &Chain,
    simulation: &mut Simulation<'_>,
    name: &str,
    input: &ChaincodeInput,
) -> Outcome {
    let version = if is_instantiated(chain, name)? {
        let Some(bytes) = simulation.get(LSCC, name) else {
            return fault(format!(
                "make sure the chaincode {name} has been successfully instantiated and try again: chaincode {name} not found"
            ));
        };
        let data =
            ChaincodeData::decode(bytes.as_slice()).map_err(|error| (500, error.to_string()))?;
        if !peer
            .legacy
            .contains_key(&(name.to_owned(), data.version.clone()))
        {
            return fault(format!("cannot retrieve package for chaincode {name}"));
        }
        data.version
    } else {
        // Use a separate simulation, so that this lookup stays out of the read set. The package that an organization runs must not
        // affect the transaction.
        let mut aside = Simulation::new(chain);
        let Some(definition) = lifecycle::committed(&mut aside, name)? else {
            return fault(format!(
                "make sure the chaincode {name} has been successfully defined on channel {} and try again: chaincode {name} not found",
                chain.name
            ));
        };
        let org = &peer.local.msp_id;
        let package = lifecycle::package_of(&mut aside, org, &definition)?;
        let Some(package) = package.filter(|id| peer.installed.contains_key(id)) else {
            return fault(format!(
                "chaincode definition for '{name}' exists, but chaincode is not installed"
            ));
        };
        servers::connect(peer, &package)?;
        if definition.init_required {
            let done = simulation.get(name, INITIALIZED);
            let done = done.is_some_and(|stored| stored == definition.version.as_bytes());
            if input.is_init && done {
                return fault(format!(
                    "chaincode '{name}' is already initialized but called as init"
                ));
            }
            if !input.is_init && !done {
                return fault(format!(
                    "chaincode '{name}' has not been initialized for this version, must call as init first"
                ));
            }
        } else if input.is_init {
            return fault(format!(
                "chaincode '{name}' does not require initialization but called as init"
            ));
        }
        definition.version
    };
    if input.is_init {
        simulation.put(name, INITIALIZED, version.into_bytes());
    }
    let mut words = Vec::new();
    for word in &input.args {
        words.push(String::from_utf8(word.clone()).map_err(|error| (500, error.to_string()))?);
    }
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match words.as_slice() {
        ["put" | "CreateAsset", key, value] => {
            simulation.put(name, key, value.as_bytes().to_vec());
            Ok(Vec::new())
        }
        ["get" | "ReadAsset", key] => match simulation.get(name, key) {
            Some(value) => Ok(value),
            None => fault(format!("key {key} does not exist")),
        },
        ["add", key, number] => {
            let before = simulation.get(name, key).unwrap_or_else(|| b"0".to_vec());
            let before = String::from_utf8_lossy(&before).parse::<i64>();
            match (before, number.parse::<i64>()) {
                (Ok(before), Ok(number)) => {
                    let sum = (before + number).to_string().into_bytes();
                    simulation.put(name, key, sum.clone());
                    Ok(sum)
                }
                _ => fault(format!("{key} or {number} is no number")),
            }
        }
        ["org.hyperledger.fabric:GetMetadata"] => match simulation.get(name, "api").as_deref() {
            Some(b"writes") => {
                simulation.put(name, "called", Vec::new());
                Ok(Vec::new())
            }
            Some(_) => fault("unknown function"),
            None => Ok(b"{}".to_vec()),
        },
        _ if input.is_init => Ok(Vec::new()),
        _ => fault(format!("unknown call {words:?}")),
    }
}
