//! End-to-end tests of the `quorum` stack on real control planes: API validation, what an update leaves unchanged, and how parties in
//! separate clusters form one chain.

mod addresses;
mod another_client;
mod besu;
mod block_period;
mod bootnodes;
mod bundles;
mod combinations;
mod console;
mod convert;
mod enough;
mod forks;
mod large_genesis;
mod lost_volume;
mod parties;
mod take_over;
mod transitions;
mod update;

use operator::Operator;

use crate::support::guests;
use crate::support::operator;
use crate::support::plane;
