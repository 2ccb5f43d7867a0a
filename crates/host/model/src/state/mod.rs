//! What is stored of a chain, as data: head, vaults and revisions, and the home references that lead to the head.
//!
//! They are stored in a cluster (`ConfigMaps` and Secrets), in a folder (`--output-dir`) or in memory
//! (`--dry-run=client` of a new chain). The pipeline reads and writes them through the trait [`Store`], always in this
//! order, so that an interrupted run loses nothing: head (`forming`), home references, all vaults, revision, head
//! (`formed`), objects.

pub mod activity;
pub mod bundle;
pub mod directory;
pub mod head;
pub mod home_reference;
pub mod journal;
pub mod labels;
pub mod lock;
pub mod marks;
pub mod memory;
pub mod revision;
pub mod rotation;
pub mod store;
mod unknown_fields;
pub mod vault;

pub use activity::Activity;
pub use head::{ClusterNamespace, ClusterRecord, Head, Lock, Phase, SubjectRecord, VaultRef};
pub use home_reference::{HomeLocation, HomeReference};
pub use revision::{
    Inventory, ObjectId, ObjectMetadata, PluginPin, PublicData, Revision, RevisionCommand,
};
pub use store::{
    CurrentHolder, HeadCreation, HeadPut, HeadVersion, Store, StoreError, StoredHead, VaultCreation,
};
pub use vault::{ItemAddress, KeptItem, Vault};
