//! Measures volumes, and copies their content.

pub mod checkpoint;
pub mod snapshots;
pub mod volume_pod;
pub mod volume_stream;
pub mod volume_usage;
