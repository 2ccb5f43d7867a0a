//! The keys of chain.yaml that every stack has, as a JSON schema: type, default, an example, and what each key changes.
//!
//! It is written by hand, since what a key changes stands in no type; a test holds it against the types. It describes what
//! a person would write, and not each spelling that is understood.

use serde_json::{Value, json};

use super::chain_spec::{API_VERSION, MAX_NODES};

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
        "apiVersion": key("which format the file has", json!(API_VERSION),
            json!({"const": API_VERSION, "default": API_VERSION})),
        "kind": key("what the file describes", json!("Chain"),
            json!({"const": "Chain", "default": "Chain"})),
        "metadata": key("name and place of the chain", json!({"name": "demo"}), map(json!({
            "name": key("the name of the chain, with which those of its objects begin", json!("demo"),
                json!({"type": "string", "default": "test-chain"})),
            "namespace": key("the namespace of the chain; that of the command line when absent", json!("team"), text()),
            "labels": key("labels that every object gets", json!({"team": "blue"}), texts()),
            "annotations": key("annotations that every object gets", json!({"example.com/owner": "ann"}), texts()),
        }))),
        "spec": key("everything else", json!({"nodes": 4}), map(spec())),
    }))
}

fn spec() -> Value {
    json!({
        "stack": key("which kind of network it is; it cannot change later", json!("NAME"), text()),
        "release": key("the generation of the stack's software; the stack's default when absent", json!("2.5"),
            json!({"type": ["string", "number"]})),
        "nodes": key("how many nodes there are, or which", json!([{"name": "east"}, {"name": "west"}]), json!({
            "default": 3,
            "anyOf": [
                {"type": "integer", "minimum": 1, "maximum": MAX_NODES},
                list(json!({"anyOf": [text(), node()]})),
            ],
        })),
        "options": key("options of the stack itself", json!({"NAME": "value"}), json!({"type": "object"})),
        "services": key("the plugin of each role, and its settings", json!({"ROLE": {"plugin": "NAME"}}),
            json!({"type": "object", "additionalProperties": services(&service(&json!({"type": "object"})))})),
        "plugins": key("which builds of plugins the chain has that are not built in", json!([{"name": "mine", "version": "0.1.0"}]),
            list(plugin())),
        "storage": key("the volumes of all nodes", json!({"class": "fast", "size": "20Gi"}), by_kind(json!({"node": {"class": "fast"}}), storage())),
        "expose": key("how the chain is reached from outside of the cluster", json!({"type": "NodePort", "port": 30004}),
            map(expose())),
        "images": key("where images come from", json!({"prefix": "mirror.example/", "pullSecrets": ["regcred"]}), map(images())),
        "placement": key("on which machines pods run", json!({"nodeSelector": {"disk": "fast"}}),
            by_kind(json!({"node": {"nodeSelector": {"disk": "fast"}}}), placement())),
        "clusters": key("other clusters in which nodes run, by names of your own", json!({"west": {"context": "west"}}),
            json!({"type": "object", "additionalProperties": cluster()})),
        "stopped": key("which nodes have no pod: `true` for all, `false` for none; as it is when absent", json!(["node0"]),
            json!({"anyOf": [{"type": "boolean"}, list(text())]})),
        "patches": key("fields of objects that have no key of their own; a patch is merged last, and `null` deletes",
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
        "name": key("the name of the instance, where a role has several; the role's when absent", json!("second"), text()),
        "plugin": key("which plugin fills the role, by its name or the path of a .wasm file; the stack's default when absent",
            json!("./mine.wasm"), text()),
        "options": options,
        "image": key("the image of its main container; `images.prefix` is not put before it", json!("mirror.example/node:v1"), text()),
        "images": key("its other images, by the names that `plugin info` shows", json!({"NAME": "mirror.example/tool:v1"}), texts()),
        "resources": key("requests and limits of its main container; the plugin's when absent",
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
        "name": key("the name of the node; the stack's pattern when absent", json!("east"), text()),
        "org": key("the organisation that it belongs to", json!("org1"), text()),
        "cluster": key("the cluster that it runs in, by its name under `clusters`; that of the chain when absent", json!("west"), text()),
        "host": key("the name or address at which others reach it from outside", json!("east.example.com"), text()),
        "options": key("options of the stack for this node", json!({"NAME": "value"}), json!({"type": "object"})),
        "services": key("what differs in its services, by role", json!({"ROLE": {"resources": {"requests": {"cpu": "1"}}}}),
            json!({"type": "object", "additionalProperties": {"anyOf": [text(), service]}})),
        "placement": key("on which machine its pod runs", json!({"nodeSelector": {"zone": "a"}}), map(placement())),
        "storage": key("its volumes", json!({"size": "100Gi"}), map(storage())),
    }))
}

fn plugin() -> Value {
    map(json!({
        "name": key("the name of the plugin", json!("mine"), text()),
        "version": key("nothing; it is for people", json!("0.1.0"), text()),
        "digest": key("which build the chain has; any when absent", json!("sha256:…"), text()),
        "source": key("nothing; it says from where `plugin install` takes the build", json!("registry.example/mine:0.1.0"), text()),
        "signedBy": key("the public key or certificate identity that signed this build", json!("ann@acme.example (https://accounts.example)"), text()),
    }))
}

/// Settings that may differ for kinds of subjects.
fn by_kind(example: Value, mut keys: Value) -> Value {
    let changes = "the same settings for subjects of one kind, such as `node`; they go before those beside it";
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
        "class": key("the StorageClass of the volumes; the cluster's default when absent", json!("fast"), text()),
        "size": key("the size of each volume; the plugin's when absent", json!("20Gi"), json!({"type": ["string", "number"]})),
        "claim": key("a claim that is there already, and that all nodes share, each in a folder of its own; no other is made",
            json!("local-pvc"), text()),
        "accessModes": key("the access modes of the claims", json!(["ReadWriteOnce"]), json!({
            "default": ["ReadWriteOnce"], "type": "array",
            "items": {"enum": ["ReadWriteOnce", "ReadWriteOncePod", "ReadWriteMany", "ReadOnlyMany"]},
        })),
        "annotations": key("annotations of the claims", json!({"example.com/backup": "daily"}), texts()),
    })
}

