//! The contract as Rust types, generated from `wit/contract.wit`.
//!
//! Everything that crosses the boundary has one type here; the rest of the host uses these and never sees wasmtime.
//! Optional interfaces (`stack`, `convert`, `operate`) are looked up by name, so a component need not export them.

#[allow(missing_docs, clippy::all, clippy::pedantic)]
mod generated {
    wasmtime::component::bindgen!({
        world: "everything",
        path: "../../../wit",
        additional_derives: [PartialEq, serde::Serialize, serde::Deserialize],
        // A guest that asks where there is none must not go on.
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
    /// What its bindings name, and what its files stand for.
    pub fn references(&self) -> impl Iterator<Item = &Ref> {
        let bound = self.bindings.iter().filter_map(|it| match &it.source {
            Source::File(of) => Some(of),
            Source::Volume(_) => None,
        });
        let copied = self.files.iter().filter_map(|it| match &it.content {
            Content::Kept(of) => Some(of),
            Content::Bytes(_) | Content::Directory => None,
        });
        bound.chain(copied)
    }
}
