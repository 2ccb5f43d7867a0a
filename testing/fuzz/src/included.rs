//! Source files that are included by path, because their packages are too large to instrument.
//!
//! These files must not import other modules of their package.

#![allow(dead_code, missing_docs)]

#[path = "../../../crates/host/registry/src/challenge.rs"]
pub(crate) mod challenge;
#[path = "../../../crates/cita-cloud/formats/src/syncthing/device_id.rs"]
pub(crate) mod device_id;
#[path = "../../../crates/host/model/src/spec/image.rs"]
pub(crate) mod image;
#[path = "../../../crates/host/engine/src/jsonpath.rs"]
pub(crate) mod jsonpath;
#[path = "../../../crates/host/registry/src/signatures/link.rs"]
pub(crate) mod link;
#[path = "../../../crates/host/model/src/spec/names.rs"]
pub(crate) mod names;
#[path = "../../../crates/host/process/src/proxy/no_proxy.rs"]
pub(crate) mod no_proxy;
#[path = "../../../src/cli/files/pattern.rs"]
pub(crate) mod pattern;
#[path = "../../../crates/host/registry/src/reference.rs"]
pub(crate) mod reference;
#[path = "../../../crates/host/cluster/src/pods/relay/frame.rs"]
pub(crate) mod spdy;

#[path = "../../../crates/cita-cloud/formats/src"]
pub(crate) mod cita_cloud {
    pub mod sqlite;
}
