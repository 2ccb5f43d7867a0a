//! Derives the Fabric release from the capabilities in `configtx.yaml`.

use chain_plugin_sdk::Diagnostics;
use fabric_channel::model::Release as Line;
use fabric_service::Release;

use super::notes::Notes;
use super::place::Place;

/// Returns the entries under `Capabilities` that are `true`.
fn required<'a>(at: &Place<'a>) -> Vec<(&'a str, Place<'a>)> {
    let all = at.get("Capabilities").map(|section| section.entries());
    let all = all.unwrap_or_default().into_iter();
    all.filter(|(_, place)| place.node.boolean() == Some(true))
        .collect()
}

/// Returns the oldest release that supports the capabilities that a group requires.
pub fn release(at: &Place<'_>) -> Option<Release> {
    let of = |name: &str| match name.get(..3) {
        Some("V3_") => Some(Release::V3_1),
        Some("V2_") => Some(Release::V2_5),
        Some("V1_") => Some(Release::V1_4),
        _ => None,
    };
    required(at).iter().filter_map(|(name, _)| of(name)).max()
}

/// Converts a release to the corresponding type of the `fabric-channel` crate.
pub const fn line(release: Release) -> Line {
    match release {
        Release::V1_4 => Line::V1_4,
        Release::V2_5 => Line::V2_5,
        Release::V3_1 => Line::V3_1,
    }
}

/// A config group that has capabilities.
#[derive(Debug, Clone, Copy)]
pub enum Group {
    /// The top-level `Channel` group.
    Channel,
    /// The `Orderer` group.
    Orderer,
    /// The `Application` group.
    Application,
}

/// Compares the capabilities that the file requires with the capabilities that this plugin enables for `release`.
/// Adds a note for required capabilities that will not be enabled.
pub fn compare(
    at: &Place<'_>,
    group: Group,
    release: Release,
    notes: &mut Notes,
) -> Result<(), Diagnostics> {
    let Some(all) = notes.map(at, "Capabilities")? else {
        return Ok(());
    };
    let usual = match group {
        Group::Channel => line(release).channel_capability(),
        Group::Orderer => line(release).orderer_capability(),
        Group::Application => line(release).application_capability(),
    };
    for (name, place) in all.entries() {
        notes.mark(&place);
        let Some(required) = place.node.boolean() else {
            return Err(notes.refuse(&place, "expected `true` or `false`", ""));
        };
        if required && name != usual {
            let reason = format!(
                "ignored: channels of release {} use capability {usual} in this group",
                release.name()
            );
            notes.ignore(&place, &reason, "");
        }
    }
    Ok(())
}
