//! The option `generateExtraData`: completes a genesis file as `besu operator generate-blockchain-config` does.

use chain_plugin_sdk::Diagnostics;
use quorum_formats::json_members::{members, object};
use quorum_service::facts::ConsensusFacts;
use quorum_service::fault::at as fault_at;
use serde_json::json;

use crate::options::Options;

const KEY: &str = "extraData";

/// Returns the genesis file. With `generateExtraData`, its `extraData` lists the initial validators of the chain.
pub fn complete(
    text: &str,
    options: &Options,
    consensus: &ConsensusFacts,
) -> Result<String, Diagnostics> {
    if !options.generate_extra_data {
        return Ok(text.to_owned());
    }
    let extra_data = json!(consensus.genesis.extra_data).to_string();
    let mut file = members(text).map_err(fault_at("genesis", "/genesis"))?;
    file.retain(|(key, _)| !key.eq_ignore_ascii_case(KEY));
    file.push((KEY.to_owned(), &extra_data));
    Ok(object(&file))
}
