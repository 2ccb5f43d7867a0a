//! Disables the chaincodes that were removed from the spec. Also refuses an invalid chaincode definition early.
//! Without this check, Fabric would reject the definition only after the new servers had started.

use chain_plugin_sdk::Diagnostics;
use fabric_service::extra;
use fabric_service::fault::refuse_with;

use super::SpecChange;
use crate::client::context::Channel;
use crate::config::current::Source;
use crate::operations::chaincodes::chaincode::definition_of;
use crate::operations::chaincodes::disable;
use crate::operations::chaincodes::invoke::committed_definition;
use crate::operations::chaincodes::legacy::version_mismatch;

impl SpecChange {
    /// Handles the changed and removed chaincodes of a channel. `channel` lists only the organizations that stay.
    pub(super) async fn update_chaincodes(&self, channel: &Channel) -> Result<(), Diagnostics> {
        let planned = self.planned_chaincodes(channel);
        let stored = || {
            self.context
                .chaincodes
                .iter()
                .map(|old| &old.about)
                .filter(|old| old.channel == channel.id)
        };
        for new in &planned {
            let old = stored().find(|old| old.name == new.name);
            if !self.context.network.release.system_channel() {
                if old.is_none_or(|old| old.collections != new.collections) {
                    self.check_collections(channel, old, new).await?;
                }
            } else if old.is_some_and(|old| old.version != new.version)
                && let Some(peer) = Source::peer(&self.context, channel).await
            {
                let note =
                    version_mismatch(&self.context, channel, new, (peer.node, peer.admin)).await;
                self.notes.borrow_mut().extend(note);
            }
        }
        for old in stored().filter(|old| planned.iter().all(|new| new.name != old.name)) {
            self.remove_chaincode(channel, &old.name).await?;
        }
        Ok(())
    }

    async fn check_collections(
        &self,
        channel: &Channel,
        old: Option<&extra::Chaincode>,
        new: &extra::Chaincode,
    ) -> Result<(), Diagnostics> {
        let committed = if let Some(peer) = Source::peer(&self.context, channel).await
            && let Ok(found) =
                committed_definition(&self.context, channel, &new.name, (peer.node, peer.admin))
                    .await
        {
            found.map(|(definition, _)| definition)
        } else {
            old.filter(|_| !self.arguments.recovering)
                .map(definition_of)
                .transpose()?
        };
        let definition = definition_of(new)?;
        let Some(Err(error)) = committed.map(|committed| definition.check_follows(&committed))
        else {
            return Ok(());
        };
        let mut hint =
            "Fabric cannot undo this; keep the collection in chain.yaml, and apply the file"
                .to_owned();
        if old.is_some_and(|old| old.version != new.version) && !new.image.is_empty() {
            let name = self.context.qualified_name(channel, &new.name);
            let command = self.command(&format!(
                "run chaincode-upgrade {name} version={} image={}",
                new.version, new.image
            ));
            hint = format!("{hint}; to change only the code, run: {command}");
        }
        Err(refuse_with("collections", "", error.to_string(), hint))
    }

    async fn remove_chaincode(&self, channel: &Channel, name: &str) -> Result<(), Diagnostics> {
        let context = &self.context;
        let message = format!("chaincode {name} stays enabled on channel {}", channel.name);
        if context.network.release.system_channel() {
            self.warn(message, "Fabric 1.4 cannot remove or disable a chaincode");
            return Ok(());
        }
        // Do not disable the chaincode on a channel that has nodes outside this chain.
        // The approval would also apply to the organization's peers there.
        let mut is_possible = !channel.is_external()
            && Source::find(context, channel)
                .await
                .is_some_and(|source| !source.node.is_peer());
        for org in &channel.about.orgs {
            let mut alone = channel.clone();
            alone.about.orgs = vec![org.clone()];
            is_possible = is_possible && Source::peer(context, &alone).await.is_some();
        }
        if is_possible {
            self.lines.borrow_mut().push(format!(
                "disable chaincode {name} on channel {}; Fabric keeps its definition and data",
                channel.name
            ));
            if self.arguments.plan {
                return Ok(());
            }
            match disable::disable(context, channel, name).await {
                Err(_) if self.arguments.recovering || self.arguments.allow_quorum_loss => {}
                result => return result,
            }
        }
        let command = self.command(&format!(
            "run {} {} name={name}",
            disable::NAME,
            channel.name
        ));
        self.warn(
            message,
            format!("to disable it on all peers of your organizations, run: {command}"),
        );
        Ok(())
    }
}
