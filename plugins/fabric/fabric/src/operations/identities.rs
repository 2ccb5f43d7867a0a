//! Operations that issue, renew, rotate and revoke certificates.

pub mod expired_ca;
pub mod profile;
pub mod register;
pub mod renew;
pub mod revoke;
pub mod rotate;
