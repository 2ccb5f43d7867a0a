//! The keys of chain.yaml that every stack has, as a JSON schema: type, default, an example, and what each key changes.
//!
//! It is written by hand, since what a key changes stands in no type; a test holds it against the types. It describes what
//! a person would write, and not each spelling that is understood.

use serde_json::{Value, json};

use super::chain_spec::{API_VERSION, MAX_NODES};
use crate::object::set;

/// A schema with what the key changes, and an example of its value.
fn key(changes: &str, example: Value, mut schema: Value) -> Value {
    if let Value::Object(map) = &mut schema {
        map.insert("description".to_owned(), changes.into());
        map.insert("examples".to_owned(), json!([example]));
    }
    schema
}

/// A map with these keys and no others.
fn map(keys: Value) -> Value {
    json!({"type": "object", "additionalProperties": false, "properties": keys})
}

fn text() -> Value {
    json!({"type": "string"})
}

/// Any names, each with a text.
fn texts() -> Value {
    json!({"type": "object", "additionalProperties": {"type": "string"}})
}

fn list(of: Value) -> Value {
    json!({"type": "array", "items": of})
}

/// The schema of the file, without plugins: `options` and `services` take anything, and keys of stacks are unknown.
pub fn host_schema() -> Value {
    map(json!({
        "apiVersion": key("version of the file format", json!(API_VERSION),
            json!({"const": API_VERSION, "default": API_VERSION})),
        "kind": key("type of object that the file describes", json!("Chain"),
            json!({"const": "Chain", "default": "Chain"})),
        "metadata": key("name, namespace, labels and annotations of the chain", json!({"name": "demo"}), map(json!({
            "name": key("name of the chain, used as the prefix of its object names", json!("demo"),
                json!({"type": "string", "default": "test-chain"})),
            "namespace": key("namespace of the chain; defaults to the namespace from `-n` or the kubeconfig context", json!("team"), text()),
            "labels": key("labels to add to every object", json!({"team": "blue"}), texts()),
            "annotations": key("annotations to add to every object", json!({"example.com/owner": "ann"}), texts()),
        }))),
        "spec": key("desired configuration of the chain", json!({"nodes": 4}), map(spec())),
    }))
}

fn spec() -> Value {
    json!({
        "stack": key("type of blockchain network; cannot be changed after the chain is created", json!("NAME"), text()),
        "release": key("release of the stack's software; defaults to the stack's default release", json!("2.5"),
            json!({"type": ["string", "number"]})),
        "nodes": key("number of nodes, or a list of nodes", json!([{"name": "east"}, {"name": "west"}]), json!({
            "default": 3,
            "anyOf": [
                {"type": "integer", "minimum": 1, "maximum": MAX_NODES},
                list(json!({"anyOf": [text(), node()]})),
            ],
        })),
        "options": key("options of the stack", json!({"NAME": "value"}), json!({"type": "object"})),
        "services": key("plugin and settings for each role", json!({"ROLE": {"plugin": "NAME"}}),
            json!({"type": "object", "additionalProperties": services(&service(&json!({"type": "object"})))})),
        "addons": key("plugins that run beside the nodes, such as a gateway or an explorer; each entry is a plugin name or a map", json!(["gateway"]),
            list(json!({"anyOf": [text(), addon()]}))),
        "plugins": key("pinned builds of the plugins that are not built in", json!([{"name": "mine", "version": "0.1.0"}]),
            list(plugin())),
        "storage": key("storage settings for all nodes", json!({"class": "fast", "size": "20Gi"}), by_kind(json!({"node": {"class": "fast"}}), storage())),
        "expose": key("access to the chain from outside the cluster", json!({"type": "NodePort", "port": 30004}),
            map(expose())),
        "routes": key("objects that replace the Ingresses of the chain", json!({"gateway": "infra/public"}), map(routes())),
        "platform": platform("primary cluster"),
        "images": key("image registry and pull settings", json!({"prefix": "mirror.example/", "pullSecrets": ["regcred"]}), map(images())),
        "placement": key("scheduling constraints for all pods", json!({"nodeSelector": {"disk": "fast"}}),
            by_kind(json!({"node": {"nodeSelector": {"disk": "fast"}}}), placement())),
        "clusters": key("additional clusters that run nodes, keyed by a name that you choose", json!({"west": {"context": "west"}}),
            json!({"type": "object", "additionalProperties": cluster()})),
        "stopped": key("nodes to stop: a list of names, `true` for all or `false` for none; if omitted, nodes keep their current state", json!(["node0"]),
            json!({"anyOf": [{"type": "boolean"}, list(text())]})),
        "connectSecrets": key("Secrets with connection settings for pods, each named CHAIN-KEY; if omitted, existing Secrets are kept; `{}` deletes them",
            json!({"app": {}}), json!({"type": "object", "additionalProperties": map(json!({
                "user": key("identity whose credentials the Secret holds; defaults to an ordinary user or account", json!("NAME"), text()),
            }))})),
        "schedules": key("backups and certificate renewals that run in the cluster, each as a CronJob named CHAIN-KEY",
            json!({"nightly": {"cron": "0 2 * * *", "backup": backup_example()}}), json!({"type": "object", "additionalProperties": schedule()})),
        "patches": key("patches for object fields that have no chain.yaml key; patches are applied last, and `null` deletes a field",
            json!([{"target": {"kind": "StatefulSet"}, "patch": {"metadata": {"annotations": {"example.com/tier": "gold"}}}}]),
            list(patch())),
    })
}

