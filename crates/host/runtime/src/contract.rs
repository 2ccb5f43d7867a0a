//! The plugin contract as Rust types, generated from `wit/contract.wit`.
//!
//! Every value that crosses the plugin boundary has a type here, so the rest of the host never uses wasmtime directly. The optional
//! interfaces (`stack`, `convert`, `operate`) are looked up by name, so a component need not export them.

#[allow(missing_docs, clippy::all, clippy::pedantic)]
mod generated {
    wasmtime::component::bindgen!({
        world: "everything",
        path: "../../../wit",
        additional_derives: [PartialEq, serde::Serialize, serde::Deserialize],
        // A guest that requests entropy when none is available must trap.
        imports: { "chain:plugin/host.entropy": trappable },
    });
}

pub use generated::Everything;
pub use generated::chain::plugin::host;
pub use generated::chain::plugin::types::{
    self, Blob, Diagnostic, Endpoint, Ref, Severity, Subject, Topology,
};
pub use generated::exports::chain::plugin::operate;
pub use generated::exports::chain::plugin::plugin::{
    self as service, Binding, Call, Change, Configured, Content, Delivery, File, Fragment, Item,
    Place, Provisioned, Rendered, Source, Target,
};
pub use generated::exports::chain::plugin::{convert, stack};

impl Rendered {
    /// Returns every `Ref` in the bindings and files of this render output. A `Ref` points to a stored item, such as a key, or to a file.
    pub fn references(&self) -> impl Iterator<Item = &Ref> {
        let bound = self
            .bindings
            .iter()
            .filter_map(|binding| match &binding.source {
                Source::File(of) => Some(of),
                Source::Volume(_) => None,
            });
        let copied = self.files.iter().filter_map(|file| match &file.content {
            Content::Kept(of) => Some(of),
            Content::Bytes(_) | Content::Directory => None,
        });
        bound.chain(copied)
    }
}
