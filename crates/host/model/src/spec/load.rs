//! Parses and validates chain.yaml. Errors name the file and the line.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use chain_diagnostic::{Diagnose, Diagnostic};
use plugin_yaml::DeserializeError;

use super::Approvals;
use super::RawFile;
use super::chain_spec::{API_VERSION, ChainFile, MAX_NODES, Nodes, Service, Services};
use super::examples::{belongs_under_spec, example, needs_patch};
use super::locate::line_of;
use super::names::{
    MAX_CHAIN_NAME, invalid_image, invalid_label, invalid_namespace, invalid_quantity,
    invalid_subdomain,
};
use super::redact::{hide_quoted_value, hide_url_passwords, is_sensitive_at};
use super::shared_keys::{self, qualified, with_spec_keys};

/// An error in the user's file or flags.
#[derive(Debug, thiserror::Error, Diagnose)]
pub enum SpecError {
    /// The file cannot be read.
    #[error("cannot read {path}")]
    Read {
        /// The file's path, or `-` for standard input.
        path: String,
        /// The underlying I/O error.
        #[source]
        source: std::io::Error,
    },
    /// The file is empty or too large, or has too many documents.
    #[error("{path}: {cause}")]
    Shape {
        /// The file's path.
        path: String,
        /// A description of the problem.
        cause: Diagnostic,
    },
    /// A value is invalid.
    #[error("{place}{message}")]
    #[hint(hint)]
    Value {
        /// The source of the value: `chain.yaml:12: `, `--nodes: `, or empty.
        place: String,
        /// The problem and the expected value.
        message: Diagnostic,
        /// A suggested fix.
        hint: Option<String>,
    },
}

/// A parsed chain.yaml with its text and the flags that changed it, so that errors can name the line or the flag.
#[derive(Debug, Clone, Default)]
pub struct LoadedSpec {
    /// The parsed file.
    pub file: ChainFile,
    /// The file's path, or `None` if the spec came only from flags.
    pub path: Option<PathBuf>,
    /// The file's contents.
    pub text: String,
    /// The command-line flag that set each value. The map key is the JSON pointer of the value.
    pub flags: BTreeMap<String, String>,
    /// The plugins that may use a different build than the one pinned in the file or the chain's state. The user has approved this change.
    pub accepted_plugins: BTreeSet<String>,
    /// Decides which local files a third-party plugin may receive.
    pub approvals: Approvals,
}

impl LoadedSpec {
    /// Parses a chain.yaml. Fails if the file is not valid YAML or does not describe a chain.
    pub fn parse(raw: RawFile) -> Result<Self, SpecError> {
        let tree = raw.tree()?;
        if tree.is_null() {
            return Err(SpecError::Shape {
                path: raw.path.display().to_string(),
                cause: "the file is empty".into(),
            });
        }
        // Check the kind first, because the keys of another kind of object would only cause misleading errors.
        let word = |key: &str| tree.get(key).and_then(plugin_yaml::Node::text);
        if let (Some(version), Some(kind)) = (word("apiVersion"), word("kind"))
            && !version.starts_with(shared_keys::PREFIX)
            && kind != "Chain"
        {
            let loaded = Self {
                path: Some(raw.path),
                text: raw.text,
                ..Self::default()
            };
            let message = format!("unknown apiVersion `{version}`: expected `{API_VERSION}`");
            let hint = format!(
                "the file is a Kubernetes object of kind {kind}, not a chain; for the formats that can be converted, run: kubectl chain convert --help"
            );
            return Err(loaded.refuse("/apiVersion", message, Some(hint)));
        }
        let short = shared_keys::keys().filter_map(|key| {
            let entries = tree.get("spec")?.entries();
            let value = entries.iter().find(|entry| entry.key == key)?.value.words();
            let has_both = entries.iter().any(|entry| entry.key == qualified(key));
            Some((
                key,
                value,
                has_both
                    || with_spec_keys(&tree, |other| other == key)
                        .read::<ChainFile>()
                        .is_err(),
            ))
        });
        let short: Vec<_> = short.collect();
        let of_host = with_spec_keys(&tree, |key| {
            !short
                .iter()
                .any(|(other, _, is_of_stack)| *other == key && *is_of_stack)
        });
        let file = of_host.read().map_err(|fault| schema_error(&raw, &fault));
        let RawFile { path, text } = raw;
        let mut loaded = Self {
            file: file?,
            path: Some(path),
            text,
            flags: BTreeMap::new(),
            accepted_plugins: BTreeSet::new(),
            approvals: Approvals::default(),
        };
        // Read the stack-specific values again without losing any digits, so that `1.10` does not become `1.1`. Such a value may be a
        // string, and only the stack knows its type.
        for (key, value) in &mut loaded.file.spec.kinds {
            let spec = tree.get("spec").map(plugin_yaml::Node::single);
            if let Some(said) = spec.and_then(|spec| spec.get(key)) {
                *value = said.words();
            }
        }
        loaded.file.spec.note_short_keys(short);
        if loaded.file.api_version != API_VERSION {
            return Err(loaded.refuse(
                "/apiVersion",
                format!(
                    "unknown apiVersion `{}`: expected `{API_VERSION}`",
                    loaded.file.api_version
                ),
                None,
            ));
        }
        if loaded.file.kind != "Chain" {
            let message = format!("unknown kind `{}`: expected `Chain`", loaded.file.kind);
            return Err(loaded.refuse("/kind", message, None));
        }
        Ok(loaded)
    }

