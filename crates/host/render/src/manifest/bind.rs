//! Plans the volumes, files and environment variables of one pod. The input is a list of bindings. A binding is a plugin's request to
//! put a file or volume into a container.
//!
//! This is the first of two passes. It adds the content of every requested file to [`SharedFiles`], and records where the file is
//! mounted. After all pods are planned, the `ConfigMaps` and Secrets get their names. [`super::mounts`] then writes the pod templates.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::archive::{Archive, ArchiveKind};
use super::file_objects::{Group, SharedFiles, Slot};
use super::input::{Subject, VolumeDecl};
use super::names::{
    check_container_path, check_relative_path, check_variable_name, is_beneath, parent,
};
use super::parsed::ParsedPart;
use super::problem::Problem;
use super::sources::{Item, ItemContent, Sources};
use chain_pack::MAX_BYTES;
use chain_plugin_sdk::folder;
use chain_runtime::contract::{Binding, Change, Delivery, Ref, Source, Target};

/// Where the content of a file is stored.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ContentLocation<'a> {
    /// In a `ConfigMap` or Secret that [`super::file_objects`] builds.
    Slot(Slot),
    /// In a Secret that stores the chain's private keys. The fields are the Secret's name and the key in its `data`.
    Vault(&'a str, &'a str),
    /// In the volume that [`super::unpack`] fills.
    Unpacked {
        /// The ID of the archive.
        id: String,
        /// Whether the archive is secret.
        secret: bool,
    },
}

/// A volume mount in a container.
#[derive(Debug)]
pub struct VolumeUse<'a> {
    /// The container's name.
    pub container: &'a str,
    /// The mount path.
    pub path: &'a str,
    /// The name of the declared volume.
    pub volume: &'a str,
    /// The subfolder of the volume to mount, or "" for the whole volume. On a shared PVC, it is relative to the node's own folder.
    pub folder: &'a str,
}

/// A file to mount in a container.
#[derive(Debug)]
pub struct FileMount<'a> {
    /// The plugin that bound the file, for error messages.
    pub plugin: &'a str,
    /// The container's name.
    pub container: &'a str,
    /// The file's path in the container.
    pub path: String,
    /// The folder to mount instead of the single file. It is set if the file is part of a directory tree, or must update while the pod
    /// runs.
    pub folder: Option<String>,
    /// Whether the file must update while the pod runs, because the service rereads it. Such a file must not be mounted with `subPath`.
    pub live: bool,
    /// The location of the file's content.
    pub content: ContentLocation<'a>,
    /// The permission bits.
    pub mode: u32,
}

/// An environment variable to set in a container.
#[derive(Debug)]
pub struct Variable<'a> {
    /// The plugin that bound the variable, for error messages.
    pub plugin: &'a str,
    /// The container's name.
    pub container: &'a str,
    /// The variable's name.
    pub name: &'a str,
    /// The location of the variable's value.
    pub content: ContentLocation<'a>,
}

/// A folder that the init container creates on a volume, or a file that it copies there.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct InitStep<'a> {
    /// The name of the declared volume.
    pub volume: &'a str,
    /// The sort rank. Folders have rank 0, so that they are created first.
    rank: u8,
    /// The target path in the volume. On a shared PVC, it is relative to the node's own folder.
    pub path: String,
    /// The permission bits.
    pub mode: u32,
    /// Set if the step copies a file, and `None` if the step creates a folder. The tuple holds whether the file is copied only once, and
    /// the file's source.
    pub copy: Option<(bool, ContentLocation<'a>)>,
}

/// The planned volumes, files and variables of one pod.
#[derive(Debug)]
pub struct PodPlan<'a> {
    /// The subject that owns the pod.
    pub subject: &'a Subject,
    /// The volume mounts, by container and path.
    pub volume_uses: BTreeMap<(&'a str, &'a str), VolumeUse<'a>>,
    /// The files to mount.
    pub mounts: Vec<FileMount<'a>>,
    /// The environment variables to set.
    pub variables: Vec<Variable<'a>>,
    /// The container and path of each empty folder that is not on a volume.
    pub folders: BTreeSet<(&'a str, &'a str)>,
    /// The folders to create and the files to copy, in the order in which the init container handles them.
    pub init_steps: Vec<InitStep<'a>>,
    /// The archives to unpack, by ID, each with its permission bits.
    pub archives: BTreeMap<String, (Arc<Archive<'a>>, u32)>,
    /// Where the init container's shell script and its list of steps (the manifest) are stored.
    pub script: Option<(ContentLocation<'a>, ContentLocation<'a>)>,
    /// The volumes that a backup can copy while the node runs.
    pub checkpoints: Vec<super::checkpoint::Checkpoint<'a>>,
}