/// One plugin for a role by its name, one with settings, or several.
pub fn services(service: &Value) -> Value {
    json!({"anyOf": [text(), service, list(service.clone())]})
}

/// A service whose options have this schema.
pub fn service(options: &Value) -> Value {
    let mut options = options.clone();
    if let Value::Object(map) = &mut options {
        map.insert("description".to_owned(), "options of the plugin".into());
        map.insert("examples".to_owned(), json!([{"NAME": "value"}]));
    }
    map(json!({
        "name": key("instance name, for a role with several services; defaults to the role name", json!("second"), text()),
        "plugin": key("plugin for the role: a name or the path of a .wasm file; defaults to the stack's plugin for the role",
            json!("./mine.wasm"), text()),
        "options": options,
        "image": key("image of the main container; `images.prefix` does not apply to it", json!("mirror.example/node:v1"), text()),
        "images": key("additional images, keyed by the names that `plugin info` shows", json!({"NAME": "mirror.example/tool:v1"}), texts()),
        "resources": key("resource requests and limits of the main container; defaults to the plugin's values",
            json!({"requests": {"cpu": "500m", "memory": "1Gi"}, "limits": {"memory": "2Gi"}}),
            map(json!({"requests": amounts(), "limits": amounts(), "claims": list(json!({"type": "object"}))}))),
    }))
}

fn amounts() -> Value {
    json!({"type": "object", "additionalProperties": {"type": ["string", "number"]}})
}

/// One of the entries of `nodes`.
fn node() -> Value {
    let service = service(&json!({"type": "object"}));
    map(json!({
        "name": key("name of the node; defaults to the stack's naming pattern", json!("east"), text()),
        "org": key("organization that the node belongs to", json!("org1"), text()),
        "cluster": key("cluster that runs the node, as named under `clusters`; defaults to the chain's primary cluster", json!("west"), text()),
        "host": key("external hostname or IP address of the node", json!("east.example.com"), text()),
        "options": key("stack options for this node", json!({"NAME": "value"}), json!({"type": "object"})),
        "services": key("service overrides for this node, keyed by role", json!({"ROLE": {"resources": {"requests": {"cpu": "1"}}}}),
            json!({"type": "object", "additionalProperties": {"anyOf": [text(), service]}})),
        "placement": key("scheduling constraints for this node's pod", json!({"nodeSelector": {"zone": "a"}}), map(placement())),
        "storage": key("storage settings for this node", json!({"size": "100Gi"}), map(storage())),
    }))
}

/// One of the entries of `addons`.
fn addon() -> Value {
    let mut schema = service(&json!({"type": "object"}));
    let mut expose = expose();
    let mut replace = |name: &str, changes: &str| {
        set(&mut expose, &[name], "description", json!(changes));
    };
    replace(
        "type",
        "type of a second Service with the add-on's client ports; by default, the add-on is not exposed",
    );
    replace(
        "port",
        "first NodePort of the add-on; by default, Kubernetes assigns the ports",
    );
    let keys = json!({
        "name": key("name of the add-on in this chain; defaults to the plugin's name", json!("explorer"), text()),
        "plugin": key("plugin of the add-on: a name or a path; defaults to `name`", json!("blockscout"), text()),
        "user": key("identity whose connection settings the add-on receives; defaults to an ordinary user or account", json!("NAME"), text()),
        "storage": key("storage settings for the add-on's pods; `spec.storage.size` does not apply to them", json!({"size": "50Gi"}), map(storage())),
        "placement": key("scheduling constraints for the add-on's pods", json!({"nodeSelector": {"zone": "a"}}), map(placement())),
        "expose": key("access to the add-on from outside the cluster", json!({"type": "LoadBalancer"}), map(expose)),
    });
    for (name, value) in keys.as_object().into_iter().flatten() {
        set(&mut schema, &["properties"], name, value.clone());
    }
    schema
}

