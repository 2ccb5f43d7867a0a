//! Names of nodes and of their Kubernetes objects.

pub use plugin_pods::names::{dns_label_error, node_name_error, workload_of};

/// Returns the name of a subject's `StatefulSet` and Service.
pub fn workload(chain: &str, name: &str) -> String {
    format!("{chain}-{name}")
}

/// Returns the name of the external Service.
pub fn outside(service: &str) -> String {
    format!("{service}-outside")
}
