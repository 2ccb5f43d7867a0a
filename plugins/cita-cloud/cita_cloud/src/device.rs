//! Generates or imports a node's Syncthing identity.

use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics, Subject, error};
use cita_cloud_formats::syncthing::device_id::DeviceId;
use cita_cloud_formats::syncthing::identity::Identity;
use cita_cloud_formats::syncthing::taken;
use serde::Deserialize;

/// Options of a node, under `nodes[].services.stack.options`.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// per node: the cert.pem of an existing Syncthing device; set it with `deviceKeyFile` in the node's `services.stack.options`
    /// (default: generated)
    #[schemars(extend("format" = "file"))]
    #[schemars(extend("x-chain-applies-to" = "new nodes"))]
    device_certificate: Option<String>,
    /// per node: the key.pem of the existing Syncthing device
    #[schemars(extend("x-chain-secret" = true))]
    device_key: Option<String>,
    /// per node: the expected Syncthing device ID, which must match the certificate
    #[schemars(extend("x-chain-applies-to" = "new nodes"))]
    device_id: Option<String>,
}

/// Returns the identity for a new node: the user's certificate and key if provided, or a generated pair.
pub fn identity(at: &CallContext<'_>, node: &Subject) -> Result<Identity, Diagnostics> {
    let options: Options = at.options()?;
    let refuse = |path: &str, message: String| vec![error("device", path, message)];
    let identity = match (&options.device_certificate, &options.device_key) {
        (None, None) => Identity::generate(node.born_ms, &mut |length| at.host.entropy(length))
            .map_err(|fault| vec![error("entropy", "", fault.to_string())])?,
        (Some(certificate), Some(key)) => taken::identity(certificate, key)
            .map_err(|fault| refuse("/deviceCertificate", format!("{}: {fault}", node.name)))?,
        (Some(_), None) => {
            let message = format!("{} has a Syncthing certificate but no key", node.name);
            return Err(refuse("/deviceKey", message));
        }
        (None, Some(_)) => {
            let message = format!("{} has a Syncthing key but no certificate", node.name);
            return Err(refuse("/deviceCertificate", message));
        }
    };
    if let Some(text) = &options.device_id {
        let path = "/deviceId";
        let expected: DeviceId = text
            .trim()
            .parse()
            .map_err(|fault| refuse(path, format!("{}: {fault}", node.name)))?;
        if expected != identity.device_id {
            let message = format!(
                "the Syncthing certificate of {} has the device ID {}, expected {expected}",
                node.name, identity.device_id
            );
            let hint = "use the certificate and key of that device, or omit `deviceId`";
            return Err(vec![error("device", path, message).hint(hint)]);
        }
    }
    Ok(identity)
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::{Value, json};

    use super::*;

    fn given(options: &Value) -> Result<String, (String, String)> {
        let node = TestHost::topology(&[("node", "node/node0")])
            .subjects
            .remove(0);
        let call = TestHost::call("node/node0", "stack", options, &[]);
        let identity = identity(&TestHost::new().at(&call), &node);
        let told = identity.map(|device| device.device_id.as_str().to_owned());
        told.map_err(|mut faults| {
            let fault = faults.remove(0);
            (fault.path, fault.message)
        })
    }

    #[test]
    fn a_certificate_of_ones_own_fits_its_key_and_its_id() {
        let own = Identity::generate(0, &mut |n| vec![9; n as usize]).unwrap();
        let id = own.device_id.as_str();
        let options = |id: &str| json!({"deviceCertificate": own.certificate_pem, "deviceKey": own.key_pem.as_str(), "deviceId": id});
        assert_eq!(given(&options(id)).unwrap(), id);
        let other = given(&json!({})).unwrap();
        let (path, said) = given(&options(&other)).unwrap_err();
        assert_eq!(path, "/deviceId");
        assert!(said.contains(id) && said.contains(&other), "{said}");
        assert_eq!(given(&options("ABC")).unwrap_err().0, "/deviceId");
        let alone = json!({"deviceCertificate": own.certificate_pem});
        assert_eq!(given(&alone).unwrap_err().0, "/deviceKey");
    }
}
