//! Looks up the files, keys and certificates that plugins ask to mount, and controls access to them.
//!
//! Any plugin may mount public content. A plugin may mount its own secret in the pod of the secret's subject, or of a descendant of
//! that subject. To mount another plugin's secret, both plugins must declare this in their descriptors, and the user must approve it.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::input::{ChainLayout, Consent, KeptPlace, Owner, Part, Subject};
use super::names::check_relative_path;
use super::problem::Problem;
use chain_model::state::ClusterNamespace;
use chain_runtime::contract::{Content, Ref};

/// A borrowed form of [`ItemAddress`](chain_model::state::ItemAddress): subject, role, instance and name.
pub type AddressKey<'a> = (&'a str, &'a str, &'a str, &'a str);

/// The content of a file, key or folder that a plugin can mount.
#[derive(Debug, Clone, Copy)]
pub enum ItemContent<'a> {
    /// Bytes to be put into a `ConfigMap`, or into a Secret.
    Bytes {
        /// The file's contents.
        bytes: &'a [u8],
        /// Whether the contents go into a Secret.
        secret: bool,
    },
    /// A value, such as a private key, that is already stored in a Secret in the subject's namespace.
    Vault {
        /// The name of the Secret.
        secret: &'a str,
        /// The key in the Secret's data.
        key: &'a str,
    },
    /// An empty folder.
    Folder,
}

/// A file, key or folder that can be bound.
#[derive(Debug, Clone, Copy)]
pub struct Item<'a> {
    /// The item's address.
    pub key: AddressKey<'a>,
    /// The permission bits.
    pub mode: u32,
    /// The item's content.
    pub content: ItemContent<'a>,
}

impl Item<'_> {
    fn is_secret(&self) -> bool {
        matches!(
            self.content,
            ItemContent::Vault { .. } | ItemContent::Bytes { secret: true, .. }
        )
    }
}

enum Entry<'a> {
    Item(Item<'a>),
    /// A rendered file that takes its content from a stored key, certificate or password.
    Kept {
        of: &'a Ref,
        mode: u32,
        secret: bool,
        maker: &'a Owner,
    },
}

/// An index of all files, keys and certificates that plugins can ask to mount.
pub struct Sources<'a> {
    layout: &'a ChainLayout,
    subjects: &'a HashMap<&'a str, &'a Subject>,
    entries: BTreeMap<AddressKey<'a>, Entry<'a>>,
}

impl<'a> Sources<'a> {
    /// Builds the index of mountable content. If names collide, a file from `render` has the highest priority. Stored keys and
    /// certificates come next, and files from `configure` come last. Reports a problem if a plugin renders the same name twice.
    pub fn new(
        layout: &'a ChainLayout,
        subjects: &'a HashMap<&'a str, &'a Subject>,
        parts: &'a [Part],
        problems: &mut Vec<Problem>,
    ) -> Self {
        let mut entries = BTreeMap::new();
        for (at, bytes) in &layout.configured {
            let key = (&*at.subject, &*at.role, &*at.instance, &*at.name);
            let content = ItemContent::Bytes {
                bytes,
                secret: false,
            };
            entries.insert(
                key,
                Entry::Item(Item {
                    key,
                    mode: 0o444,
                    content,
                }),
            );
        }
        for (at, place) in &layout.kept {
            let key = (&*at.subject, &*at.role, &*at.instance, &*at.name);
            let (content, mode) = match place {
                KeptPlace::Vault { secret, key } => (ItemContent::Vault { secret, key }, 0o440),
                KeptPlace::PublicData(bytes) => {
                    let secret = false;
                    (ItemContent::Bytes { bytes, secret }, 0o444)
                }
            };
            entries.insert(key, Entry::Item(Item { key, mode, content }));
        }
        for part in parts {
            let mut seen: BTreeSet<&str> = BTreeSet::new();
            for file in &part.rendered.files {
                let mut wrong = |why: String| {
                    problems.push(Problem::File {
                        subject: part.subject.clone(),
                        plugin: part.owner.plugin.clone(),
                        name: file.name.clone(),
                        why,
                    });
                };
                if let Err(why) = check_relative_path(file.name.trim_end_matches('/')) {
                    wrong(why);
                    continue;
                }
                if file.mode > 0o777 {
                    wrong(format!(
                        "invalid mode {:o}: only permission bits (up to 777) are allowed",
                        file.mode
                    ));
                    continue;
                }
                if !seen.insert(&file.name) {
                    wrong("the file was rendered twice".to_owned());
                    continue;
                }
                let (role, instance) = (&*part.owner.role, &*part.owner.instance);
                let key = (&*part.subject, role, instance, &*file.name);
                let item = |content| {
                    Entry::Item(Item {
                        key,
                        mode: file.mode,
                        content,
                    })
                };
                let entry = match &file.content {
                    Content::Bytes(bytes) => item(ItemContent::Bytes {
                        bytes,
                        secret: file.secret,
                    }),
                    Content::Directory => item(ItemContent::Folder),
                    Content::Kept(of) => Entry::Kept {
                        of,
                        mode: file.mode,
                        secret: file.secret,
                        maker: &part.owner,
                    },
                };
                entries.insert(key, entry);
            }
        }
        Self {
            layout,
            subjects,
            entries,
        }
    }

