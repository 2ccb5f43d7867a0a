//! End-to-end tests of the `fabric` stack on a real control plane: API validation, networks in several namespaces, input that is
//! refused before any write, and operations against a Fabric simulator.

mod apart;
pub mod brokers;
mod combinations;
mod consenters;
mod folders;
pub mod front;
mod listener;
mod live;
pub mod mounts;
mod namespaces;
mod parties;
mod raft_volumes;
mod refused;
mod renewed;
mod repaired;
mod rolled_back;
mod stopped;
mod two_companies;
mod upgraded;
mod watched;

use operator::Operator;

use crate::support::dashboard;
use crate::support::operator;
use crate::support::pages;
use crate::support::plane;
