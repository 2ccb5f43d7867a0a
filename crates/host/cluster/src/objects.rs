//! Compares, applies, restarts and deletes a chain's objects.

pub mod apply;
pub mod compare;
pub mod delete;
pub mod difference;
pub mod labels;
pub mod live;
pub mod live_files;
pub mod predecessor;
pub mod prune;
pub(crate) mod rollout;
pub mod stop_order;
