//! Companion files: files, such as keys, that belong to another tool's configuration file. Used by
//! [`Convert::read`](crate::Convert::read).
//!
//! A plugin cannot access the file system. Instead, its descriptor lists the locations of companion files
//! ([`CompanionLocation`](crate::descriptor::CompanionLocation)). The host scans those locations and appends a file
//! named [`LISTING_NAME`] to the input. This listing has paths and sizes, but no content. [`take_listing`] parses it.
//! In the chain spec that the plugin returns, options with `format: file` can refer to the listed paths.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The file name of the listing. It cannot collide with the name of a user's file.
pub const LISTING_NAME: &str = "/beside";

/// The files that the host found at one location.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LocationListing {
    /// The location's path, relative to the directory of the converted file.
    pub path: String,
    /// Whether this path was read from the config file that is being converted. If false, the path is the format's default location.
    pub named: bool,
    /// The size of each file in bytes, by its path within the location. The path is "" if the location is itself a
    /// file. `None` if the location does not exist.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub files: Option<BTreeMap<String, u64>>,
}

/// Removes the listing from `files` and returns it, with one entry per location in the descriptor's order. Returns
/// `None` if the host provided no listing.
#[cfg(feature = "guest")]
pub fn take_listing(files: &mut Vec<crate::Blob>) -> Option<Vec<LocationListing>> {
    let last = files.pop_if(|file| file.name == LISTING_NAME)?;
    serde_json::from_slice(&last.bytes).ok()
}
