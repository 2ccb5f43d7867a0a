//! Configures the init container `chain-init`. All pods run the same script, `seed.sh`. Each pod has its own list of steps, called the
//! manifest.
//!
//! The script ensures that only one pod runs with a node's identity. It also prepares the volumes, and rejects volumes that belong to
//! another chain.

use std::collections::BTreeMap;

use chain_model::state::ItemAddress;

use super::bind::{InitStep, PodPlan, join};
use super::input::{ChainLayout, Storage, VolumeDecl, VolumeMedium};
use super::parsed::parse_workload;

/// The script, run by `sh`.
pub const SCRIPT: &str = pod_script::include!("seed.sh");
/// A variant of the init script that first checks the folders on a shared PVC.
pub const CHECKING_SCRIPT: &str = pod_script::include!("seed_check.sh", "seed.sh");
/// The name of the init container.
pub const CONTAINER: &str = "chain-init";
/// The mount path of the script.
pub(crate) const SCRIPT_PATH: &str = "/chain/seed.sh";
/// The mount path of the file that lists the init script's steps.
pub const MANIFEST_PATH: &str = "/chain/manifest";

/// Returns the key in `ChainLayout::configured` for a subject's custom init script. If such a script exists, the pod runs it instead of
/// [`SCRIPT`].
pub(crate) fn script_address(subject: &str) -> ItemAddress {
    ItemAddress::new(subject, "chain", "chain", "seed.sh")
}

/// Returns a volume's mount path in the init container. The container mounts the volume's root, even if services mount only a
/// subfolder.
pub(crate) fn volume_path(volume: &str) -> String {
    format!("/chain/volumes/{volume}")
}

/// Returns the path in the init container of a file that must be copied to a volume. `number` is the index of the copy step.
pub(crate) fn source_path(number: usize) -> String {
    format!("/chain/sources/{number}")
}

/// Returns the folder that holds a subject's volume on a shared PVC, or "" for a dedicated PVC. The first disk volume uses the
/// subject's folder itself. Other volumes use subfolders with their names.
pub(crate) fn claim_folder(
    plan: &PodPlan<'_>,
    volume: &VolumeDecl,
    first_disk: Option<&str>,
    storage: &Storage,
) -> String {
    if storage.claim.is_none() || volume.medium != VolumeMedium::Disk {
        return String::new();
    }
    let folder = plan.subject.folder.trim_matches('/');
    if first_disk == Some(volume.name.as_str()) {
        folder.to_owned()
    } else {
        join(&[folder, &volume.name])
    }
}

/// Builds the list of steps that `seed.sh` runs for a pod, as tab-separated lines. Copy steps are numbered in the order of
/// `PodPlan::init_steps`.
pub fn manifest(
    layout: &ChainLayout,
    plan: &PodPlan<'_>,
    volumes: &BTreeMap<&str, &VolumeDecl>,
    first_disk: Option<&str>,
    storage: &Storage,
) -> String {
    let mut out = String::new();
    let mut line = |fields: &[&str]| {
        out.push_str(&fields.join("\t"));
        out.push('\n');
    };
    if let Some(("StatefulSet", name)) = plan.subject.workload.as_deref().and_then(parse_workload) {
        line(&["pod", &format!("{name}-0")]);
    }
    line(&["chain", &layout.uid]);
    line(&["subject", &plan.subject.id]);
    let mut steps_by_volume: BTreeMap<&str, Vec<(Option<usize>, &InitStep<'_>)>> = BTreeMap::new();
    for name in plan.volume_uses.values().map(|u| u.volume) {
        steps_by_volume.entry(name).or_default();
    }
    let mut number = 0;
    for step in &plan.init_steps {
        let at = step.copy.as_ref().map(|_| {
            number += 1;
            number - 1
        });
        steps_by_volume
            .entry(step.volume)
            .or_default()
            .push((at, step));
    }
    for (name, steps) in steps_by_volume {
        let Some(volume) = volumes.get(name) else {
            continue;
        };
        let claim_folder = claim_folder(plan, volume, first_disk, storage);
        let root = volume_path(name);
        let root = if claim_folder.is_empty() {
            root
        } else {
            format!("{root}/{claim_folder}")
        };
        let verb =
            if volume.medium == VolumeMedium::Disk && !super::volumes::is_used(layout, storage) {
                "volume"
            } else {
                "scratch"
            };
        if verb == "scratch" && steps.is_empty() {
            continue;
        }
        line(&[verb, &root]);
        for (number, step) in steps {
            let mode = format!("{:04o}", step.mode);
            let path = format!("{root}/{}", step.path);
            match (&step.copy, number) {
                (Some((once, _)), Some(number)) => {
                    let verb = if *once { "once" } else { "start" };
                    line(&[verb, &mode, &source_path(number), &path]);
                }
                _ => line(&["dir", &mode, &path]),
            }
        }
    }
    out
}
