//! Maps the batch settings to the options of BFT orderers.
//!
//! A BFT orderer cuts a block when it reaches `maxMessageCount` transactions or `absoluteMaxBytes`, or when `requestBatchMaxInterval`
//! has passed. That interval replaces `batchTimeout`; `preferredMaxBytes` has no equivalent. Requests wait in a pool, which must be
//! able to hold a full block.

use chain_plugin_sdk::Diagnostics;
use fabric_channel::edit;
use fabric_channel::model::BftOptions;
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::{at as fault_at, refuse_with};
use serde_json::Value;

use crate::options::Options;

/// The default size of the request pool, in blocks. It matches Fabric's defaults.
const BLOCKS_IN_POOL: u64 = 4;
/// The lower bound of the default pool size.
const LEAST_POOL: u64 = 400;

/// Returns the default pool size for blocks of `count` transactions.
fn usual_pool(count: u32) -> u64 {
    LEAST_POOL.max(BLOCKS_IN_POOL * u64::from(count))
}

/// Returns the error for `preferredMaxBytes`, which BFT orderers ignore.
fn no_preferred_bytes(path: &str) -> Diagnostics {
    let message =
        "preferredMaxBytes: BFT orderers ignore this setting and cut a block at absoluteMaxBytes";
    refuse_with(
        "preferredMaxBytes",
        path,
        message,
        "use `absoluteMaxBytes` instead",
    )
}

/// Builds the BFT options of a new channel from the consensus settings and the stack's options.
pub fn options(settings: Value, said: &Options) -> Result<BftOptions, Diagnostics> {
    let usual = Options::default();
    let has_pool = settings.get("requestPoolSize").is_some();
    let mut options: BftOptions =
        serde_json::from_value(settings).map_err(fault_at("orderer", ""))?;
    if said.preferred_max_bytes != usual.preferred_max_bytes {
        return Err(no_preferred_bytes("/options/preferredMaxBytes"));
    }
    if said.batch_timeout != usual.batch_timeout {
        let interval = &mut options.request_batch_max_interval;
        if *interval != BftOptions::default().request_batch_max_interval
            && *interval != said.batch_timeout
        {
            let message = format!(
                "batchTimeout {} conflicts with requestBatchMaxInterval {interval}: with BFT, both set how long an orderer \
                 waits before it cuts a block",
                said.batch_timeout
            );
            let hint = "remove one of the two settings";
            return Err(refuse_with(
                "batchTimeout",
                "/options/batchTimeout",
                message,
                hint,
            ));
        }
        interval.clone_from(&said.batch_timeout);
    }
    // Detect a request pool that cannot hold a full block. If such a pool has exactly the minimum size, assume that the user did not choose
    // the size. Earlier versions of this plugin stored the minimum size by default.
    let is_too_small = options.request_pool_size < u64::from(said.max_message_count);
    let was_usual = options.request_pool_size == LEAST_POOL && is_too_small;
    if !has_pool || was_usual {
        options.request_pool_size = usual_pool(said.max_message_count);
    }
    if options.request_pool_size < u64::from(said.max_message_count) {
        let message = format!(
            "requestPoolSize {} is less than maxMessageCount {}, so a block can never be full",
            options.request_pool_size, said.max_message_count
        );
        let hint = "remove requestPoolSize, or lower maxMessageCount";
        return Err(refuse_with(
            "requestPoolSize",
            "/services/orderer",
            message,
            hint,
        ));
    }
    Ok(options)
}

/// A change to the batch settings of a channel.
#[derive(Debug, Clone, Copy, Default)]
pub struct Batches<'a> {
    /// How long an orderer waits before it cuts a block.
    pub timeout: Option<&'a str>,
    /// The maximum number of transactions in a block.
    pub count: Option<u32>,
    /// The preferred maximum size of a block, in bytes.
    pub preferred_bytes: Option<u32>,
}

impl Batches<'_> {
    /// Updates a channel's BFT options, and grows the request pool if a full block would not fit.
    pub fn apply(self, group: &mut ConfigGroup) -> Result<(), Diagnostics> {
        if self.preferred_bytes.is_some() {
            return Err(no_preferred_bytes("/preferredMaxBytes"));
        }
        if self.timeout.is_none() && self.count.is_none() {
            return Ok(());
        }
        let changed = edit::change_bft_options(group, |options| {
            if let Some(timeout) = self.timeout {
                timeout.clone_into(&mut options.request_batch_max_interval);
            }
            if let Some(count) = self.count
                && options.request_pool_size < u64::from(count)
            {
                options.request_pool_size = usual_pool(count);
            }
        });
        changed.map_err(fault_at("args", ""))
    }
}

#[cfg(test)]
mod tests {
    use fabric_channel::block::decode_config_block;
    use fabric_channel::model::Consensus;
    use fabric_channel::read::channel_model;
    use serde_json::json;

    use super::*;

    fn said(change: impl FnOnce(&mut Options)) -> Options {
        let mut options = Options::default();
        change(&mut options);
        options
    }

    #[test]
    fn a_pool_holds_the_requests_of_a_block() {
        let usual = Options::default();
        let made = options(json!({}), &usual).unwrap();
        assert_eq!(made.request_pool_size, 2_000);
        assert_eq!(made.request_batch_max_interval, "50ms");
        let few = said(|stack| stack.max_message_count = 10);
        assert_eq!(options(json!({}), &few).unwrap().request_pool_size, 400);
        let stored = options(json!({"requestPoolSize": 400}), &usual).unwrap();
        assert_eq!(stored.request_pool_size, 2_000);
        let fault = options(json!({"requestPoolSize": 300}), &usual).unwrap_err();
        assert!(
            fault[0]
                .message
                .contains("300 is less than maxMessageCount 500"),
            "{fault:?}"
        );
    }

    #[test]
    fn what_is_said_of_blocks_is_what_orderers_read_or_refused() {
        let slow = said(|stack| "1s".clone_into(&mut stack.batch_timeout));
        let made = options(json!({}), &slow).unwrap();
        assert_eq!(made.request_batch_max_interval, "1s");
        let fault = options(json!({"requestBatchMaxInterval": "2s"}), &slow).unwrap_err();
        assert_eq!(fault[0].path, "/options/batchTimeout");
        let preferred = said(|stack| stack.preferred_max_bytes = 4096);
        let fault = options(json!({}), &preferred).unwrap_err();
        assert!(
            fault[0]
                .message
                .contains("BFT orderers ignore this setting"),
            "{fault:?}"
        );
    }

    #[test]
    fn a_living_channel_is_changed_where_its_orderers_look() {
        let bytes = include_bytes!("../../../../../tests/fixtures/fabric/31-bft-app-genesis.block");
        let mut group = decode_config_block(bytes).unwrap().group;
        let batches = Batches {
            timeout: Some("1s"),
            count: Some(1_000),
            preferred_bytes: None,
        };
        batches.apply(&mut group).unwrap();
        let model = channel_model("mychannel", &group).unwrap();
        let Consensus::Bft { options, .. } = model.orderer.unwrap().consensus else {
            panic!("no BFT")
        };
        assert_eq!(options.request_batch_max_interval, "1s");
        assert_eq!(options.request_pool_size, 4_000);
        let preferred = Batches {
            preferred_bytes: Some(4096),
            ..Batches::default()
        };
        assert!(preferred.apply(&mut group).is_err());
    }
}
