//! The stored records of a chain: the state record ([`Head`]), key Secrets ([`Vault`]), revisions, and references to the primary
//! namespace ([`HomeReference`]).
//!
//! The records are stored in a cluster (`ConfigMaps` and Secrets), in a folder (`--output-dir`) or in memory (`--dry-run=client` on a
//! new chain). The pipeline accesses them through the [`Store`] trait. To lose nothing in an interrupted run, it always writes in this
//! order: state record (`forming`), references, all key Secrets, revision, state record (`formed`), objects.

pub mod activity;
pub mod bundle;
pub mod copy;
pub mod external_keys;
pub mod head;
pub mod home_reference;
pub mod journal;
pub mod labels;
pub mod large_files;
mod legacy;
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