/// The shared inputs and outputs for planning a subject's bindings.
pub struct BindContext<'s, 'a> {
    /// The files, keys and certificates that plugins can mount.
    pub sources: &'a Sources<'a>,
    /// Collects the content of bound files, for all subjects.
    pub store: &'s SharedFiles<'a>,
    /// The declared volumes by name.
    pub volumes: &'s BTreeMap<&'a str, &'a VolumeDecl>,
    /// Collects the problems that are found.
    pub problems: &'s mut Vec<Problem>,
}

/// Returns the object name from a container reference of the form `OBJECT/CONTAINER`, such as the name of a Job. Returns `None` for a
/// plain container name, which refers to the subject's own pod.
pub(crate) fn object_of(binding: &Binding) -> Option<&str> {
    Some(binding.container.split_once('/')?.0)
}

/// Plans the volumes, files and variables of a subject's pod. `parts` must be in container order. If `object` is set, plans the pods of
/// that object, such as a Job, instead.
pub(crate) fn plan_bindings<'a>(
    subject: &'a Subject,
    workload: &'a str,
    object: Option<&str>,
    parts: &[ParsedPart<'a>],
    context: &mut BindContext<'_, 'a>,
) -> PodPlan<'a> {
    let mut plan = PodPlan {
        subject,
        volume_uses: BTreeMap::new(),
        mounts: Vec::new(),
        variables: Vec::new(),
        folders: BTreeSet::new(),
        init_steps: Vec::new(),
        archives: BTreeMap::new(),
        script: None,
        checkpoints: Vec::new(),
    };
    let bindings_of = |part: &ParsedPart<'a>| {
        let all = part.part.rendered.bindings.iter();
        all.filter(|binding| object_of(binding) == object)
    };
    // Plan the volumes first, because the init container can copy a file only onto a volume that is already planned.
    for part in parts {
        for binding in bindings_of(part) {
            let result = check_binding(part, binding).and_then(|()| match &binding.source {
                Source::Volume((volume, folder)) => {
                    plan.volume(binding, volume, folder, context.volumes)
                }
                Source::File(_) => Ok(()),
            });
            if let Err(why) = result {
                context.problems.push(binding_problem(part, binding, why));
            }
        }
    }
    for part in parts {
        for binding in bindings_of(part) {
            let Source::File(of) = &binding.source else {
                continue;
            };
            // Skip an invalid binding. The loop above has already reported it.
            if check_binding(part, binding).is_err() {
                continue;
            }
            if context.store.budget.check().is_err() {
                return plan;
            }
            let result = context
                .sources
                .resolve(of, &part.part.owner, subject)
                .and_then(|items| plan.file(part, binding, workload, &items, context.store));
            if let Err(why) = result {
                context.problems.push(binding_problem(part, binding, why));
            }
        }
    }
    plan.init_steps.sort();
    plan.init_steps.dedup_by(|b, a| {
        a == b || (a.copy.is_none() && b.copy.is_none() && a.volume == b.volume && a.path == b.path)
    });
    let copied_twice = plan.init_steps.windows(2).find_map(|pair| match pair {
        [a, b] if a.volume == b.volume && a.path == b.path => Some(a.path.clone()),
        _ => None,
    });
    if let Some(path) = copied_twice {
        context.problems.push(Problem::Layout {
            subject: subject.id.clone(),
            why: format!("two mounts write {path} on the same volume"),
        });
    }
    plan
}

fn check_binding(part: &ParsedPart<'_>, binding: &Binding) -> Result<(), String> {
    if !part.has_container(&binding.container) {
        return Err(format!(
            "plugin {} does not render this container",
            part.plugin()
        ));
    }
    match (&binding.target, &binding.source) {
        (_, Source::Volume(_)) if object_of(binding).is_some() => {
            Err("only the subject's own pod can mount a declared volume".to_owned())
        }
        (Target::Path(path), _) => check_container_path(path),
        (Target::Env(_), Source::Volume(_)) => {
            Err("a volume cannot be an environment variable; mount it at a path".to_owned())
        }
        (Target::Env(name), _) if matches!(binding.delivery, Delivery::Mounted) => {
            check_variable_name(name)
        }
        (Target::Env(_), _) => {
            Err("an environment variable supports only the `mounted` delivery".to_owned())
        }
    }
}