    /// Builds an error for the value at `pointer`. The error names the line or the flag that set the value.
    pub fn refuse(
        &self,
        pointer: &str,
        message: impl Into<Diagnostic>,
        hint: Option<String>,
    ) -> SpecError {
        let mut message = message.into();
        message.message.edit_values(hide_url_passwords);
        let place = match (self.flag_at(pointer), &self.path) {
            (Some(flag), _) => format!("{flag}: "),
            (None, Some(path)) => match line_of(&self.text, pointer) {
                Some(line) => format!("{}:{line}: ", path.display()),
                None => format!("{}: ", path.display()),
            },
            (None, None) => String::new(),
        };
        SpecError::Value {
            place,
            message,
            hint,
        }
    }

    /// Returns the directory against which relative paths in the file are resolved.
    pub fn folder(&self) -> PathBuf {
        self.path
            .as_ref()
            .and_then(|path| path.parent())
            .map(Path::to_path_buf)
            .unwrap_or_default()
    }

    /// Validates the fields that the host owns: names, counts, images, sizes and ports. Plugin options are not checked here.
    pub fn check(&self) -> Result<(), SpecError> {
        let spec = &self.file.spec;
        // Report invalid host settings now. `parse` could not report them, because it did not know whether the stack uses the same YAML key
        // for its own purpose.
        if let Some(path) = self.path.clone().filter(|_| spec.has_stray_key()) {
            let raw = RawFile {
                path,
                text: self.text.clone(),
            };
            raw.tree()?
                .read::<ChainFile>()
                .map_err(|fault| schema_error(&raw, &fault))?;
        }
        if let Some(name) = &self.file.metadata.name
            && let Some(why) = invalid_label(name, MAX_CHAIN_NAME)
        {
            return Err(self.refuse(
                "/metadata/name",
                format!("chain name `{name}`: {why}"),
                None,
            ));
        }
        if let Some(namespace) = &self.file.metadata.namespace
            && let Some(why) = invalid_namespace(namespace)
        {
            return Err(self.refuse(
                "/metadata/namespace",
                format!("namespace `{namespace}`: {why}"),
                None,
            ));
        }
        let count = match &spec.nodes {
            None => 3,
            Some(Nodes::Count(count)) => usize::try_from(*count).unwrap_or(usize::MAX),
            Some(Nodes::List(entries)) => entries.len(),
        };
        if count == 0 || count > MAX_NODES {
            return Err(self.refuse(
                "/spec/nodes",
                format!("nodes: {count}: expected 1 to {MAX_NODES}"),
                None,
            ));
        }
        if let Some(Nodes::List(entries)) = &spec.nodes {
            let mut seen = std::collections::BTreeSet::new();
            for (index, entry) in entries.iter().enumerate() {
                let Some(name) = &entry.name else { continue };
                if !seen.insert(name) {
                    return Err(self.refuse(
                        &format!("/spec/nodes/{index}/name"),
                        format!("two nodes are named `{name}`"),
                        None,
                    ));
                }
            }
        }
        self.check_images()?;
        self.check_amounts()?;
        self.check_expose("/spec", spec.expose.kind.as_ref(), spec.expose.port)?;
        spec.expose.check(self)?;
        for (index, addon) in spec.addons.iter().enumerate() {
            self.check_expose(
                &format!("/spec/addons/{index}"),
                addon.expose.kind.as_ref(),
                addon.expose.port,
            )?;
        }
        Ok(())
    }

