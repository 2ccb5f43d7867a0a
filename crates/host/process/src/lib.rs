//! Settings that apply to the whole process: threads, proxies, log targets and crash points.

pub mod certificate_error;
pub mod clock;
pub mod crash;
pub mod durable;
pub mod log_target;
pub mod own_folder;
pub mod parallel;
pub mod proxy;
