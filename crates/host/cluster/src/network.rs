//! Reads how a chain is reached: addresses, node ports, routes and network policies.

pub mod addresses;
pub mod assigned_ports;
pub mod network_policy;
pub mod routes;