    /// Looks up the content that a plugin wants to mount. The parameter `of` names the content, `taker` is the plugin, and `at` is the
    /// subject that owns the pod. Normally returns one item. If the name ends in `/`, returns all items under that name, with their
    /// relative paths. Fails if the item is missing or access is denied.
    pub fn resolve(
        &'a self,
        of: &'a Ref,
        taker: &Owner,
        at: &Subject,
    ) -> Result<Vec<(&'a str, Item<'a>)>, String> {
        let instance = if of.instance.is_empty() {
            &*of.role
        } else {
            &*of.instance
        };
        let key: AddressKey<'a> = (&*of.subject, &*of.role, instance, &*of.name);
        if let Some((key, entry)) = self.entries.get_key_value(&key) {
            // Prefer an exact match. A trailing slash usually selects all items under a name, but the name of an empty folder may also end
            // in a slash.
            let item = self.resolve_entry(*key, entry, taker, at)?;
            return Ok(vec![("", item)]);
        }
        if !of.name.ends_with('/') && !of.name.is_empty() {
            return Err(self.not_found(key));
        }
        let mut items = Vec::new();
        for (key, entry) in self.entries.range(key..) {
            if (key.0, key.1, key.2) != (&*of.subject, &*of.role, instance) {
                break;
            }
            let Some(rest) = key.3.strip_prefix(&*of.name) else {
                break;
            };
            items.push((rest, self.resolve_entry(*key, entry, taker, at)?));
        }
        if items.is_empty() {
            return Err(self.not_found(key));
        }
        Ok(items)
    }

    fn resolve_entry(
        &'a self,
        key: AddressKey<'a>,
        entry: &'a Entry<'a>,
        taker: &Owner,
        at: &Subject,
    ) -> Result<Item<'a>, String> {
        let item = match entry {
            Entry::Item(item) => *item,
            Entry::Kept {
                of,
                mode,
                secret,
                maker,
            } => {
                let owner_at = self.subjects.get(key.0).copied().unwrap_or(at);
                let instance = if of.instance.is_empty() {
                    &*of.role
                } else {
                    &*of.instance
                };
                let kept: AddressKey<'a> = (&*of.subject, &*of.role, instance, &*of.name);
                let Some((kept_key, Entry::Item(item))) = self.entries.get_key_value(&kept) else {
                    return Err(self.not_found(kept));
                };
                self.check_access(item, maker, owner_at)?;
                let content = match item.content {
                    ItemContent::Bytes { bytes, .. } => ItemContent::Bytes {
                        bytes,
                        secret: *secret,
                    },
                    other => other,
                };
                // Choose the item's address. Content in a key Secret is mounted directly, so it keeps its original address. Other
                // content is copied, and gets the address of the rendered file.
                let key = if matches!(content, ItemContent::Vault { .. }) {
                    *kept_key
                } else {
                    key
                };
                let item = Item {
                    key,
                    mode: *mode,
                    content,
                };
                if item.is_secret()
                    && (maker.role != taker.role || maker.instance != taker.instance)
                {
                    self.check_access(&item, taker, at)?;
                }
                return Ok(item);
            }
        };
        self.check_access(&item, taker, at)?;
        Ok(item)
    }

    /// Checks that a plugin (`taker`) may mount an item in the pod of a subject (`at`).
    fn check_access(&self, item: &Item<'_>, taker: &Owner, at: &Subject) -> Result<(), String> {
        if !item.is_secret() {
            return Ok(());
        }
        let (subject, role, instance, name) = item.key;
        let home = self.subjects.get(subject);
        if let (ItemContent::Vault { .. }, Some(home)) = (&item.content, home)
            && (home.cluster != at.cluster || home.namespace != at.namespace)
        {
            let place = |located: &Subject| {
                let location = ClusterNamespace {
                    cluster: &located.cluster,
                    namespace: &located.namespace,
                };
                location.to_string()
            };
            return Err(format!(
                "secret {name} of {subject} is stored in {}, so pods in {} cannot mount it",
                place(home),
                place(at)
            ));
        }
        let own = taker.role == role && taker.instance == instance;
        // Allow an add-on to mount its own secrets in any of its pods.
        let is_shared =
            own && home.is_some_and(|home| chain_runtime::addon::addon_of(home).is_some());
        if !is_shared && !self.is_self_or_ancestor(subject, at) {
            return Err(format!("{name} is a secret of {subject}"));
        }
        if own || self.has_consent(role, &taker.role, name) {
            return Ok(());
        }
        Err(format!(
            "{name} is a secret of role {role}, which does not share it with role {}",
            taker.role
        ))
    }

    fn has_consent(&self, maker: &str, taker: &str, item: &str) -> bool {
        self.layout.consents.contains(&Consent {
            maker: maker.to_owned(),
            taker: taker.to_owned(),
            item: item.to_owned(),
        })
    }

    /// Returns whether `subject` is the ID of the pod's subject (`at`), or the ID of one of its ancestors.
    fn is_self_or_ancestor(&self, subject: &str, at: &Subject) -> bool {
        let mut at = at;
        // Walk up at most 32 ancestors. No real chain is nested that deeply, and the limit prevents an endless loop if the parents form
        // a cycle.
        for _ in 0..32 {
            if at.id == subject {
                return true;
            }
            let Some(parent) = at.parent.as_deref().and_then(|id| self.subjects.get(id)) else {
                return false;
            };
            at = parent;
        }
        false
    }

    fn not_found(&self, (subject, role, instance, name): AddressKey<'_>) -> String {
        if !self.subjects.contains_key(subject) {
            return format!("unknown subject {subject}");
        }
        let from = (subject, role, instance, "");
        let near: Vec<&str> = self
            .entries
            .range(from..)
            .take_while(|(key, _)| (key.0, key.1, key.2) == (subject, role, instance))
            .map(|(key, _)| key.3)
            .take(12)
            .collect();
        if near.is_empty() {
            return format!("role {role} ({instance}) has no file or item for {subject}");
        }
        format!(
            "role {role} does not provide {name} for {subject}; available: {}",
            near.join(", ")
        )
    }
}
