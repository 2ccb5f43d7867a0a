//! Converts the outcome of a run into the input of [`manifest::assemble()`](crate::manifest::assemble()): each subject's settings, the
//! plugins' volumes and images, and the locations of secrets.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::quorum::Group;
use serde_json::{Value, json};

use super::disruption::groups;
use super::options::properties;
use super::resolve::{Resolved, ResolvedService, service_key};
use super::run::{Outcome, node_of};
use super::user_text::UserWords;
use crate::manifest::input::placement;
use crate::manifest::input::{
    ChainLayout, Consent, Expose, KeptPlace, Owner, Part, Patch, RoleSettings, Service, Storage,
    SubjectSettings, VolumeDecl, VolumeMedium,
};
use chain_model::spec::{self, Placement};
use chain_model::state::{ItemAddress, Vault};
use chain_runtime::contract::Subject;

/// The inputs for building Kubernetes objects that come from neither the spec nor the rendered output. These are the chain's UID, the
/// granted permissions, the stopped nodes and the voters.
#[derive(Debug, Default)]
pub struct Identity {
    /// The chain's UID.
    pub uid: String,
    /// The subjects whose workloads are deliberately scaled to zero.
    pub stopped: BTreeSet<String>,
    /// The granted permissions, by plugin.
    pub granted: BTreeMap<String, BTreeSet<String>>,
    /// The secrets that one plugin may read from another. Both plugins and the user have approved each entry. An entry is (role that
    /// creates the secret, role that reads it, name of the secret).
    pub consents: BTreeSet<(String, String, String)>,
    /// The voters of each consensus group. Pod disruption budgets keep enough of them running.
    pub quorums: Vec<Group>,
}

/// Converts the plugins' output into the two inputs for building manifests: the chain-wide settings (`ChainLayout`) and the rendered parts.
/// `outcome.public.sealed` says which Secret stores each private key.
pub fn shape(
    resolved: &Resolved,
    outcome: &mut Outcome,
    identity: &Identity,
) -> (ChainLayout, Vec<Part>) {
    let owners: Vec<Owner> = outcome.services.iter().map(owner).collect();
    let words = outcome.services.iter();
    let words: Vec<UserWords<'_>> = words
        .map(|service| UserWords::of(resolved, service))
        .collect();
    let parts = std::mem::take(&mut outcome.parts)
        .into_iter()
        .filter_map(|mut part| {
            words.get(part.service)?.escape(&mut part.rendered);
            let owner = owners.get(part.service)?.clone();
            Some(Part {
                owner,
                subject: part.subject,
                rendered: part.rendered,
            })
        })
        .collect();
    let mut shape = ChainLayout {
        chain: resolved.chain.clone(),
        uid: identity.uid.clone(),
        stack: resolved.stack.plugin.descriptor.stack.clone(),
        release: resolved.release.clone(),
        home_namespace: resolved.namespace.clone(),
        subjects: outcome.subjects.clone(),
        labels: resolved.labels.clone(),
        annotations: resolved.annotations.clone(),
        services: outcome.services.iter().map(service).collect(),
        settings: settings(resolved, outcome, identity),
        patches: resolved
            .spec
            .patches
            .iter()
            .map(|patch| Patch {
                kind: patch.target.kind.clone(),
                name: match &patch.target.name {
                    Some(name) => name.replace("{chain}", &resolved.chain),
                    None => "*".to_owned(),
                },
                patch: patch.patch.clone(),
            })
            .collect(),
        groups: groups(
            &resolved.stack.plugin.descriptor.rollout,
            &outcome.subjects,
            &identity.quorums,
            &identity.stopped,
        ),
        granted: identity.granted.clone(),
        consents: identity
            .consents
            .iter()
            .map(|(maker, taker, item)| Consent {
                maker: maker.clone(),
                taker: taker.clone(),
                item: item.clone(),
            })
            .collect(),
        secrets: named_secrets(resolved, outcome),
        existing: resolved.existing_objects(),
        init_limits: outcome.public.init_limits,
        ..ChainLayout::default()
    };
    crate::platform::add_to_layout(&mut shape, resolved, &outcome.public);
    crate::node_claims::add_to_layout(&mut shape, &resolved.spec);
    for (address, item) in &outcome.items {
        let ItemAddress {
            subject,
            role,
            instance,
            name,
        } = address;
        if item.secret {
            let key = service_key(role, instance);
            let vault = outcome
                .public
                .sealed
                .get(subject)
                .and_then(|all| all.get(&key))
                .and_then(|all| all.get(name));
            if let Some(secret) = vault {
                let key = Vault::data_key(&address.key());
                shape.kept.insert(
                    address.clone(),
                    KeptPlace::Vault {
                        secret: secret.clone(),
                        key,
                    },
                );
            }
        } else if let Some(bytes) = &item.bytes {
            shape
                .kept
                .insert(address.clone(), KeptPlace::PublicData(bytes.clone()));
        }
    }
    for (address, bytes) in &outcome.configured {
        shape.configured.insert(address.clone(), bytes.clone());
    }
    for (digest, folder) in &resolved.folders.packed {
        let address = chain_pack::address(digest);
        shape.configured.insert(address, folder.archive.to_vec());
    }
    (shape, parts)
}

