//! Checks whether validators can decode each other's BFT messages during and after a rolling restart. Compares the outcome with and without
//! Besu's legacy encoding flag.

use quorum_formats::besu_releases::Encoding;
use quorum_formats::version::Version;

/// A validator of this party or of another party.
#[derive(Debug, Clone)]
pub struct Validator {
    pub id: String,
    /// The validator's current encoding, if it is known.
    pub before: Option<Encoding>,
    /// The version that the validator reports.
    pub version: Option<Version>,
    /// False if the validator belongs to this party and is down. When such a validator starts again, it already runs its new Besu version.
    pub runs: bool,
    /// Whether the validator counts toward the quorum. False if it already uses a message encoding that is incompatible with the network.
    pub counts: bool,
    /// The Besu version and encoding setting after the change. Set only for this party's nodes.
    pub target: Option<Target>,
}

/// The version of a node after a change.
#[derive(Debug, Clone)]
pub struct Target {
    /// The Besu version. `None` counts as the newest release.
    pub version: Option<Version>,
    /// The value that the user has set for the legacy encoding flag, if any.
    pub pinned: Option<bool>,
}

/// Two validators whose encodings are compatible now, but would be incompatible at some point during the change.
#[derive(Debug)]
pub struct Loss<'a> {
    pub changed: &'a Validator,
    pub other: &'a Validator,
    /// False if the other validator's version or flag is unknown.
    pub is_certain: bool,
}

impl Validator {
    fn after(&self, flag: bool) -> Option<Encoding> {
        let target = self.target.as_ref().map(|target| {
            let flag = target.pinned.unwrap_or(flag);
            Encoding::of(target.version.as_ref(), Some(flag))
        });
        target.or(self.before)
    }
}

/// Returns whether a node stays compatible with another node (`other`) when it changes from its old encoding (`before`) to its new encoding
/// (`after`). Assumes that the two nodes are compatible now.
fn keeps(before: Encoding, after: Encoding, other: Option<Encoding>) -> Option<bool> {
    let reads_more = after > Encoding::Current && after.writes_legacy() == before.writes_legacy();
    if after == before || reads_more {
        return Some(true);
    }
    other?.understands(after)
}

/// Returns the first pair of validators whose message encodings become incompatible because of the change.
pub fn first_loss(validators: &[Validator], flag: bool) -> Option<Loss<'_>> {
    let counted = || validators.iter().filter(|validator| validator.counts);
    counted().find_map(|changed| {
        let (before, after) = changed.before.zip(changed.after(flag))?;
        if changed.target.is_none() || before == after {
            return None;
        }
        let mut others = counted().filter(|other| {
            other.id != changed.id
                && other
                    .before
                    .and_then(|encoding| encoding.understands(before))
                    != Some(false)
        });
        others.find_map(|other| {
            let in_the_end = match other.target {
                Some(_) => other.after(flag)?.understands(after),
                None => Some(true),
            };
            let meets = other.target.is_none() || (other.runs && changed.runs);
            let meanwhile = if meets {
                keeps(before, after, other.before)
            } else {
                Some(true)
            };
            (meanwhile != Some(true) || in_the_end != Some(true)).then(|| Loss {
                changed,
                other,
                is_certain: meanwhile == Some(false) || in_the_end == Some(false),
            })
        })
    })
}

/// Returns the number of validator pairs whose message encodings are incompatible after the change.
fn mismatches(validators: &[Validator], flag: bool) -> usize {
    let mut encodings: Vec<Encoding> = validators
        .iter()
        .filter_map(|validator| validator.after(flag))
        .collect();
    encodings.sort();
    let groups = encodings.chunk_by(|one, other| one == other);
    let groups: Vec<_> = groups
        .filter_map(|group| Some((*group.first()?, group.len())))
        .collect();
    let pairs = groups
        .iter()
        .flat_map(|one| groups.iter().map(move |other| (one, other)));
    pairs
        .filter(|(one, other)| one.0.understands(other.0) == Some(false))
        .map(|(one, other)| one.1 * other.1)
        .sum()
}

/// Returns whether the nodes should get the legacy flag. They get it only if it makes the rollout safer, or leaves fewer incompatible
/// validators.
pub fn best_flag(validators: &[Validator]) -> bool {
    let cost = |flag| {
        (
            first_loss(validators, flag).is_some(),
            mismatches(validators, flag),
        )
    };
    cost(true) < cost(false)
}

/// Returns whether the validators still need the legacy encoding flag after all of them run their target versions.
pub fn is_needed_at_the_end(validators: &[Validator]) -> bool {
    mismatches(validators, true) < mismatches(validators, false)
}