fn expose() -> Value {
    json!({
        "type": key("the type of the Services that face outside; the stack's default when absent", json!("LoadBalancer"),
            json!({"enum": ["ClusterIP", "NodePort", "LoadBalancer"]})),
        "port": key("the first port of the block that the chain takes; the usual one when absent, or one that is free", json!(30004),
            json!({"type": "integer", "minimum": 1, "maximum": 65535})),
        "annotations": key("annotations of those Services", json!({"example.com/internal": "true"}), texts()),
    })
}

fn images() -> Value {
    json!({
        "prefix": key("what stands before each image that is not named here", json!("mirror.example/"), text()),
        "pullSecrets": key("Secrets of the namespace with which images are pulled", json!(["regcred"]), list(text())),
        "pullPolicy": key("when images are pulled", json!("Always"),
            json!({"enum": ["Always", "IfNotPresent", "Never"], "default": "IfNotPresent"})),
        "seed": key("the image of the container that fills volumes before a node starts; the node's own when absent",
            json!("mirror.example/busybox:1.37"), text()),
    })
}

fn placement() -> Value {
    let objects = || list(json!({"type": "object"}));
    json!({
        "nodeSelector": key("labels that a machine must have", json!({"disk": "fast"}), texts()),
        "affinity": key("which machines and pods a pod wants near or far, as in a pod",
            json!({"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "topology.kubernetes.io/zone"}]}}),
            json!({"type": "object"})),
        "tolerations": key("taints that keep no pod away, as in a pod",
            json!([{"key": "dedicated", "operator": "Equal", "value": "chain", "effect": "NoSchedule"}]), objects()),
        "topologySpreadConstraints": key("how pods are spread, as in a pod; over machines where that is possible when absent",
            json!([{"maxSkew": 1, "topologyKey": "topology.kubernetes.io/zone", "whenUnsatisfiable": "DoNotSchedule"}]), objects()),
        "priorityClassName": key("which pods go first when there is no room", json!("high"), text()),
    })
}

fn cluster() -> Value {
    needs(
        &["context"],
        map(json!({
            "context": key("the context of the kubeconfig that leads there", json!("west"), text()),
            "namespace": key("the namespace there; that of the chain when absent", json!("team"), text()),
            "host": key("the address at which nodes are reached there, where they name none themselves", json!("west.example.com"), text()),
            "options": key("options of the stack for this cluster", json!({"NAME": "value"}), json!({"type": "object"})),
        })),
    )
}

fn patch() -> Value {
    let target = needs(
        &["kind"],
        map(json!({
            "kind": key("their kind", json!("StatefulSet"), text()),
            "name": key("the name of one; all of that kind when absent; `{chain}` in it stands for the name of the chain", json!("demo-0"), text()),
        })),
    );
    needs(
        &["target", "patch"],
        map(json!({
            "target": key("which objects are changed", json!({"kind": "Service", "name": "demo-0"}), target),
            "patch": key("what is merged into them; lists by the keys that Kubernetes merges them by", json!({"spec": {"minReadySeconds": 10}}),
                json!({"type": "object"})),
        })),
    )
}

#[cfg(test)]
mod tests;
