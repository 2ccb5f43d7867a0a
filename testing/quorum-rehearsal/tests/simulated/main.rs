//! Tests of the GoQuorum and Besu plugins on a simulated network.
#![allow(
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    missing_docs
)]

mod contracts;
mod looking;
mod membership;
mod parties;
mod transactions;
mod votes;
