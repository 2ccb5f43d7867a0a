//! Reports the nodes that cannot take part as validators because of their Besu version.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Diagnostics, error, warning};
use quorum_service::network::NetworkView;
use quorum_service::nodes::is_initial_validator;
use quorum_service::probe::ChainProbe;

/// The code of the notes.
pub const CODE: &str = "encoding";

/// Reports Besu nodes whose BFT message encoding is incompatible with the other validators. Returns up to two diagnostics. The first lists
/// the affected validators, and is an error if the chain has no quorum without them. The second lists the affected non-validators, which
/// must not be voted in yet.
pub fn check(probe: &ChainProbe, view: &NetworkView) -> Diagnostics {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for member in &view.members {
        let node = probe.nodes.subject(&member.id);
        let may_join = member.is_own && node.is_ok_and(is_initial_validator);
        if let Some(mismatch) = view
            .mismatch(&member.id)
            .filter(|_| member.votes || may_join)
        {
            let key = (!member.votes, mismatch.reason());
            groups.entry(key).or_default().push((member, mismatch));
        }
    }
    let notes = groups
        .into_iter()
        .filter_map(|((is_candidate, reason), members)| {
            let (first, mismatch) = members.first()?;
            let names = members
                .iter()
                .map(|(member, _)| probe.nodes.describe(&member.id));
            let names = names.collect::<Vec<_>>().join(", ");
            let note = if is_candidate {
                warning(
                    CODE,
                    "",
                    format!("do not vote {names} in as validators yet: {reason}"),
                )
            } else if view.has_lost_quorum() {
                error(
                    CODE,
                    "",
                    format!("the chain has no quorum without {names}: {reason}"),
                )
            } else {
                warning(
                    CODE,
                    "",
                    format!("the quorum does not count {names}: {reason}"),
                )
            };
            Some(note.hint(mismatch.remedy(probe, &first.id)))
        });
    notes.collect()
}