fn backup_example() -> Value {
    json!({"claim": "backups", "recipients": ["age1…"]})
}

/// One of the entries of `schedules`.
fn schedule() -> Value {
    let count = |default: u32| json!({"type": "integer", "minimum": 1, "default": default});
    let flag = |default: bool| json!({"type": "boolean", "default": default});
    let backup = map(json!({
        "url": key("S3 bucket and folder that store the backups", json!("s3://backups/demo"), text()),
        "secret": key("existing Secret with the `AWS_*` variables for `url`", json!("s3-credentials"), text()),
        "claim": key("existing PVC that stores the backups, instead of `url`", json!("backups"), text()),
        "recipients": key("age or SSH public keys for which the backups are encrypted", json!(["age1…"]), list(text())),
        "keep": key("number of backups to keep", json!(30), count(7)),
        "volumes": key("include volume data; `false` saves only the state and keys", json!(false), flag(true)),
        "snapshotClass": key("VolumeSnapshotClass for copying volumes; by default, nodes are stopped in turn", json!("csi-snapshots"), text()),
        "consistent": key("stop all nodes until all volumes are copied", json!(true), flag(false)),
        "copyImage": key("image with `sh` and `tar` for copying volumes; defaults to each node's image", json!("debian:13"), text()),
        "allowQuorumLoss": key("stop nodes even if the chain loses quorum", json!(true), flag(false)),
    }));
    let renew = map(json!({
        "daysBefore": key("renew the certificates that expire within this number of days", json!(45), json!({"type": "integer", "minimum": 1})),
    }));
    let keys = json!({
        "cron": key("cron expression, in UTC", json!("0 2 * * *"), text()),
        "suspend": key("start no new runs", json!(true), flag(false)),
        "deadlineMinutes": key("minutes after which Kubernetes ends a run", json!(60), count(360)),
        "image": key("image of this program; defaults to the image of its release", json!("mirror.example/kubectl-chain:v0.1.0"), text()),
        "resources": key("resource requests and limits of the container", json!({"limits": {"memory": "1Gi"}}),
            map(json!({"requests": amounts(), "limits": amounts(), "claims": list(json!({"type": "object"}))}))),
        "backup": key("back up the chain", backup_example(), needs(&["recipients"], backup)),
        "renew": key("renew certificates, instead of `backup`", json!({"daysBefore": 45}), needs(&["daysBefore"], renew)),
    });
    needs(&["cron"], map(keys))
}

fn plugin() -> Value {
    map(json!({
        "name": key("name of the plugin", json!("mine"), text()),
        "version": key("version of the plugin; informational only", json!("0.1.0"), text()),
        "digest": key("digest of the required build; if omitted, any build is accepted", json!("sha256:…"), text()),
        "source": key("location from which `plugin install` can get this build; informational only", json!("oci://registry.example/mine:0.1.0"), text()),
        "signedBy": key("public key or certificate identity that signed this build", json!("ann@acme.example (https://accounts.example)"), text()),
    }))
}

/// Settings that may differ for kinds of subjects.
fn by_kind(example: Value, mut keys: Value) -> Value {
    let changes = "overrides for one kind of component, such as `node`; these take precedence over the general settings";
    let schema = json!({"type": "object", "additionalProperties": map(keys.clone())});
    if let Value::Object(all) = &mut keys {
        all.insert("byKind".to_owned(), key(changes, example, schema));
    }
    map(keys)
}

/// The same map, in which these keys are needed.
fn needs(keys: &[&str], mut schema: Value) -> Value {
    if let Value::Object(map) = &mut schema {
        map.insert("required".to_owned(), json!(keys));
    }
    schema
}

fn storage() -> Value {
    json!({
        "class": key("StorageClass of the volumes; defaults to the cluster's default StorageClass", json!("fast"), text()),
        "size": key("size of each volume; defaults to the plugin's value", json!("20Gi"), json!({"type": ["string", "number"]})),
        "claim": key("existing PVC that all nodes share, each in a separate directory; no other PVC is created",
            json!("local-pvc"), text()),
        "accessModes": key("access modes of the PVCs", json!(["ReadWriteOnce"]), json!({
            "default": ["ReadWriteOnce"], "type": "array",
            "items": {"enum": ["ReadWriteOnce", "ReadWriteOncePod", "ReadWriteMany", "ReadOnlyMany"]},
        })),
        "annotations": key("annotations to add to the PVCs", json!({"example.com/backup": "daily"}), texts()),
    })
}

