//! The functions of the host for one service in one phase, with the host's rules for what a plugin may read.

use std::cell::Cell;

use chain_plugin_sdk::descriptor::{Operation, Phase};
use chain_plugin_sdk::{Host, LogLevel, Ref};
use fabric_service::CHAIN;
use sha2::{Digest as _, Sha256};

use crate::network::{Network, item_key};
use crate::service::Service;

/// The host as one call sees it.
pub struct HostView<'a> {
    /// The network.
    pub network: &'a Network,
    /// Who asks.
    pub service: &'a Service,
    /// In which phase.
    pub phase: Phase,
    /// About whom.
    pub subject: &'a str,
    /// In which operation.
    pub operation: Option<&'a Operation>,
    /// Blocks of entropy that were drawn so far.
    pub entropy_blocks: Cell<u64>,
}

impl HostView<'_> {
    fn refuse(&self, what: &str) {
        let told = format!("{}: {what}", self.service.descriptor.name);
        self.network.refused.borrow_mut().insert(told);
    }

    /// Whether the service may read a secret: one of its own, or one that its descriptor takes in this phase and its owner shares;
    /// and only about this subject or, depending on the phase, its relatives.
    fn may_see(&self, from: &Ref) -> bool {
        let network = self.network;
        let near = match self.phase {
            Phase::Provision => {
                from.subject == self.subject || network.is_ancestor(&from.subject, self.subject)
            }
            Phase::Operate => {
                self.operation.is_some_and(|it| it.secrets_of == CHAIN)
                    || from.subject == self.subject
                    || network.is_ancestor(&from.subject, self.subject)
                    || network.is_ancestor(self.subject, &from.subject)
            }
            _ => from.subject == self.subject,
        };
        let named = self
            .operation
            .is_none_or(|operation| operation.secrets.contains(&from.name));
        let own = from.role == self.service.role;
        let taken = self.service.descriptor.takes.iter().any(|take| {
            take.role == from.role && take.item == from.name && take.phases.contains(&self.phase)
        });
        near && named && (own || (taken && network.shares(from, &self.service.role)))
    }
}

impl Host for HostView<'_> {
    fn log(&self, level: LogLevel, message: &str) {
        if level == LogLevel::Warning {
            self.refuse(message);
        }
    }

    fn entropy(&self, length: u32) -> Vec<u8> {
        if self.phase != Phase::Provision {
            return Vec::new();
        }
        let mut out = Vec::new();
        while out.len() < length as usize {
            let number = self.entropy_blocks.get();
            self.entropy_blocks.set(number + 1);
            let block = Sha256::new()
                .chain_update(self.network.seed())
                .chain_update(self.service.descriptor.name.as_bytes())
                .chain_update([0])
                .chain_update(self.subject.as_bytes())
                .chain_update([0])
                .chain_update(number.to_be_bytes())
                .finalize();
            out.extend_from_slice(&block);
        }
        out.truncate(length as usize);
        out
    }

    fn facts(&self, subject: &str, role: &str) -> Vec<(String, String)> {
        let kind = self.network.kind(subject).unwrap_or_default();
        let needed = role == self.service.role
            || self.service.descriptor.needs.iter().any(|need| {
                need.phase == self.phase
                    && need.role == role
                    && need.kind.as_deref().is_none_or(|it| it == kind)
            });
        if !needed {
            self.refuse(&format!(
                "asked in {:?} for facts of {role} about a {kind}, which its descriptor does not need",
                self.phase
            ));
            return Vec::new();
        }
        let found = self.network.facts(subject, role);
        found
            .into_iter()
            .map(|facts| (role.to_owned(), facts))
            .collect()
    }

    fn kept(&self, from: &Ref) -> Option<Vec<u8>> {
        if let Some(bytes) = self.network.configured(from) {
            return Some(bytes);
        }
        let item = self.network.item(&item_key(from))?;
        if !item.secret {
            return Some(item.bytes.clone());
        }
        if !self.network.may_read_secrets {
            return None;
        }
        if !self.may_see(from) {
            self.refuse(&format!(
                "asked for the secret {} of {} about {} while at work about {}, and may not see it",
                from.name, from.role, from.subject, self.subject
            ));
            // It is reported, and operations still get the secret, so that the test also finds later faults.
            return (self.phase == Phase::Operate).then(|| item.bytes.clone());
        }
        // A subject's own secrets are not read again just to derive facts.
        (self.phase != Phase::Provision || from.subject != self.subject).then(|| item.bytes.clone())
    }

    fn state(&self, subject: &str) -> Option<String> {
        self.network.state(subject)
    }
}
