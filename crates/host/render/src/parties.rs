//! Adds and removes parties. A party is an independent operator that runs some nodes of the same blockchain. Each party describes its nodes
//! in a file, called a bundle. This module also checks that a bundle belongs to the same blockchain.

pub mod rules;

use std::collections::BTreeMap;

use super::resolve::Resolved;
use crate::options::private_fields::remove_from_configured;
use crate::run::restore_state::foreign_id;
use chain_diagnostic::Diagnose;
use chain_model::state::bundle::{Bundle, Party};
use chain_model::state::{Head, PublicData, SubjectRecord};
use chain_runtime::contract::{Endpoint, Subject};

/// The subject ID and kind of the chain itself.
pub(crate) const CHAIN: &str = "chain";

/// An error from adding or removing a party.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Diagnose)]
pub enum PartyError {
    /// The bundle belongs to a different chain, stack or release.
    #[error(
        "the bundle of party `{party}` does not match this chain: {field} is `{theirs}`, expected `{ours}`"
    )]
    #[hint(hint)]
    Differs {
        /// The party's name.
        party: String,
        /// The field that differs.
        field: &'static str,
        /// The value in the bundle.
        theirs: String,
        /// The value in this chain.
        ours: String,
        /// A suggested fix.
        hint: &'static str,
    },
    /// The bundle was exported from this chain.
    #[error("the bundle of party `{party}` was exported from this chain")]
    #[hint(
        "send this bundle to the other party, and \
         use the bundle that they export"
    )]
    Own {
        /// The party's name.
        party: String,
    },
    /// No party with this name has joined.
    #[error("no party `{party}` has joined this chain")]
    #[hint(if known.is_empty() { "this chain has no other parties".to_owned() } else { format!("known parties: {}", known.join(", ")) })]
    Unknown {
        /// The requested name.
        party: String,
        /// The names of the parties that have joined.
        known: Vec<String>,
    },
    /// Another party has already joined under this name.
    #[error("another party has already joined as `{party}`")]
    #[hint("choose a different name with --party")]
    Taken {
        /// The requested name.
        party: String,
    },
}

/// A request to add another party to the chain, or to remove a party.
#[derive(Debug, Clone)]
pub enum PartyChange {
    /// The party joins with this bundle.
    Joins(Box<Bundle>),
    /// The party with this name leaves.
    Leaves(String),
}

/// Returns the subjects of all other parties, in the form that plugins receive.
pub fn subjects(parties: &BTreeMap<String, Party>) -> Vec<Subject> {
    let of_party = |(name, party): (&String, &Party)| {
        party
            .subjects
            .iter()
            .map(|subject| Subject {
                id: foreign_id(name, &subject.id),
                kind: subject.kind.clone(),
                name: format!("{name}-{}", subject.name),
                parent: subject.parent.as_ref().map(|id| foreign_id(name, id)),
                ordinal: subject.ordinal,
                born_ms: subject.born_ms,
                foreign: true,
                cluster: String::new(),
                namespace: String::new(),
                workload: None,
                endpoints: subject
                    .endpoints
                    .iter()
                    .map(|endpoint| Endpoint {
                        port: endpoint.port.clone(),
                        service: String::new(),
                        number: port_of(&endpoint.address),
                        outside: Some(endpoint.address.clone()),
                    })
                    .collect(),
                folder: String::new(),
                extra: if subject.extra.is_null() {
                    "{}".to_owned()
                } else {
                    subject.extra.to_string()
                },
            })
            .collect::<Vec<_>>()
    };
    parties.iter().flat_map(of_party).collect()
}

fn port_of(address: &str) -> u16 {
    address
        .rsplit_once(':')
        .and_then(|(_, port)| port.parse().ok())
        .unwrap_or_default()
}

