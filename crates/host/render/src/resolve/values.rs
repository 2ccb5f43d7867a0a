//! Rejects values that Kubernetes would reject or misinterpret. Errors point to the location in the user's file.
//!
//! Only the values that the user supplies to this command are checked. Values from an earlier revision are skipped, so that every
//! existing chain still loads.

mod placement;
mod resources;
mod routes;
pub(super) mod schedules;
mod shape;

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::Descriptor;
use plugin_yaml::json_pointer;

use chain_model::spec::chain_spec::MAX_NODES;
use chain_model::spec::host::invalid_host;
use chain_model::spec::image::{invalid_image_prefix, invalid_image_reference};
use chain_model::spec::labels::{invalid_label_key, invalid_label_value};
use chain_model::spec::names::{invalid_connect_secret, quantity};
use chain_model::spec::{LoadedSpec, NodeEntry, Nodes, Service, Services, SpecError, Storage};
use chain_model::state::labels::KEEP;

/// The domain of the host's own labels and annotations. Users may only set [`KEEP`].
const HOST_DOMAIN: &str = "chain.dev/";

/// Validates all values that the host interprets.
pub(super) fn check(loaded: &LoadedSpec) -> Result<(), SpecError> {
    let explicit = ExplicitValues(loaded);
    let (metadata, spec) = (&loaded.file.metadata, &loaded.file.spec);
    explicit.own_labels("/metadata/labels", &metadata.labels)?;
    explicit.labels("/metadata/labels", &metadata.labels)?;
    explicit.annotations("/metadata/annotations", &metadata.annotations)?;
    if let Some(prefix) = &spec.images.prefix {
        explicit.refuse_value("/spec/images/prefix", prefix, || {
            invalid_image_prefix(prefix)
        })?;
    }
    if let Some(image) = &spec.images.seed {
        explicit.refuse_value("/spec/images/seed", image, || {
            invalid_image_reference(image)
        })?;
    }
    explicit.routes(&spec.routes)?;
    explicit.annotations("/spec/expose/annotations", &spec.expose.annotations)?;
    explicit.refuse_if("/spec/expose/port", || {
        (spec.expose.port == Some(0)).then(|| "`0`: expected a port, such as 30004".to_owned())
    })?;
    for (name, cluster) in &spec.clusters {
        explicit.host(
            &format!("/spec/clusters/{name}/host"),
            cluster.host.as_ref(),
        )?;
    }
    for (name, _) in spec.connect_secrets.iter().flatten() {
        let pointer = format!("/spec/connectSecrets/{}", json_pointer::escape(name));
        explicit.refuse_value(&pointer, name, || invalid_connect_secret(name))?;
    }
    for (role, services) in &spec.services {
        let pointer = format!("/spec/services/{role}");
        match services {
            Services::Name(_) => {}
            Services::One(one) => explicit.service(&pointer, one)?,
            Services::Many(many) => {
                for (index, one) in many.iter().enumerate() {
                    explicit.service(&format!("{pointer}/{index}"), one)?;
                }
            }
        }
    }
    for (index, addon) in spec.addons.iter().enumerate() {
        let pointer = format!("/spec/addons/{index}");
        explicit.service(&pointer, &addon.service())?;
        explicit.storage(&format!("{pointer}/storage"), &addon.storage)?;
        explicit.annotations(
            &format!("{pointer}/expose/annotations"),
            &addon.expose.annotations,
        )?;
        placement::check(&explicit, &format!("{pointer}/placement"), &addon.placement)?;
    }
    explicit.storage("/spec/storage", &spec.storage)?;
    for (kind, storage) in &spec.storage.by_kind {
        explicit.storage(&format!("/spec/storage/byKind/{kind}"), storage)?;
    }
    placement::check(&explicit, "/spec/placement", &spec.placement)?;
    for (kind, one) in &spec.placement.by_kind {
        placement::check(&explicit, &format!("/spec/placement/byKind/{kind}"), one)?;
    }
    if let Some(Nodes::List(nodes)) = &spec.nodes {
        for (index, node) in nodes.iter().enumerate() {
            explicit.node(&format!("/spec/nodes/{index}"), node)?;
        }
    }
    Ok(())
}

/// Returns the stack's default number of nodes. Fails if that number is outside the range that `--nodes` accepts.
pub(super) fn default_nodes(
    loaded: &LoadedSpec,
    stack: &Descriptor,
) -> Result<Option<Nodes>, SpecError> {
    match chain_runtime::default_nodes(stack) {
        Some(count) if !(1..=MAX_NODES as u64).contains(&count) => Err(loaded.refuse(
            "/spec/nodes",
            format!(
                "stack `{}` defaults to {count} nodes: expected 1 to {MAX_NODES}",
                stack.stack
            ),
            Some("set the number with --nodes".to_owned()),
        )),
        count => Ok(count.map(Nodes::Count)),
    }
}

/// Validates the values that the user supplies to this command, in a file or as flags.
struct ExplicitValues<'a>(&'a LoadedSpec);