fn binding_problem(part: &ParsedPart<'_>, binding: &Binding, why: String) -> Problem {
    Problem::Binding {
        subject: part.subject.id.clone(),
        plugin: part.plugin().to_owned(),
        source_name: match &binding.source {
            Source::File(Ref {
                role,
                subject,
                name,
                ..
            }) => format!("{name} of {role} ({subject})"),
            Source::Volume((name, folder)) if folder.is_empty() => format!("volume {name}"),
            Source::Volume((name, folder)) => format!("volume {name}/{folder}"),
        },
        target: match &binding.target {
            Target::Path(text) | Target::Env(text) => text.clone(),
        },
        container: binding.container.clone(),
        why,
    }
}

impl<'a> PodPlan<'a> {
    fn volume(
        &mut self,
        binding: &'a Binding,
        volume: &'a str,
        folder: &'a str,
        declared: &BTreeMap<&'a str, &'a VolumeDecl>,
    ) -> Result<(), String> {
        let Target::Path(path) = &binding.target else {
            return Ok(());
        };
        if !declared.contains_key(volume) {
            let known: Vec<&str> = declared.keys().copied().collect();
            return Err(format!(
                "no descriptor declares this volume; declared volumes: {}",
                known.join(", ")
            ));
        }
        let folder = folder.trim_end_matches('/');
        if !folder.is_empty() {
            check_relative_path(folder)?;
            self.init_steps.push(InitStep {
                volume,
                rank: 0,
                path: folder.to_owned(),
                mode: 0o755,
                copy: None,
            });
        }
        let container = binding.container.as_str();
        let new = VolumeUse {
            container,
            path,
            volume,
            folder,
        };
        match self.volume_uses.insert((container, path), new) {
            Some(old) if old.volume != volume || old.folder != folder => {
                Err("another volume is mounted at the same path".to_owned())
            }
            _ => Ok(()),
        }
    }

    /// Returns the volume that contains a container path, and the path within that volume.
    fn on_volume(&self, container: &str, path: &str) -> Option<(&'a str, String)> {
        let volume_use = self
            .volume_uses
            .values()
            .filter(|u| u.container == container && is_beneath(path, u.path))
            .max_by_key(|u| u.path.len())?;
        let rest = path.strip_prefix(volume_use.path)?.trim_start_matches('/');
        Some((volume_use.volume, join(&[volume_use.folder, rest])))
    }

    fn file(
        &mut self,
        part: &ParsedPart<'a>,
        binding: &'a Binding,
        workload: &'a str,
        items: &[(&'a str, Item<'a>)],
        store: &SharedFiles<'a>,
    ) -> Result<(), String> {
        let container = binding.container.rsplit('/').next().unwrap_or_default();
        let path = match &binding.target {
            Target::Env(name) => {
                let [("", item)] = items else {
                    return Err(
                        "an environment variable can hold one file, but not a directory".to_owned(),
                    );
                };
                let content = self.content(item, workload, binding, store)?;
                self.variables.push(Variable {
                    plugin: part.plugin(),
                    container,
                    name,
                    content,
                });
                return Ok(());
            }
            Target::Path(path) => path.as_str(),
        };
        let tree = !matches!(items, [("", _)]);
        for (rest, item) in items {
            let charged = store.budget.charge(crate::budget::entry(&[path, rest]));
            charged.map_err(|exceeded| exceeded.to_string())?;
            let at = if tree {
                format!("{path}/{rest}")
            } else {
                path.to_owned()
            };
            if matches!(item.content, ItemContent::Folder) {
                if let Some((volume, volume_path)) = self.on_volume(container, &at) {
                    self.init_steps.push(InitStep {
                        volume,
                        rank: 0,
                        path: volume_path,
                        mode: item.mode,
                        copy: None,
                    });
                } else if tree {
                    return Err(
                        "an empty directory in a tree requires a volume, but no volume is mounted at this path"
                            .to_owned(),
                    );
                } else {
                    self.folders.insert((container, path));
                }
                continue;
            }
            let content = self.content(item, workload, binding, store)?;
            let once = match binding.delivery {
                Delivery::SeedOnce => true,
                Delivery::SeedStart => false,
                Delivery::Mounted | Delivery::Live => {
                    let live = matches!(binding.delivery, Delivery::Live);
                    // Decide whether to mount the file's whole folder. A file that is unpacked from an archive is always mounted alone,
                    // even if it is part of a directory tree.
                    let folder = if matches!(content, ContentLocation::Unpacked { .. }) {
                        None
                    } else if tree {
                        Some(path.to_owned())
                    } else if live {
                        Some(parent(path).to_owned())
                    } else {
                        None
                    };
                    if folder.as_deref() == Some("") {
                        return Err("a live file requires its own directory".to_owned());
                    }
                    self.mounts.push(FileMount {
                        plugin: part.plugin(),
                        container,
                        path: at,
                        folder,
                        live,
                        content,
                        mode: item.mode,
                    });
                    continue;
                }
            };
            let Some((volume, volume_path)) = self.on_volume(container, &at) else {
                return Err(
                    "a seeded file requires a volume, but no volume is mounted at this path"
                        .to_owned(),
                );
            };
            if volume_path.is_empty() {
                return Err("a seeded file cannot replace the root of a volume".to_owned());
            }
            let copy = Some((once, content));
            self.init_steps.push(InitStep {
                volume,
                rank: 1,
                path: volume_path,
                mode: item.mode,
                copy,
            });
        }
        Ok(())
    }