    /// Validates the port and the Service type in `expose`. `pointer` is the JSON pointer of the object that contains `expose`.
    fn check_expose(
        &self,
        pointer: &str,
        kind: Option<&String>,
        port: Option<u16>,
    ) -> Result<(), SpecError> {
        if port == Some(0) {
            let why = "expose.port `0`: expected a number from 1 to 65535";
            return Err(self.refuse(&format!("{pointer}/expose/port"), why, None));
        }
        let types = ["ClusterIP", "NodePort", "LoadBalancer"];
        invalid_choice("expose.type", kind, &types).map_or(Ok(()), |why| {
            Err(self.refuse(&format!("{pointer}/expose/type"), why, None))
        })
    }

    /// Validates image references, pull secrets and the pull policy.
    fn check_images(&self) -> Result<(), SpecError> {
        let spec = &self.file.spec;
        let services = self.services();
        let mut images: Vec<(String, &String)> = Vec::new();
        images.extend(
            spec.images
                .prefix
                .iter()
                .map(|prefix| ("/spec/images/prefix".to_owned(), prefix)),
        );
        images.extend(
            spec.images
                .seed
                .iter()
                .map(|image| ("/spec/images/seed".to_owned(), image)),
        );
        for (pointer, service) in &services {
            images.extend(
                service
                    .image
                    .iter()
                    .map(|image| (format!("{pointer}/image"), image)),
            );
            let others = service.images.iter();
            images.extend(others.map(|(name, image)| (format!("{pointer}/images/{name}"), image)));
        }
        for (pointer, image) in images {
            if let Some(why) = invalid_image(image) {
                let place = pointer.trim_start_matches("/spec/").replace('/', ".");
                return Err(self.refuse(&pointer, format!("{place} `{image}`: {why}"), None));
            }
        }
        for (index, name) in spec.images.pull_secrets.iter().enumerate() {
            if let Some(why) = invalid_subdomain(name) {
                let pointer = format!("/spec/images/pullSecrets/{index}");
                return Err(self.refuse(&pointer, format!("pull secret `{name}`: {why}"), None));
            }
        }
        let policies = ["Always", "IfNotPresent", "Never"];
        invalid_choice(
            "images.pullPolicy",
            spec.images.pull_policy.as_ref(),
            &policies,
        )
        .map_or(Ok(()), |why| {
            Err(self.refuse("/spec/images/pullPolicy", why, None))
        })
    }

