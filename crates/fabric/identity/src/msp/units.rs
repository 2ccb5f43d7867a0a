//! Generates an MSP's `config.yaml`, which maps organizational units (OUs) to roles.

use core::fmt::Write as _;

use crate::check::Role;

/// The `NodeOUs` setting, which lets the OU in a certificate determine its role.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeOus {
    /// Disabled. The MSP has no `config.yaml`, and lists its administrators in `admincerts`.
    Off,
    /// `NodeOUs` is enabled. Any of the MSP's CAs may issue certificates with role OUs.
    AnyAuthority,
    /// `NodeOUs` is enabled. Only the first root CA may issue certificates with role OUs. `cryptogen` writes this form.
    FirstRoot,
}

/// Returns a `config.yaml` that enables all four node OUs.
///
/// `certificate` is the path of a CA certificate, relative to the MSP directory. Only that CA may issue identities with these OUs. The
/// path is not escaped. `None` allows any CA.
pub fn config_yaml(certificate: Option<&str>) -> String {
    let mut out = "NodeOUs:\n  Enable: true\n".to_owned();
    for (role, key) in Role::ALL.into_iter().zip([
        "ClientOUIdentifier",
        "PeerOUIdentifier",
        "AdminOUIdentifier",
        "OrdererOUIdentifier",
    ]) {
        // Writing to a `String` cannot fail.
        let _ = writeln!(out, "  {key}:");
        if let Some(path) = certificate {
            let _ = writeln!(out, "    Certificate: {path}");
        }
        let _ = writeln!(out, "    OrganizationalUnitIdentifier: {role}");
    }
    out
}
