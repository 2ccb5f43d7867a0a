//! Ensures that a bundle (another party's description of its nodes) changes only that party's nodes. The check does not rely on the stack
//! plugin to interpret the bundle correctly.

use std::collections::BTreeSet;

use chain_diagnostic::diagnostic;
use chain_model::state::bundle::Bundle;
use chain_runtime::contract::Subject;

use crate::chain_update::ChainUpdateError;
use crate::parties::CHAIN;
use crate::run::restore_state::foreign_id;

/// Compares the chain's subjects before and after a bundle is added. Fails if the bundle removes a subject of this party, or adds a pod to
/// this party. Also fails if the bundle describes a subject that does not belong to the sender.
pub fn check(
    bundle: &Bundle,
    before: &[Subject],
    after: &[Subject],
) -> Result<(), ChainUpdateError> {
    let party = &bundle.metadata.party;
    let refuse = |verb: &str, ids: Vec<&str>, hint: &str| {
        if ids.is_empty() {
            return Ok(());
        }
        Err(ChainUpdateError::Fixed(diagnostic!(
                "the bundle of party `{party}` would {verb} {}, but a bundle can change only its sender's nodes",
                ids.join(", ")
            ).hint(hint.to_owned())))
    };
    let (old, new) = (own_ids(before), own_ids(after));
    let explicit =
        "list your nodes explicitly in your chain file, apply the file, and then join again";
    refuse("remove", old.difference(&new).copied().collect(), explicit)?;
    let pods = after.iter().filter(|subject| subject.workload.is_some());
    let added = pods
        .map(|subject| subject.id.as_str())
        .filter(|id| !old.contains(id));
    refuse("add", added.collect(), explicit)?;

    let sent: BTreeSet<String> = bundle
        .spec
        .subjects
        .iter()
        .map(|subject| foreign_id(party, &subject.id))
        .collect();
    let mut seen = BTreeSet::new();
    let repeated = after
        .iter()
        .map(|subject| subject.id.as_str())
        .filter(|id| !seen.insert(*id));
    // Refuse a duplicate ID that comes from the bundle. The exception is an ID without a `/NAME` part, other than `chain`: each party may
    // have its own subject with such an ID.
    let replaced = repeated.filter(|id| sent.contains(*id) && (id.contains('/') || *id == CHAIN));
    refuse(
        "replace",
        replaced.collect(),
        "choose a different name with --party, or ask the party for a new bundle",
    )
}

fn own_ids(subjects: &[Subject]) -> BTreeSet<&str> {
    let own = subjects.iter().filter(|subject| !subject.foreign);
    own.map(|subject| subject.id.as_str()).collect()
}

#[cfg(test)]
mod tests {
    use chain_model::state::SubjectRecord;
    use chain_model::state::bundle::{ForeignSubject, Party};

    use super::*;
    use crate::expand::recorded_subject;

    /// Checks a test bundle, and returns the error message or "". `sent` is the ID of the bundle's only subject. `after` lists this party's
    /// subject IDs after the bundle is added.
    fn refusal(sent: &str, after: &[&str]) -> String {
        let own = |id: &&str| Subject {
            workload: Some("statefulset/a".to_owned()),
            ..recorded_subject(id, &SubjectRecord::default())
        };
        let party = Party {
            subjects: vec![ForeignSubject {
                id: sent.to_owned(),
                ..ForeignSubject::default()
            }],
            ..Party::default()
        };
        let mut after: Vec<_> = after.iter().map(own).collect();
        after.extend(crate::parties::subjects(
            &[("beta".to_owned(), party.clone())].into(),
        ));
        let before = OWN.each_ref().map(own);
        let result = check(&Bundle::new("demo", "beta", party), &before, &after);
        result
            .err()
            .map(|error| error.to_string())
            .unwrap_or_default()
    }

    const OWN: [&str; 2] = ["chain", "node/beta/a"];

    #[test]
    fn a_bundle_changes_only_its_senders_nodes() {
        assert_eq!(refusal("node/b", &OWN), "");
        for (sent, after, expected) in [
            ("node/b", &["chain"][..], "would remove node/beta/a,"),
            (
                "node/b",
                &["chain", "node/beta/a", "node/c"],
                "would add node/c,",
            ),
            ("node/a", &OWN, "would replace node/beta/a,"),
            ("chain", &OWN, "would replace chain,"),
        ] {
            let error = refusal(sent, after);
            assert!(error.contains(expected), "{expected}: {error}");
        }
    }
}
