//! The stack `fabric` by the command, on a real control plane: what the server takes, a network in several namespaces,
//! what is refused before anything is written; and operations, with a model of Fabric behind the pods.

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
