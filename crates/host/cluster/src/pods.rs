//! Works with running pods: commands, files, logs and ports.

pub mod attach;
pub mod copy;
pub mod crash_logs;
pub mod exec;
pub mod forward;
pub mod logs;
pub mod relay;
pub(crate) mod tar;
pub(crate) mod tar_process;
