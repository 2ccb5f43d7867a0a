//! A builder for the result of [`Plugin::render`](crate::Plugin::render).

use serde_json::{Value, json};

use crate::{
    Binding, Change, Content, Delivery, Diagnostic, File, Fragment, Place, Ref, Rendered, Source,
    Target,
};

/// Returns a reference to an item or file that `role` created for `subject`. The role must have only one instance.
pub fn reference(role: &str, subject: &str, name: &str) -> Ref {
    Ref {
        role: role.to_owned(),
        instance: role.to_owned(),
        subject: subject.to_owned(),
        name: name.to_owned(),
    }
}

/// Builds a [`Rendered`] from files, bindings and fragments.
#[derive(Debug, Default)]
pub struct RenderedBuilder {
    files: Vec<File>,
    bindings: Vec<Binding>,
    fragments: Vec<Fragment>,
    claims: Vec<String>,
    notes: Vec<Diagnostic>,
}

impl RenderedBuilder {
    /// Creates an empty builder.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a public file with mode 0644.
    #[must_use]
    pub fn file(mut self, name: &str, content: impl Into<Vec<u8>>) -> Self {
        self.files.push(File {
            name: name.to_owned(),
            content: Content::Bytes(content.into()),
            mode: 0o644,
            secret: false,
        });
        self
    }

    /// Adds an empty directory with mode 0755.
    #[must_use]
    pub fn directory(mut self, name: &str) -> Self {
        self.files.push(File {
            name: name.to_owned(),
            content: Content::Directory,
            mode: 0o755,
            secret: false,
        });
        self
    }

    /// Adds a fully specified `File`. Use this method if the file needs a custom mode or is secret. Also use it if the file's content is a
    /// stored item, such as a key or certificate.
    #[must_use]
    #[allow(clippy::should_implement_trait)]
    pub fn add(mut self, file: File) -> Self {
        self.files.push(file);
        self
    }

    /// Mounts a file or a stored item at a path in one of this plugin's containers.
    #[must_use]
    pub fn bind(
        mut self,
        container: &str,
        path: &str,
        from: Ref,
        delivery: Delivery,
        on_change: Change,
    ) -> Self {
        self.bindings.push(Binding {
            container: container.to_owned(),
            target: Target::Path(path.to_owned()),
            source: Source::File(from),
            delivery,
            on_change,
        });
        self
    }

    /// Mounts a volume from the descriptor in a container of this plugin. If `folder` is not empty, mounts only that
    /// subdirectory.
    #[must_use]
    pub fn volume(mut self, container: &str, path: &str, volume: &str, folder: &str) -> Self {
        self.bindings.push(Binding {
            container: container.to_owned(),
            target: Target::Path(path.to_owned()),
            source: Source::Volume((volume.to_owned(), folder.to_owned())),
            delivery: Delivery::Mounted,
            on_change: Change::Roll,
        });
        self
    }

    /// Mounts the [`Folder`](crate::folder::Folder) with this digest in a container of this plugin, read-only.
    #[must_use]
    pub fn folder(self, container: &str, path: &str, digest: &str) -> Self {
        let from = reference(crate::folder::ROLE, "chain", digest);
        self.bind(container, path, from, Delivery::Mounted, Change::Roll)
    }

    /// Sets an environment variable to the content of a file or a stored item.
    #[must_use]
    pub fn env(mut self, container: &str, name: &str, from: Ref) -> Self {
        self.bindings.push(Binding {
            container: container.to_owned(),
            target: Target::Env(name.to_owned()),
            source: Source::File(from),
            delivery: Delivery::Mounted,
            on_change: Change::Roll,
        });
        self
    }

    /// Adds a fragment of the subject's pod template: `{"metadata": …, "spec": …}`.
    #[must_use]
    pub fn pod(mut self, body: &Value) -> Self {
        self.fragments.push(Fragment {
            place: Place::Pod,
            body: body.to_string(),
        });
        self
    }

    /// Adds a container to the subject's pod.
    #[must_use]
    pub fn container(self, container: &Value) -> Self {
        self.pod(&json!({"spec": {"containers": [container]}}))
    }

    /// Adds a fragment of a Kubernetes object in the subject's cluster.
    #[must_use]
    pub fn object(mut self, body: &Value) -> Self {
        self.fragments.push(Fragment {
            place: Place::Object(None),
            body: body.to_string(),
        });
        self
    }

    /// Adds a fragment of a Kubernetes object to a specific cluster. `cluster` is the cluster's name in the spec, or "" for the chain's
    /// primary cluster. The object's namespace defaults to the chain's namespace in that cluster.
    #[must_use]
    pub fn object_in(mut self, cluster: &str, body: &Value) -> Self {
        self.fragments.push(Fragment {
            place: Place::Object(Some(cluster.to_owned())),
            body: body.to_string(),
        });
        self
    }

    /// Reserves a shared resource for this chain. For example, `nodeport/c1/30004` reserves a node port. The host does not allow two chains
    /// to reserve the same resource, but it can check only the chains that it can see.
    #[must_use]
    pub fn claim(mut self, claim: impl Into<String>) -> Self {
        self.claims.push(claim.into());
        self
    }

    /// Adds a warning or an informational message for the user.
    #[must_use]
    pub fn note(mut self, note: Diagnostic) -> Self {
        self.notes.push(note);
        self
    }

    /// Returns the finished result.
    pub fn build(self) -> Rendered {
        Rendered {
            files: self.files,
            bindings: self.bindings,
            fragments: self.fragments,
            claims: self.claims,
            notes: self.notes,
        }
    }
}
