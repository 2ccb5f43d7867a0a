//! The events that the engine and the commands report, and their data.

pub mod backup;
pub mod change;
pub mod commands;
pub mod operation;
pub mod plan;
pub mod status;
pub mod stored;
