//! The stack `quorum` by the command, on real control planes: what the server takes, what an update leaves alone, and how
//! parties with clusters of their own become one chain.

mod addresses;
mod another_client;
mod besu;
mod bootnodes;
mod bundles;
mod combinations;
mod console;
mod convert;
mod enough;
mod forks;
mod lost_volume;
mod parties;
mod take_over;
mod transitions;
mod update;

use operator::Operator;

use crate::support::guests;
use crate::support::operator;
use crate::support::plane;
