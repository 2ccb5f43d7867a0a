//! The certificate with which a daemon and its peers authenticate each other.
//!
//! Each daemon has its own CA, because the organization's TLS CA also certifies users. That CA signs one certificate, and its key is
//! then discarded. The daemon and its peers share the certificate, because every client can read the daemon's files anyway.

use chain_plugin_sdk::{CallContext, Diagnostics, Item};
use fabric_identity::issue::{CaProfile, Issuer, TlsProfile, authority, draw_serial};
use fabric_identity::key::PrivateKey;
use fabric_identity::validity::Validity;
use fabric_service::descriptor::text_item;
use fabric_service::facts::DOCKER_TLS;
use fabric_service::fault::{at as fault_at, refuse};

/// Generates the items of [`DOCKER_TLS`] for a daemon that peers reach at `host`.
pub fn generate(at: &CallContext<'_>, host: String) -> Result<Vec<Item>, Diagnostics> {
    let key = || {
        PrivateKey::generate(&mut |length| at.host.entropy(length)).map_err(fault_at("entropy", ""))
    };
    let serial =
        || draw_serial(&mut |length| at.host.entropy(length)).map_err(fault_at("entropy", ""));
    let now = i64::try_from(at.call.now_ms / 1000).ok();
    let validity = now
        .and_then(Validity::cryptogen)
        .ok_or_else(|| refuse("validity", "", "the clock is out of range"))?;
    let (ca_key, own_key) = (key()?, key()?);
    let ca = CaProfile {
        organization: "docker".to_owned(),
        common_name: "docker-ca".to_owned(),
        ..CaProfile::default()
    };
    let ca = authority(&ca, &ca_key, validity, &serial()?).map_err(fault_at("ca", ""))?;
    let profile = TlsProfile {
        common_name: "docker".to_owned(),
        alternative_names: vec![host, "127.0.0.1".to_owned()],
        ..TlsProfile::default()
    };
    let issuer = Issuer::new(&ca, &ca_key).map_err(fault_at("ca", ""))?;
    let own = issuer
        .tls(&profile, own_key.public(), validity, &serial()?)
        .map_err(fault_at("certificate", ""))?;
    let [ca_name, certificate_name, key_name] = DOCKER_TLS;
    Ok(vec![
        text_item(ca_name, &ca.to_pem(), false),
        text_item(certificate_name, &own.to_pem(), false),
        text_item(key_name, &own_key.to_pem(), true),
    ])
}
