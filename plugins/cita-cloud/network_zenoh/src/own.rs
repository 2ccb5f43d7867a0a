//! Imports existing certificates: the chain's CA (`ca_cert/` in `cloud-config`), and a node's certificate, either from separate files
//! or from the node's `config.toml`.

use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics, error};
use fabric_identity::{Certificate, PrivateKey};
use serde::Deserialize;
use toml::de::DeTable;

/// Sections that `cloud-config` 6.7 writes.
const SECTIONS: [&str; 8] = [
    "network_zenoh",
    "consensus_overlord",
    "consensus_raft",
    "executor_evm",
    "storage_opendal",
    "genesis_block",
    "system_config",
    "controller",
];

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
pub struct Options {
    /// an existing CA certificate, such as ca_cert/cert.pem from cloud-config (default: generated)
    #[schemars(extend("format" = "file", "x-chain-fixed" = true))]
    authority_certificate: Option<String>,
    /// private key of the CA, used to issue certificates for new nodes
    #[schemars(extend("x-chain-secret" = true))]
    authority_key: Option<String>,
    /// per node: a TLS certificate issued by the CA for the hostname that peers connect to (default: generated)
    #[schemars(extend("format" = "file"))]
    #[schemars(extend("x-chain-applies-to" = "new nodes"))]
    certificate: Option<String>,
    /// per node: private key of the TLS certificate
    #[schemars(extend("x-chain-secret" = true))]
    certificate_key: Option<String>,
    /// per node: the config.toml from cloud-config, as an alternative to the certificate and its key
    #[schemars(extend("x-chain-secret" = true))]
    config: Option<String>,
}

fn refuse(path: &str, why: impl std::fmt::Display) -> Diagnostics {
    vec![error("certificate", path, why.to_string())]
}

/// Returns the CA that the user provided, if any. Without the CA's key, the plugin cannot issue certificates.
pub fn authority(
    at: &CallContext<'_>,
) -> Result<Option<(Certificate, Option<PrivateKey>)>, Diagnostics> {
    let options: Options = at.options()?;
    let path = "/authorityCertificate";
    let Some(text) = options.authority_certificate else {
        return match options.authority_key {
            Some(_) => Err(refuse(
                path,
                "the CA key is set, but the CA certificate is missing",
            )),
            None => Ok(None),
        };
    };
    let certificate = Certificate::parse_pem(&text).map_err(|fault| refuse(path, fault))?;
    let key = options.authority_key.as_deref();
    let key = key
        .map(PrivateKey::parse_pem)
        .transpose()
        .map_err(|fault| refuse("/authorityKey", fault))?;
    if key
        .as_ref()
        .is_some_and(|key| !certificate.is_of(key.public()))
    {
        return Err(refuse(
            "/authorityKey",
            "the key does not match the certificate",
        ));
    }
    Ok(Some((certificate, key)))
}

/// Returns the certificate and key that the user provided for the current node, if any.
/// The certificate must be issued by `authority` and contain at least one of `names`.
pub fn certificate(
    at: &CallContext<'_>,
    authority: &Certificate,
    names: &[String],
) -> Result<Option<(Certificate, PrivateKey)>, Diagnostics> {
    let options: Options = at.options()?;
    let (certificate, key, path) = match (options.config, options.certificate) {
        (Some(config), None) => {
            let (certificate, key) = from_config(&config)?;
            (certificate, Some(key), "/config")
        }
        (None, Some(certificate)) => (certificate, options.certificate_key, "/certificate"),
        (None, None) => return Ok(None),
        (Some(_), Some(_)) => {
            return Err(refuse(
                "/config",
                "`config` and `certificate` cannot both be set",
            ));
        }
    };
    let certificate = Certificate::parse_pem(&certificate).map_err(|fault| refuse(path, fault))?;
    let key = key.ok_or_else(|| {
        refuse(
            "/certificateKey",
            "the certificate's private key is missing",
        )
    })?;
    let key = PrivateKey::parse_pem(&key).map_err(|fault| refuse("/certificateKey", fault))?;
    if !certificate.is_of(key.public()) {
        return Err(refuse(path, "the key does not match the certificate"));
    }
    certificate.verify_issued_by(authority).map_err(|fault| {
        refuse(
            path,
            format!("the certificate was not issued by the chain's CA: {fault}"),
        )
    })?;
    if !names.iter().any(|name| certificate.covers(name)) {
        let why = format!(
            "peers connect to this node as {}, but the certificate is for {}",
            names.join(" or "),
            certificate.dns_names().join(", ")
        );
        return Err(refuse(path, why));
    }
    Ok(Some((certificate, key)))
}

/// Extracts the certificate and key from the `network_zenoh` section of a `config.toml`.
fn from_config(text: &str) -> Result<(String, String), Diagnostics> {
    let path = "/config";
    let config = DeTable::parse(text)
        .map_err(|fault| refuse(path, format!("invalid TOML: {}", fault.message())))?;
    let config = config.get_ref();
    let mut names = config.keys().map(|name| &**name.get_ref());
    if let Some(other) = names.find(|name| !SECTIONS.contains(name)) {
        let why =
            format!("[{other}]: release 6.7 has no such section; the file is from another release");
        return Err(refuse(path, why));
    }
    let section = config.get("network_zenoh");
    let section = section.and_then(|section| section.get_ref().as_table());
    let text = |key: &str| {
        let value = section.and_then(|section| section.get(key)?.get_ref().as_str());
        value
            .map(str::to_owned)
            .ok_or_else(|| refuse(path, format!("[network_zenoh] has no `{key}`")))
    };
    Ok((text("cert")?, text("priv_key")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_of_another_release_is_refused_by_its_section() {
        let config = |name: &str| format!("[{name}]\ncert = \"c\"\npriv_key = \"k\"\n");
        let read = from_config(&config("network_zenoh")).unwrap();
        assert_eq!(read, ("c".to_owned(), "k".to_owned()));
        let said = |text: &str| from_config(text).unwrap_err().remove(0).message;
        assert!(said(&config("network_tls")).contains("[network_tls]"));
        assert!(said("[controller]").contains("no `cert`"));
        assert!(said("[").contains("invalid TOML"));
    }
}
