//! The hook `before-restart`: an orderer that leads a channel restarts last.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::{Diagnostics, Report, Request, Topology};
use fabric_service::kind;
use serde_json::json;

use crate::client::metrics::led_channel;
use crate::report::report;

/// The name of the hook.
pub const NAME: &str = "orderer-turn";

/// Checks whether an orderer is a leader, and should therefore restart after the others.
#[derive(Debug)]
pub struct Leading {
    orderer: String,
    /// If the chain has no channels, there is no leader and the orderer is not queried.
    has_channels: bool,
}

impl Leading {
    /// Prepares the check for the orderer that the request names.
    pub fn of(all: &Topology, what: &Request) -> Self {
        Self {
            orderer: what.subject.clone(),
            has_channels: all
                .subjects
                .iter()
                .any(|subject| subject.kind == kind::CHANNEL),
        }
    }

    /// Queries the orderer, and asks the host to postpone its restart if it leads a channel.
    pub async fn run(self, runner: StepRunner) -> Result<Report, Diagnostics> {
        let led = if self.has_channels {
            led_channel(&runner, &self.orderer).await
        } else {
            None
        };
        Ok(match led {
            Some(channel) => {
                let why = format!("it leads channel {channel}");
                report(why.clone(), &json!({"later": why}))
            }
            None => report("it does not lead any channel", &json!({})),
        })
    }
}