pub(super) fn owner(service: &ResolvedService) -> Owner {
    Owner {
        plugin: service.plugin.name().to_owned(),
        role: service.role.clone(),
        instance: service.instance.clone(),
    }
}

fn service(service: &ResolvedService) -> Service {
    let descriptor = &service.plugin.descriptor;
    Service {
        owner: owner(service),
        container: (!descriptor.container.is_empty()).then(|| descriptor.container.clone()),
        volumes: descriptor
            .volumes
            .iter()
            .map(|volume| VolumeDecl {
                name: volume.name.clone(),
                size: (!volume.size.is_empty()).then(|| volume.size.clone()),
                needed: 0.0,
                medium: match volume.medium.as_str() {
                    "memory" => VolumeMedium::Memory,
                    "scratch" => VolumeMedium::Scratch,
                    _ => VolumeMedium::Disk,
                },
            })
            .collect(),
        resources: descriptor.resources.clone(),
    }
}

fn settings(
    resolved: &Resolved,
    outcome: &Outcome,
    identity: &Identity,
) -> BTreeMap<String, SubjectSettings> {
    let spec = &resolved.spec;
    let entries = spec.node_entries();
    let (anywhere, usual) = (Placement::default(), spec::Storage::default());
    outcome
        .subjects
        .iter()
        .map(|subject| {
            let node = node_of(subject, &outcome.subjects);
            let entry = node
                .and_then(|index| entries.get(index))
                .cloned()
                .unwrap_or_default();
            let roles = outcome
                .services
                .iter()
                .map(|service| {
                    let own =
                        node.and_then(|index| resolved.overrides.get(&(index, service.key())));
                    let own = own.unwrap_or(service);
                    let settings = RoleSettings {
                        resources: own.resources.clone(),
                        env: own.env.clone(),
                        presets: crate::container_settings::presets(own),
                        security: Value::Null,
                    };
                    ((service.role.clone(), service.instance.clone()), settings)
                })
                .collect();
            let mut settings = SubjectSettings {
                stopped: identity.stopped.contains(&subject.id),
                placement: placement(&[
                    &spec.placement,
                    spec.placement
                        .by_kind
                        .get(&subject.kind)
                        .unwrap_or(&anywhere),
                    &entry.placement,
                ]),
                spread: entry
                    .placement
                    .spread
                    .or_else(|| spec.placement.by_kind.get(&subject.kind)?.spread)
                    .or(spec.placement.spread)
                    .unwrap_or_default(),
                pull_secrets: spec.images.pull_secrets.clone(),
                pull_policy: spec.images.pull_policy.clone(),
                seed_image: spec.images.seed.clone(),
                storage: storage(&[
                    &spec.storage,
                    spec.storage.by_kind.get(&subject.kind).unwrap_or(&usual),
                    &entry.storage,
                ]),
                expose: expose(spec, &subject.name),
                roles,
            };
            let addon = chain_runtime::addon::addon_of(subject);
            if let Some(addon) = addon.and_then(|name| spec.addon(name)) {
                apply_addon_settings(&mut settings, spec, addon);
            }
            (subject.id.clone(), settings)
        })
        .collect()
}

