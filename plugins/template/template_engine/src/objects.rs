//! Renders the YAML documents in `templates/` as Kubernetes objects or parts of a pod. Converts each container's `mounts` list to the files
//! to render, and to instructions that tell the host where to mount them (bindings).

use std::collections::BTreeMap;

use chain_plugin_sdk::{
    Binding, CallContext, Change, Content, Delivery, File, Fragment, Place, Ref, Rendered,
    RenderedBuilder, Source, Target, folder, reference,
};
use minijinja::Value;
use plugin_yaml::Node;
use serde::Deserialize;
use serde_json::Value as Json;

use crate::documents::Documents;
use crate::variables::Scope;
use crate::{Failure, TemplatePlugin, keys, stack};

/// An entry of a container's `mounts`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Mount {
    path: Option<String>,
    env: Option<String>,
    file: Option<String>,
    key: Option<String>,
    volume: Option<String>,
    folder: Option<String>,
    sub_path: Option<String>,
    role: Option<String>,
    instance: Option<String>,
    subject: Option<String>,
    delivery: Option<MountDelivery>,
    on_change: Option<OnChange>,
    mode: Option<String>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum MountDelivery {
    Mounted,
    Live,
    SeedOnce,
    SeedStart,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum OnChange {
    Roll,
    Wait,
}

const DEFAULT_MODE: u32 = 0o644;

/// Collects the rendered objects and files of one subject, such as a node.
struct Output<'a> {
    plugin: &'a TemplatePlugin,
    context: &'a CallContext<'a>,
    rendered: Rendered,
    /// Maps the name of each file that must be rendered to its Unix file mode.
    files: BTreeMap<String, u32>,
}

/// Renders all templates for the subject (such as a node) that the host's call is about.
pub fn render(plugin: &TemplatePlugin, context: &CallContext<'_>) -> Result<Rendered, Failure> {
    let bundle = &plugin.bundle;
    let kind = plugin.variables.kind(&context.call.subject);
    let settings = bundle.stack.as_ref();
    if let Some(settings) = settings.filter(|_| kind == stack::CHAIN) {
        settings.requests.check(plugin, context)?;
    }
    if settings.is_some_and(|stack| {
        stack
            .rendered_kinds
            .iter()
            .all(|rendered_kind| rendered_kind != kind)
    }) {
        let mut rendered = RenderedBuilder::new().build();
        stack::add_services(plugin, &context.call.subject, &mut rendered);
        return Ok(rendered);
    }
    let scope = plugin.scope(context)?;
    let variables = Value::from_pairs(scope.clone());
    let exports = bundle.exports.iter();
    let mut output = Output {
        plugin,
        context,
        rendered: RenderedBuilder::new().build(),
        files: exports.map(|name| (name.clone(), DEFAULT_MODE)).collect(),
    };
    let is_manifest = |name: &&String| name.starts_with("templates/") && !name.contains("/_");
    for name in bundle.files.keys().filter(is_manifest) {
        let documents = Documents::render(&plugin.templates, name, &variables)?;
        for node in documents.nodes() {
            output.add_document(&documents, node)?;
        }
    }
    for (name, mode) in std::mem::take(&mut output.files) {
        output.add_file(name, mode, &scope)?;
    }
    if settings.is_some() {
        stack::add_services(plugin, &context.call.subject, &mut output.rendered);
    }
    Ok(output.rendered)
}

