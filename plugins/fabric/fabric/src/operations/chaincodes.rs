//! Operations that deploy and call chaincodes.

pub mod chaincode;
pub mod current_peers;
pub mod disable;
pub mod endorse;
pub mod invoke;
pub mod legacy;
pub mod new_servers;
pub mod old_servers;
pub mod steps;
pub mod transactions;
pub mod undefined;