    fn content(
        &mut self,
        item: &Item<'a>,
        workload: &'a str,
        binding: &Binding,
        store: &SharedFiles<'a>,
    ) -> Result<ContentLocation<'a>, String> {
        let (bytes, secret) = match item.content {
            ItemContent::Vault { secret, key } => return Ok(ContentLocation::Vault(secret, key)),
            ItemContent::Folder => return Err("expected a file, found a directory".to_owned()),
            ItemContent::Bytes { bytes, secret } => (bytes, secret),
        };
        let live = matches!(binding.delivery, Delivery::Live);
        let (subject, role, instance, _) = item.key;
        if role == folder::ROLE || !store.fits(item.key, secret, bytes) {
            let kind = archive_kind(role, secret, bytes.len(), binding)?;
            let place = (&*self.subject.cluster, &*self.subject.namespace);
            let archive = store.put_archive(place, item.key, kind, bytes);
            let id = archive.id.clone();
            self.archives.entry(id.clone()).or_insert((archive, 0)).1 |= item.mode;
            return Ok(ContentLocation::Unpacked { id, secret });
        }
        let own = subject == self.subject.id;
        let group = Group {
            cluster: &self.subject.cluster,
            namespace: &self.subject.namespace,
            workload: own.then_some(workload),
            maker: if own {
                ("", "", "")
            } else {
                (subject, role, instance)
            },
            secret,
            mutable: live || matches!(binding.on_change, Change::Wait),
        };
        Ok(ContentLocation::Slot(store.put(
            group,
            item.key,
            Cow::Borrowed(bytes),
        )))
    }
}

impl<'a> PodPlan<'a> {
    /// Returns the names of the declared volumes that this pod uses.
    pub fn volumes(&self) -> BTreeSet<&'a str> {
        let used = self.volume_uses.values().map(|u| u.volume);
        used.chain(self.init_steps.iter().map(|s| s.volume))
            .collect()
    }
}

/// Chooses the archive type for a folder or an oversized file. An archive is unpacked once, when the pod starts. So the function fails
/// if the content must be an environment variable, or must update while the pod runs.
fn archive_kind(
    role: &str,
    secret: bool,
    size: usize,
    binding: &Binding,
) -> Result<ArchiveKind, String> {
    if role == folder::ROLE {
        return match (&binding.target, binding.delivery) {
            (Target::Path(_), Delivery::Mounted) => Ok(ArchiveKind::Folder),
            _ => Err("a folder can only be mounted at a path".to_owned()),
        };
    }
    let limit = match (&binding.target, binding.delivery) {
        (Target::Env(_), _) => {
            "an environment variable must fit into one ConfigMap or Secret (1 MiB)".to_owned()
        }
        (_, Delivery::Live) => {
            "a live file must fit into one ConfigMap or Secret (1 MiB)".to_owned()
        }
        _ if size > MAX_BYTES => format!("the limit is {} MiB", MAX_BYTES >> 20),
        _ if secret => return Ok(ArchiveKind::SecretFile),
        _ => return Ok(ArchiveKind::File),
    };
    Err(format!("the file has {size} bytes, but {limit}"))
}

/// Joins path components with `/`, skipping empty components.
pub fn join(parts: &[&str]) -> String {
    let parts: Vec<&str> = parts.iter().copied().filter(|p| !p.is_empty()).collect();
    parts.join("/")
}