/// Merges the chain's `expose` with the overrides of a node.
fn expose(spec: &spec::ChainSpec, node: &str) -> Expose {
    let access = &spec.expose;
    let own = access.nodes.get(node);
    let mut annotations = spec.expose.annotations.clone();
    annotations.extend(own.into_iter().flat_map(|own| own.annotations.clone()));
    let ranges = own.and_then(|own| own.source_ranges.as_ref());
    let ranges = ranges.unwrap_or(&access.source_ranges);
    Expose {
        kind: spec.expose.kind.clone(),
        annotations,
        spec: if ranges.is_empty() {
            Value::Null
        } else {
            json!({"loadBalancerSourceRanges": ranges})
        },
    }
}

/// Returns the name of the shared PVC (`storage.claim`) in which a subject stores its data. Returns `None` if the subject has its own PVCs.
pub fn shared_claim(
    spec: &spec::ChainSpec,
    subject: &Subject,
    subjects: &[Subject],
) -> Option<String> {
    if let Some(addon) = chain_runtime::addon::addon_of(subject).and_then(|name| spec.addon(name)) {
        let mut settings = SubjectSettings::default();
        apply_addon_settings(&mut settings, spec, addon);
        return settings.storage.claim;
    }
    if crate::node_claims::of(spec, subject).is_some() {
        return None;
    }
    storage_of(spec, subject, subjects).claim
}

/// Returns a node's storage settings, from the chain, its kind and its own entry.
pub fn storage_of(
    spec: &spec::ChainSpec,
    subject: &Subject,
    subjects: &[Subject],
) -> crate::manifest::input::Storage {
    let entries = spec.node_entries();
    let entry = node_of(subject, subjects).and_then(|index| entries.get(index));
    let layers = [
        Some(&spec.storage),
        spec.storage.by_kind.get(&subject.kind),
        entry.map(|entry| &entry.storage),
    ];
    storage(&layers.into_iter().flatten().collect::<Vec<_>>())
}

/// Sets the storage, placement and Service settings of an add-on. The add-on inherits the chain's placement, storage settings and allowed
/// source IP ranges. It does not inherit the nodes' volume size or Service type.
fn apply_addon_settings(
    settings: &mut SubjectSettings,
    chain: &spec::ChainSpec,
    addon: &spec::Addon,
) {
    let has_own_claims = addon.storage.size.is_some() || addon.storage.class.is_some();
    let inherited = spec::Storage {
        size: None,
        claim: chain.storage.claim.clone().filter(|_| !has_own_claims),
        ..chain.storage.clone()
    };
    settings.storage = storage(&[&inherited, &addon.storage]);
    settings.placement = placement(&[&chain.placement, &addon.placement]);
    settings.spread = addon.placement.spread.unwrap_or_default();
    settings.expose.kind.clone_from(&addon.expose.kind);
    settings
        .expose
        .annotations
        .clone_from(&addon.expose.annotations);
}

/// Returns the user-created Secrets that the chain's options refer to, as (namespace, name). Such options have `format: secret-ref`. Lists
/// each Secret once for each namespace of the chain.
fn named_secrets(resolved: &Resolved, outcome: &Outcome) -> BTreeSet<(String, String)> {
    let namespaces: BTreeSet<&str> = outcome
        .subjects
        .iter()
        .filter(|subject| !subject.foreign)
        .map(|subject| subject.namespace.as_str())
        .collect();
    let services = resolved.all();
    let names = services.flat_map(|service| {
        properties(&service.plugin.descriptor.options)
            .filter(|(_, schema)| {
                schema.get("format").and_then(Value::as_str) == Some("secret-ref")
            })
            .filter_map(|(name, _)| service.options.public.get(name)?.as_str())
    });
    names
        .flat_map(|name| {
            namespaces
                .iter()
                .map(move |namespace| ((*namespace).to_owned(), name.to_owned()))
        })
        .collect()
}

/// Merges layers of storage settings, typically chain-wide, per kind and per node. Later layers override earlier layers, except that
/// annotations are combined.
fn storage(said: &[&spec::Storage]) -> Storage {
    let mut out = Storage::default();
    for one in said {
        let over = |to: &mut Option<String>, from: &Option<String>| {
            if from.is_some() {
                to.clone_from(from);
            }
        };
        over(&mut out.class, &one.class);
        over(&mut out.size, &one.size);
        over(&mut out.claim, &one.claim);
        if !one.access_modes.is_empty() {
            out.access_modes.clone_from(&one.access_modes);
        }
        out.annotations.extend(one.annotations.clone());
    }
    out
}
