//! Tests of the Fabric plugins on a simulated network. The ignored tests use real Fabric programs.
#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    missing_docs
)]

mod boot;
mod changes;
mod consenters;
mod endorsement_faults;
mod endorsements;
mod homes;
mod ledger;
mod legacy;
mod operations;
mod parties;
mod real;
mod register;
mod register_real;
mod restarts;
mod stage;
mod steps;