/// Adds the party that sent `bundle` to the chain. If the local chain is still being created, also copies the party's `configure` output,
/// such as the genesis block. Fails if the bundle belongs to another chain or stack, or was exported from this chain.
pub fn join(
    public: &mut PublicData,
    head: &mut Head,
    resolved: &Resolved,
    bundle: &Bundle,
) -> Result<(), PartyError> {
    let party = &bundle.metadata.party;
    let theirs = &bundle.spec;
    let differs = |field, theirs: &str, ours: &str, hint| PartyError::Differs {
        party: party.clone(),
        field,
        theirs: theirs.to_owned(),
        ours: ours.to_owned(),
        hint,
    };
    if !theirs.uid.is_empty() && theirs.uid == head.uid {
        return Err(PartyError::Own {
            party: party.clone(),
        });
    }
    let stack = &resolved.stack.plugin.descriptor.stack;
    if theirs.stack != *stack {
        let hint = "all parties of a chain must run the same stack";
        return Err(differs("/spec/stack", &theirs.stack, stack, hint));
    }
    if theirs.release != resolved.release {
        let hint = "use --release to select the release that the other parties run";
        return Err(differs(
            "/spec/release",
            &theirs.release,
            &resolved.release,
            hint,
        ));
    }
    if let (Some(theirs), Some(ours)) = (&theirs.fingerprint, &head.fingerprint)
        && theirs != ours
    {
        let hint = "all parties must share the same genesis: to join an existing chain, create your part with the `join` command";
        return Err(differs("/spec/fingerprint", theirs, ours, hint));
    }
    if let Some(known) = public.parties.get(party)
        && !known.uid.is_empty()
        && known.uid != theirs.uid
    {
        return Err(PartyError::Taken {
            party: party.clone(),
        });
    }
    let mut theirs = theirs.clone();
    theirs.configured = remove_from_configured(resolved, theirs.configured);
    if head.revision == 0 {
        add_chain_record(head, theirs.born_ms, &resolved.namespace);
        for (subject, results) in &theirs.configured {
            let all = public.configured.entry(subject.clone()).or_default();
            for (key, result) in results {
                all.entry(key.clone()).or_insert_with(|| result.clone());
            }
        }
    }
    public.parties.insert(party.clone(), theirs);
    Ok(())
}

/// Removes a party, its subjects and their facts. The chain keeps the results of `configure`, even if they came from this party.
///
/// Fails if the party is unknown. If `unfinished` is true, an unknown party is accepted, because an interrupted run may already have
/// removed it.
pub fn leave(public: &mut PublicData, party: &str, unfinished: bool) -> Result<(), PartyError> {
    if public.parties.remove(party).is_none() && !unfinished {
        return Err(PartyError::Unknown {
            party: party.to_owned(),
            known: public.parties.keys().cloned().collect(),
        });
    }
    Ok(())
}

/// Adds the record for the chain as a whole (the subject `chain`) to the stored state. `born_ms` is the time at which the first party
/// created the chain. The local nodes get their own, later creation times.
fn add_chain_record(head: &mut Head, born_ms: u64, namespace: &str) {
    if born_ms == 0 {
        return;
    }
    let chain = SubjectRecord {
        kind: CHAIN.to_owned(),
        born_ms,
        namespace: namespace.to_owned(),
        pending: true,
        ..SubjectRecord::default()
    };
    head.subjects.entry(CHAIN.to_owned()).or_insert(chain);
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn subjects_of_two_parties_do_not_meet() {
        assert_eq!(foreign_id("beta", "node/node0"), "node/beta/node0");
        assert_eq!(
            foreign_id("beta", "node/org1/peer0"),
            "node/beta/org1/peer0"
        );
        assert_eq!(foreign_id("beta", "chain"), "chain");
    }

    #[test]
    fn a_party_that_leaves_leaves_nothing_but_the_genesis() {
        let mut public = PublicData::default();
        public.configured.entry("chain".to_owned()).or_default();
        for party in ["beta", "gamma"] {
            public.parties.insert(party.to_owned(), Party::default());
        }
        leave(&mut public, "beta", false).unwrap();
        assert_eq!(public.parties.keys().collect::<Vec<_>>(), ["gamma"]);
        assert!(public.configured.contains_key("chain"));
        leave(&mut public, "beta", true).unwrap();
        let said = leave(&mut public, "beta", false).unwrap_err().with_hints();
        assert_eq!(
            said,
            "no party `beta` has joined this chain\nhint: known parties: gamma"
        );
    }

    #[test]
    fn an_address_has_its_port_at_its_end() {
        assert_eq!(port_of("10.0.0.1:30001"), 30001);
        assert_eq!(port_of("[fd00::1]:443"), 443);
        assert_eq!(port_of("example.com"), 0);
    }
}
