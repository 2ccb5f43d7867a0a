//! The `endpoints` operation, which lists each node's addresses inside and outside the cluster.

use chain_plugin_sdk::{Report, Topology};
use quorum_service::Nodes;
use quorum_service::operation::report;
use serde_json::{Map, Value, json};

use crate::expand::AUXILIARY_KINDS;

/// Lists the addresses of the nodes and of the auxiliary pods.
pub fn list(topology: Topology) -> Report {
    let nodes = Nodes::new(topology);
    let mut lines = Vec::new();
    let mut table = Map::new();
    let auxiliary = nodes
        .topology
        .subjects
        .iter()
        .filter(|subject| AUXILIARY_KINDS.contains(&subject.kind.as_str()));
    for subject in nodes.all().chain(auxiliary) {
        let mut ports = Map::new();
        for endpoint in &subject.endpoints {
            // Another party's node has no Service in this cluster.
            let inside = (!subject.foreign).then(|| {
                format!(
                    "{}.{}.svc:{}",
                    endpoint.service, subject.namespace, endpoint.number
                )
            });
            let outside = endpoint.outside.clone();
            let shown = |address: &Option<String>| address.clone().unwrap_or("-".to_owned());
            lines.push(format!(
                "{}\t{}\t{}\t{}",
                subject.name,
                endpoint.port,
                shown(&inside),
                shown(&outside)
            ));
            ports.insert(
                endpoint.port.clone(),
                json!({"inside": inside, "outside": outside}),
            );
        }
        table.insert(subject.name.clone(), Value::Object(ports));
    }
    report(lines.join("\n"), &Value::Object(table), Vec::new())
}