impl Output<'_> {
    fn add_document(&mut self, documents: &Documents<'_>, node: &Node) -> Result<(), Failure> {
        let mut body = documents.json(node)?;
        let place = match body.get("kind").and_then(Json::as_str) {
            Some("Pod") => Place::Pod,
            Some(_) => Place::Object(None),
            None => {
                let message = "expected a Kubernetes object; add `kind: Pod` or another `kind`";
                return Err(documents.error(node.mark, message));
            }
        };
        if let (Place::Pod, Some(fields)) = (&place, body.as_object_mut()) {
            fields.remove("apiVersion");
            fields.remove("kind");
        }
        // Build the prefix for container names. The host identifies a container as `OBJECT/CONTAINER`, unless the container is in the
        // subject's own pod.
        let object = body.pointer("/metadata/name").and_then(Json::as_str);
        let prefix = match &place {
            Place::Pod => String::new(),
            Place::Object(_) => format!("{}/", object.unwrap_or_default()),
        };
        self.take_mounts(&mut body, &prefix)
            .map_err(|(pointer, message)| {
                documents.error(node.find(&pointer).unwrap_or(node.mark), &message)
            })?;
        let body = body.to_string();
        self.rendered.fragments.push(Fragment { place, body });
        Ok(())
    }

    /// Removes the `mounts` list from each container of a pod, and converts its entries to mount instructions for the host (bindings). On
    /// failure, returns the JSON pointer of the invalid value and a message.
    fn take_mounts(&mut self, document: &mut Json, prefix: &str) -> Result<(), (String, String)> {
        let pods = [
            "/spec",
            "/spec/template/spec",
            "/spec/jobTemplate/spec/template/spec",
        ];
        let lists = pods.map(|pod| [format!("{pod}/initContainers"), format!("{pod}/containers")]);
        for list in lists.as_flattened() {
            let containers = document.pointer_mut(list).and_then(Json::as_array_mut);
            for (position, container) in containers.into_iter().flatten().enumerate() {
                let mounts = container
                    .as_object_mut()
                    .and_then(|fields| fields.remove("mounts"));
                let Some(mounts) = mounts else { continue };
                let pointer = |rest: &str| format!("{list}/{position}/mounts{rest}");
                let mounts: Vec<Mount> = Node::of_json(&mounts)
                    .read()
                    .map_err(|error| (pointer(&error.pointer), format!("mounts{error}")))?;
                let name = container.get("name").and_then(Json::as_str);
                for (index, mount) in mounts.iter().enumerate() {
                    self.add_binding(&format!("{prefix}{}", name.unwrap_or_default()), mount)
                        .map_err(|message| (pointer(&format!("/{index}")), message))?;
                }
            }
        }
        Ok(())
    }

    fn add_binding(&mut self, container: &str, mount: &Mount) -> Result<(), String> {
        let target = match (&mount.path, &mount.env) {
            (Some(path), None) => Target::Path(path.clone()),
            (None, Some(name)) => Target::Env(name.clone()),
            _ => return Err("a mount needs either `path` or `env`".to_owned()),
        };
        if mount.sub_path.is_some() && mount.volume.is_none() {
            return Err("`subPath` requires `volume`".to_owned());
        }
        let source = match (&mount.file, &mount.key, &mount.volume, &mount.folder) {
            (Some(name), None, None, None) => Source::File(self.file(name, mount)?),
            (None, Some(name), None, None) => Source::File(self.key(name, mount)?),
            (None, None, Some(name), None) => {
                Source::Volume((name.clone(), mount.sub_path.clone().unwrap_or_default()))
            }
            (None, None, None, Some(digest)) => {
                Source::File(reference(folder::ROLE, "chain", digest))
            }
            _ => {
                let message = "a mount needs exactly one of `file`, `key`, `volume` and `folder`";
                return Err(message.to_owned());
            }
        };
        self.rendered.bindings.push(Binding {
            container: container.to_owned(),
            target,
            source,
            delivery: match mount.delivery {
                None | Some(MountDelivery::Mounted) => Delivery::Mounted,
                Some(MountDelivery::Live) => Delivery::Live,
                Some(MountDelivery::SeedOnce) => Delivery::SeedOnce,
                Some(MountDelivery::SeedStart) => Delivery::SeedStart,
            },
            on_change: match mount.on_change {
                None | Some(OnChange::Roll) => Change::Roll,
                Some(OnChange::Wait) => Change::Wait,
            },
        });
        Ok(())
    }

    /// Builds a reference to the stored key or file called `name`. The mount can specify which plugin role and which subject own it. By
    /// default, the owners are this plugin and the argument `subject`.
    fn reference(&self, name: &str, mount: &Mount, subject: &str) -> Ref {
        let subject = mount.subject.as_deref().unwrap_or(subject);
        let mut item = match &mount.role {
            Some(role) => reference(role, subject, name),
            None => self.context.own_of(subject, name),
        };
        if let Some(instance) = &mount.instance {
            item.instance = instance.clone();
        }
        item
    }

    /// Builds a reference to a mounted file. If the current call must produce the file, also adds it to the list of files to render.
    fn file(&mut self, name: &str, mount: &Mount) -> Result<Ref, String> {
        // Only reference the files in `connect/`, without rendering them. The host provides these files to add-on plugins.
        if name.starts_with("connect/") {
            return Ok(self.reference(name, mount, "chain"));
        }
        let item = self.reference(name, mount, &self.context.call.subject);
        if mount.role.is_some() || item.subject != self.context.call.subject {
            return Ok(item);
        }
        let exists = |folder: &str| {
            let path = format!("{folder}/{name}");
            self.plugin.bundle.files.contains_key(&path)
        };
        // If the file is copied onto a volume, render a separate copy of it. The program in the container must be able to change the file,
        // but the chain's stored file is read-only.
        let is_seeded = matches!(
            mount.delivery,
            Some(MountDelivery::SeedOnce | MountDelivery::SeedStart)
        );
        if exists("once") && !is_seeded && mount.mode.is_none() {
            return Ok(self.reference(name, mount, stack::CHAIN));
        }
        if !["files", "secrets", "once"].into_iter().any(exists) {
            return Err(format!("`{name:.80}` is not in files/, secrets/ or once/"));
        }
        let mode = self.files.entry(name.to_owned()).or_insert(DEFAULT_MODE);
        if let Some(digits) = &mount.mode {
            let parsed = u32::from_str_radix(digits, 8).ok();
            *mode = parsed
                .filter(|mode| *mode <= 0o777)
                .ok_or("`mode` must be an octal number in quotes, such as \"0755\"")?;
        }
        Ok(item)
    }

    fn key(&self, name: &str, mount: &Mount) -> Result<Ref, String> {
        let subject = self.context.call.subject.as_str();
        let owner = match (self.plugin.bundle.keys.get(name), &mount.role) {
            (_, Some(_)) => subject,
            (Some(key), None) => self.plugin.variables.owner(key, subject).unwrap_or(subject),
            (None, None) => return Err(format!("plugin.yaml declares no key `{name:.80}`")),
        };
        Ok(self.reference(name, mount, owner))
    }

    fn add_file(&mut self, name: String, mode: u32, scope: &Scope) -> Result<(), Failure> {
        let mut scope = scope.clone();
        let is_in = |folder: &str| {
            let path = format!("{folder}/{name}");
            self.plugin.bundle.files.contains_key(&path)
        };
        let secret = !is_in("files") && !is_in("once");
        let content = if is_in("once") {
            Content::Kept(self.context.own_of(stack::CHAIN, &name))
        } else if secret {
            scope.insert("secrets", self.secrets());
            Content::Bytes(self.plugin.file(&format!("secrets/{name}"), scope)?)
        } else {
            Content::Bytes(self.plugin.file(&format!("files/{name}"), scope)?)
        };
        self.rendered.files.push(File {
            name,
            content,
            mode,
            secret,
        });
        Ok(())
    }

    /// Returns the private keys that templates may read during rendering: the keys of the current subject and of the chain. An add-on
    /// plugin may also read the keys of its other subjects.
    fn secrets(&self) -> Value {
        let (call, variables) = (self.context.call, &self.plugin.variables);
        Value::from_pairs(self.plugin.bundle.keys.iter().filter_map(|(name, key)| {
            let is_shared = |owner: &str| {
                let is_addon = variables.kind(owner).split('.').next() == Some("addon");
                owner == stack::CHAIN || (call.role == "addon" && is_addon)
            };
            let owner = variables
                .owner(key, &call.subject)
                .filter(|owner| *owner == call.subject || is_shared(owner))?;
            Some((name, keys::secret(self.context, owner, name)?))
        }))
    }
}
