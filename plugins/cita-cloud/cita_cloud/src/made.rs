//! Offline operations that generate a Syncthing identity or manifests for statically provisioned volumes.
//! They replace `create_syncthing_config.py` and `create_pvc.py` from `runner_k8s`.

use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::serde_json::{self, Value, json};
use chain_plugin_sdk::{Blob, Diagnostics, Report, Request, error, schema};
use cita_cloud_formats::seeded;
use cita_cloud_formats::syncthing::identity::Identity;

use crate::volumes::{self, Local, Nfs};

/// The operation that generates a Syncthing identity.
const DEVICE: &str = "device-create";
/// The operation that prints the manifests for a local volume.
const LOCAL: &str = "storage-local";
/// The operation that prints the manifests for an NFS volume.
const NFS: &str = "storage-nfs";

/// Returns the entries for the plugin descriptor.
pub fn operations() -> Vec<Operation> {
    let operation = |name: &str, summary: &str, args: Value| Operation {
        name: name.to_owned(),
        summary: summary.to_owned(),
        args,
        offline: true,
        ..Operation::default()
    };
    vec![
        operation(
            DEVICE,
            "generate a Syncthing identity in a directory named after its device ID",
            json!({"type": "object", "additionalProperties": false, "required": [], "properties": {}}),
        ),
        operation(
            LOCAL,
            "print manifests for a StorageClass, a local PersistentVolume and a PVC to use with --storage-claim",
            schema::of::<Local>(),
        ),
        operation(
            NFS,
            "print manifests for an NFS PersistentVolume and a PVC to use with --storage-claim",
            schema::of::<Nfs>(),
        ),
    ]
}

/// Runs an offline operation. Returns `None` if the request is for any other operation.
pub fn report(what: &Request) -> Result<Option<Report>, Diagnostics> {
    let manifests = |text: String| Report {
        text,
        table: String::new(),
        files: Vec::new(),
        notes: Vec::new(),
    };
    match what.operation.as_str() {
        DEVICE => device(what).map(Some),
        LOCAL => Ok(Some(manifests(volumes::local(&arguments::<Local>(what)?)?))),
        NFS => Ok(Some(manifests(volumes::nfs(&arguments::<Nfs>(what)?)?))),
        _ => Ok(None),
    }
}

fn arguments<T: serde::de::DeserializeOwned>(what: &Request) -> Result<T, Diagnostics> {
    serde_json::from_str(&what.args).map_err(|fault| vec![error("args", "", fault.to_string())])
}

/// Generates a certificate and key, with the file names that Syncthing uses.
fn device(what: &Request) -> Result<Report, Diagnostics> {
    let identity = Identity::generate(what.now_ms, &mut seeded::source(&what.seed))
        .map_err(|fault| vec![error("entropy", "", fault.to_string())])?;
    let id = identity.device_id.as_str();
    let file = |name: &str, text: &str| Blob {
        name: format!("{id}/{name}"),
        bytes: text.as_bytes().to_vec(),
    };
    Ok(Report {
        text: format!("Device ID: {id}"),
        table: String::new(),
        files: vec![
            file("cert.pem", &identity.certificate_pem),
            file("key.pem", &identity.key_pem),
        ],
        notes: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use cita_cloud_formats::syncthing::taken;
    use cita_cloud_service::fixture;

    fn asked(operation: &str, args: &Value) -> Result<Option<Report>, Diagnostics> {
        report(&Request {
            now_ms: 1_767_272_400_000,
            seed: vec![7; 32],
            ..fixture::request(operation, "chain", "stack", args)
        })
    }

    #[test]
    fn a_device_is_taken_by_the_options_of_a_node() {
        let made = asked(DEVICE, &json!({})).unwrap().unwrap();
        let text = |index: usize| std::str::from_utf8(&made.files[index].bytes).unwrap();
        let identity = taken::identity(text(0), text(1)).unwrap();
        let id = identity.device_id.as_str();
        assert_eq!(made.text, format!("Device ID: {id}"));
        assert_eq!(made.files[0].name, format!("{id}/cert.pem"));
    }

    #[test]
    fn every_operation_of_the_list_answers_and_others_do_not() {
        let args = json!({"nodes": "a", "server": "nfs.example", "path": "/srv"});
        for operation in operations() {
            assert!(operation.offline, "{}", operation.name);
            assert!(asked(&operation.name, &args).unwrap().is_some());
        }
        assert!(asked("status", &json!({})).unwrap().is_none());
    }
}
