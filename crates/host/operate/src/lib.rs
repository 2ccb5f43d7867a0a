//! Runs plugin operations. Repeatedly asks the plugin for its next steps, checks that each step is allowed, and passes the step to a
//! [`StepExecutor`](operate::StepExecutor). This crate needs no cluster, so rendering and the simulators use it too.

pub mod chain_hook;
pub mod inheritance;
pub mod metrics;
pub mod observe;
pub mod operate;
pub mod refusing;
pub mod restore_state;
pub mod run_state;
pub mod secrets;
pub mod service;
pub mod subject_changes;
pub mod view;
