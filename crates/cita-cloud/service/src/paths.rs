//! Where files are in the container of a service.

/// The node's folder in the container of every service; their working directory.
pub const DATA: &str = "/data";

/// The path of a file in a folder.
#[must_use]
pub fn join_path(folder: &str, name: &str) -> String {
    format!("{folder}/{name}")
}