fn expose() -> Value {
    json!({
        "type": key("type of the external Services; defaults to the stack's value", json!("LoadBalancer"),
            json!({"enum": ["ClusterIP", "NodePort", "LoadBalancer"]})),
        "port": key("first port of the chain's port range; defaults to the stack's standard port, or to a free port", json!(30004),
            json!({"type": "integer", "minimum": 1, "maximum": 65535})),
        "annotations": key("annotations to add to the external Services", json!({"example.com/internal": "true"}), texts()),
    })
}

fn routes() -> Value {
    json!({
        "type": key("`Gateway` creates HTTPRoutes and TLSRoutes, and `Route` creates OpenShift Routes; defaults to `Gateway` if `gateway` is set, otherwise to `Ingress`",
            json!("Route"), json!({"enum": ["Ingress", "Gateway", "Route"]})),
        "gateway": key("existing Gateway that the routes attach to, as NAME or NAMESPACE/NAME", json!("infra/public"), text()),
        "listener": key("listener of the Gateway; defaults to all matching listeners", json!("https"), text()),
    })
}

fn platform(cluster: &str) -> Value {
    let changes = format!(
        "type of the {cluster}; with `openshift`, pods set no user or group ID; if omitted, it is detected once and then kept"
    );
    let schema = json!({"enum": ["kubernetes", "openshift"]});
    key(&changes, json!("openshift"), schema)
}

fn images() -> Value {
    json!({
        "prefix": key("prefix for every image that is not set explicitly, such as a registry mirror", json!("mirror.example/"), text()),
        "pullSecrets": key("image pull Secrets in the namespace", json!(["regcred"]), list(text())),
        "pullPolicy": key("image pull policy", json!("Always"),
            json!({"enum": ["Always", "IfNotPresent", "Never"], "default": "IfNotPresent"})),
        "seed": key("image of the init container that populates volumes before a node starts; defaults to the node's image",
            json!("mirror.example/busybox:1.37"), text()),
    })
}

fn placement() -> Value {
    let objects = || list(json!({"type": "object"}));
    json!({
        "nodeSelector": key("labels that a Kubernetes node must have to run the pod", json!({"disk": "fast"}), texts()),
        "affinity": key("node and pod affinity rules, as in a pod spec",
            json!({"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [
                {"labelSelector": {"matchLabels": {"app": "database"}}, "topologyKey": "kubernetes.io/hostname"}]}}),
            json!({"type": "object"})),
        "tolerations": key("tolerations for taints, as in a pod spec",
            json!([{"key": "dedicated", "operator": "Equal", "value": "chain", "effect": "NoSchedule"}]), objects()),
        "spread": key("how to spread each group of pods, such as the validators; `strict` requires different zones, and `strict-nodes` requires different Kubernetes nodes",
            json!("strict"), json!({"enum": ["preferred", "strict", "strict-nodes"], "default": "preferred"})),
        "topologySpreadConstraints": key("topology spread constraints, as in a pod spec; they replace `spread`",
            json!([{"labelSelector": {"matchLabels": {"chain.dev/kind": "node"}}, "maxSkew": 1, "topologyKey": "example.com/rack", "whenUnsatisfiable": "DoNotSchedule"}]), objects()),
        "priorityClassName": key("PriorityClass of the pods", json!("high"), text()),
    })
}

fn cluster() -> Value {
    needs(
        &["context"],
        map(json!({
            "context": key("kubeconfig context of the cluster", json!("west"), text()),
            "namespace": key("namespace in this cluster; defaults to the chain's namespace", json!("team"), text()),
            "host": key("external address of the nodes in this cluster that do not set their own `host`", json!("west.example.com"), text()),
            "platform": platform("cluster"),
            "options": key("stack options for this cluster", json!({"NAME": "value"}), json!({"type": "object"})),
        })),
    )
}

fn patch() -> Value {
    let target = needs(
        &["kind"],
        map(json!({
            "kind": key("kind of the objects to patch", json!("StatefulSet"), text()),
            "name": key("name of the object to patch, where `{chain}` expands to the chain name and a final `*` matches any suffix; if omitted, all objects of the kind are patched", json!("demo-0"), text()),
        })),
    );
    needs(
        &["target", "patch"],
        map(json!({
            "target": key("objects to patch", json!({"kind": "Service", "name": "demo-0"}), target),
            "patch": key("fields to merge into the objects; lists are merged by their Kubernetes merge keys", json!({"spec": {"minReadySeconds": 10}}),
                json!({"type": "object"})),
        })),
    )
}

#[cfg(test)]
mod tests;
