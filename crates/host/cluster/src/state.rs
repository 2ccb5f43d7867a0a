//! Stores a chain's state and keys in `ConfigMap`s and Secrets.

pub(crate) mod git_head;
pub(crate) mod head_object;
pub(crate) mod heads;
pub(crate) mod home_reference_object;
pub(crate) mod home_references;
pub mod lost_record;
pub mod mounted_keys;
pub(crate) mod parts;
pub(crate) mod record_manifests;
pub mod store;
pub(crate) mod vault_object;
pub mod vaults;
