//! Asks a node's Syncthing which other nodes are connected, and which block files they have.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::{StepRunner, join, join_all};
use chain_plugin_sdk::{Act, Http};
use plugin_pods::operation::step;
use serde_json::Value;

use super::SYNC_API_PORT;
use crate::ChainInfo;
use crate::query::REQUEST_TIMEOUT_MS;

/// The REST API of one node's Syncthing.
pub(super) struct Syncthing<'a> {
    pub runner: &'a StepRunner,
    pub chain: &'a ChainInfo,
    pub node: &'a str,
}

impl Syncthing<'_> {
    /// Returns the IDs of the connected nodes of other parties, with their heights. `None` if Syncthing does not answer.
    pub async fn peers(self) -> Option<BTreeMap<String, Option<u64>>> {
        let (devices, status) =
            join(self.get("config/devices"), self.get("system/connections")).await;
        let (devices, status, api) = (devices?, status?, &self);
        let connected = devices.as_array()?.iter().filter_map(|device| {
            let (id, name) = (
                device.get("deviceID")?.as_str()?,
                device.get("name")?.as_str()?,
            );
            let node = api
                .chain
                .nodes
                .all()
                .find(|node| node.foreign && node.name == name)?;
            let is_connected = status
                .get("connections")?
                .get(id)?
                .get("connected")?
                .as_bool()?;
            is_connected.then_some(async move { (node.id.clone(), api.height(id).await) })
        });
        Some(join_all(connected).await.into_iter().collect())
    }

    /// Returns the block height of a Syncthing device, by counting the files in its `blocks` folder. The result is inexact if the folder
    /// has other files, such as conflict copies.
    async fn height(&self, device: &str) -> Option<u64> {
        let files = self
            .get(&format!("db/completion?folder=blocks&device={device}"))
            .await?;
        let count = |key: &str| files.get(key)?.as_u64();
        let newest = count("globalItems")?.checked_sub(1)?;
        self.get(&format!("db/file?folder=blocks&file={newest}"))
            .await?;
        newest.checked_sub(count("needItems")?)
    }

    async fn get(&self, path: &str) -> Option<Value> {
        let request = Act::Http(Http {
            port: SYNC_API_PORT.to_owned(),
            h2: false,
            tls: None,
            method: "GET".to_owned(),
            path: format!("/rest/{path}"),
            headers: vec![(
                "x-api-key".to_owned(),
                self.chain.nodes.topology.chain.clone(),
            )],
            body: Vec::new(),
        });
        let outcome = self
            .runner
            .act(step(self.node, "", REQUEST_TIMEOUT_MS, request))
            .await;
        let response = outcome
            .answer
            .ok()
            .filter(|response| response.code == 200)?;
        serde_json::from_slice(&response.body).ok()
    }
}
