//! The commands that build on the engine. Each module is one command, and the engine cannot call any of them.

pub mod backup;
pub mod connect;
pub mod delete;
pub mod doctor;
pub mod images;
pub mod local;
pub mod network_graph;
pub mod node_arguments;
pub mod rebalance;
pub mod repair;
pub mod reset;
pub mod restore;
pub mod rotate;
pub mod schedule;
pub mod stop;
pub mod take_over;
pub mod target;