    /// Validates the storage and resource settings.
    fn check_amounts(&self) -> Result<(), SpecError> {
        let spec = &self.file.spec;
        let mut storages = vec![("/spec/storage".to_owned(), &spec.storage)];
        let by_kind = spec.storage.by_kind.iter();
        storages.extend(
            by_kind.map(|(kind, storage)| (format!("/spec/storage/byKind/{kind}"), storage)),
        );
        if let Some(Nodes::List(entries)) = &spec.nodes {
            let entries = entries.iter().enumerate();
            storages
                .extend(entries.map(|(index, entry)| {
                    (format!("/spec/nodes/{index}/storage"), &entry.storage)
                }));
        }
        let addons = spec.addons.iter().enumerate();
        storages.extend(
            addons.map(|(index, addon)| (format!("/spec/addons/{index}/storage"), &addon.storage)),
        );
        let modes = [
            "ReadWriteOnce",
            "ReadWriteOncePod",
            "ReadOnlyMany",
            "ReadWriteMany",
        ];
        for (pointer, storage) in storages {
            for (field, name) in [("claim", &storage.claim), ("class", &storage.class)] {
                if let Some(name) = name
                    && let Some(why) = invalid_subdomain(name)
                {
                    let pointer = format!("{pointer}/{field}");
                    let message = format!("storage.{field} `{name}`: {why}");
                    return Err(self.refuse(&pointer, message, None));
                }
            }
            if storage.claim.is_some() && (storage.size.is_some() || storage.class.is_some()) {
                return Err(self.refuse(
                    &format!("{pointer}/claim"),
                    "storage: `claim` cannot be combined with `class` or `size`, because an existing PVC already has both",
                    None,
                ));
            }
            if let Some(size) = &storage.size
                && let Some(why) = invalid_quantity(size)
            {
                let pointer = format!("{pointer}/size");
                return Err(self.refuse(&pointer, format!("storage.size `{size}`: {why}"), None));
            }
            for mode in &storage.access_modes {
                if let Some(why) = invalid_choice("storage.accessModes", Some(mode), &modes) {
                    return Err(self.refuse(&format!("{pointer}/accessModes"), why, None));
                }
            }
        }
        for (pointer, service) in self.services() {
            for (kind, amounts) in service.resources.as_object().into_iter().flatten() {
                let pointer = format!("{pointer}/resources/{kind}");
                if let Some(why) =
                    invalid_choice("resources", Some(kind), &["requests", "limits", "claims"])
                {
                    return Err(self.refuse(&pointer, why, None));
                }
                for (name, amount) in amounts.as_object().into_iter().flatten() {
                    let text = amount
                        .as_str()
                        .map_or_else(|| amount.to_string(), ToOwned::to_owned);
                    if let Some(why) = invalid_quantity(&text) {
                        return Err(self.refuse(
                            &format!("{pointer}/{name}"),
                            format!("resources.{kind}.{name} `{text}`: {why}"),
                            None,
                        ));
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns all services and add-ons in the file, each with its JSON pointer.
    fn services(&self) -> Vec<(String, Cow<'_, Service>)> {
        let spec = &self.file.spec;
        let mut all = Vec::new();
        for (role, services) in &spec.services {
            let pointer = format!("/spec/services/{role}");
            match services {
                Services::Name(_) => {}
                Services::One(one) => all.push((pointer, &**one)),
                Services::Many(many) => {
                    let many = many.iter().enumerate();
                    all.extend(
                        many.map(|(index, service)| (format!("{pointer}/{index}"), service)),
                    );
                }
            }
        }
        if let Some(Nodes::List(entries)) = &spec.nodes {
            for (index, entry) in entries.iter().enumerate() {
                let services = entry.services.iter();
                all.extend(services.map(|(role, service)| {
                    (format!("/spec/nodes/{index}/services/{role}"), service)
                }));
            }
        }
        let addons = spec.addons.iter().enumerate();
        let addons = addons
            .map(|(index, addon)| (format!("/spec/addons/{index}"), Cow::Owned(addon.service())));
        let services = all
            .into_iter()
            .map(|(pointer, service)| (pointer, Cow::Borrowed(service)));
        services.chain(addons).collect()
    }
}

/// Builds the error for a wrong type or an unknown field, with the line number and a hint.
fn schema_error(raw: &RawFile, fault: &DeserializeError) -> SpecError {
    let near = fault.near.as_ref();
    let hint = near.map(|near| format!("did you mean `{near}`?"));
    let hint = hint
        .or_else(|| belongs_under_spec(fault))
        .or_else(|| needs_patch(fault));
    let hint =
        hint.or_else(|| example(&fault.pointer).map(|like| format!("for example, `{like}`")));
    let mut message = fault.to_string();
    if is_sensitive_at(&raw.text, fault.mark.line) {
        message = hide_quoted_value(&message);
    }
    SpecError::Value {
        place: format!("{}:{}: ", raw.path.display(), fault.mark.line),
        message: message.into(),
        hint,
    }
}

/// Returns an error message if `given` is not among the `known` values.
fn invalid_choice(field: &str, given: Option<&String>, known: &[&str]) -> Option<String> {
    let (last, others) = known.split_last()?;
    given
        .filter(|given| !known.contains(&given.as_str()))
        .map(|given| {
            format!(
                "{field} `{given}`: expected {} or {last}",
                others.join(", ")
            )
        })
}
