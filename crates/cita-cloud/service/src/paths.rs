//! File paths in a service's container.

/// The mount path of the node's folder, which is also the working directory of every service.
pub const DATA: &str = "/data";

/// Joins a folder and a file name with `/`.
#[must_use]
pub fn join_path(folder: &str, name: &str) -> String {
    format!("{folder}/{name}")
}