impl ExplicitValues<'_> {
    /// Rejects the value at `pointer` if the user supplied it to this command and `why` returns a reason.
    fn refuse_if(
        &self,
        pointer: &str,
        why: impl FnOnce() -> Option<String>,
    ) -> Result<(), SpecError> {
        if !self.0.is_given(pointer) {
            return Ok(());
        }
        why().map_or(Ok(()), |why| {
            let key = key(pointer);
            Err(self.0.refuse(pointer, format!("{key}: {why}"), None))
        })
    }

    /// Like [`refuse_if`](Self::refuse_if), but includes the value in the message.
    fn refuse_value(
        &self,
        pointer: &str,
        value: &str,
        why: impl FnOnce() -> Option<String>,
    ) -> Result<(), SpecError> {
        self.refuse_if(pointer, || Some(format!("`{value}`: {}", why()?)))
    }

    fn labels(&self, pointer: &str, labels: &BTreeMap<String, String>) -> Result<(), SpecError> {
        for (key, value) in labels {
            let pointer = format!("{pointer}/{}", json_pointer::escape(key));
            self.refuse_if(&pointer, || invalid_label_key(key))?;
            self.refuse_value(&pointer, value, || invalid_label_value(value))?;
        }
        Ok(())
    }

    fn own_labels(
        &self,
        pointer: &str,
        labels: &BTreeMap<String, String>,
    ) -> Result<(), SpecError> {
        let own = labels.keys().find(|key| key.starts_with(HOST_DOMAIN));
        own.map_or(Ok(()), |key| {
            let pointer = format!("{pointer}/{}", json_pointer::escape(key));
            self.refuse_if(&pointer, || {
                Some(format!("labels under {HOST_DOMAIN} are reserved; use your own prefix, e.g. example.com/team"))
            })
        })
    }

    fn annotations(&self, pointer: &str, all: &BTreeMap<String, String>) -> Result<(), SpecError> {
        for key in all.keys() {
            let pointer = format!("{pointer}/{}", json_pointer::escape(key));
            self.refuse_if(&pointer, || {
                if key.starts_with(HOST_DOMAIN) && key != KEEP {
                    return Some(format!(
                        "annotations under {HOST_DOMAIN} are reserved, except {KEEP}"
                    ));
                }
                invalid_label_key(key)
            })?;
        }
        Ok(())
    }

    fn host(&self, pointer: &str, host: Option<&String>) -> Result<(), SpecError> {
        host.map_or(Ok(()), |host| {
            self.refuse_value(pointer, host, || invalid_host(host))
        })
    }

    fn service(&self, pointer: &str, service: &Service) -> Result<(), SpecError> {
        if let Some(image) = &service.image {
            self.refuse_value(&format!("{pointer}/image"), image, || {
                invalid_image_reference(image)
            })?;
        }
        for (name, image) in &service.images {
            self.refuse_value(&format!("{pointer}/images/{name}"), image, || {
                invalid_image_reference(image)
            })?;
        }
        resources::check(self, &format!("{pointer}/resources"), &service.resources)
    }

    fn storage(&self, pointer: &str, storage: &Storage) -> Result<(), SpecError> {
        if let Some(size) = &storage.size {
            let pointer = format!("{pointer}/size");
            self.refuse_value(&pointer, size, || {
                // Skip a size that cannot be parsed, because an earlier check has already reported it.
                let bytes = quantity(size)?;
                // Refuse a size without a unit only if the size comes from a flag. Sizes from a chain file are checked later, in
                // `volume_sizes`, because the file may only repeat the size of an existing chain.
                let lacks_unit = self.0.flags.contains_key(&pointer) && is_too_small(size);
                (bytes < 1.0 || lacks_unit).then(|| {
                    "expected a volume size, such as 10Gi; a number without a unit means bytes"
                        .to_owned()
                })
            })?;
        }
        self.annotations(&format!("{pointer}/annotations"), &storage.annotations)
    }

    fn node(&self, pointer: &str, node: &NodeEntry) -> Result<(), SpecError> {
        self.host(&format!("{pointer}/host"), node.host.as_ref())?;
        for (role, service) in &node.services {
            self.service(&format!("{pointer}/services/{role}"), service)?;
        }
        self.storage(&format!("{pointer}/storage"), &node.storage)?;
        placement::check(self, &format!("{pointer}/placement"), &node.placement)
    }
}

/// Formats a JSON pointer as a field path, such as `placement.tolerations[0].effect`.
fn key(pointer: &str) -> String {
    let mut text = String::new();
    for part in pointer.trim_start_matches("/spec").split('/').skip(1) {
        if part.parse::<usize>().is_ok() {
            text.extend(["[", part, "]"]);
        } else {
            if !text.is_empty() {
                text.push('.');
            }
            text.push_str(&json_pointer::unescape(part));
        }
    }
    text
}

/// Returns whether a size is below one megabyte. Examples are `10`, which means 10 bytes, and `500m`, which means half a byte.
pub(crate) fn is_too_small(size: &str) -> bool {
    quantity(size).is_some_and(|bytes| bytes < 1e6)
}
