//! Generates objects that mix harmless fields with attempts to leave the sandbox.

use super::*;

pub struct Generator {
    pub state: [u8; 32],
    /// The name of another owner's object, which the generated manifests try to access. It stays the same for a whole test case,
    /// because an attack often needs the same name in two places.
    pub target: &'static str,
}

impl Generator {
    pub(crate) fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        self.state = Sha256::digest(self.state).into();
        choices[usize::from(self.state[0]) % choices.len()].clone()
    }

    fn name(&mut self) -> &'static str {
        self.pick(&["c-x-a", "c-x-b", self.target])
    }

    fn labels(&mut self) -> Value {
        let hostile = self.pick(&[
            ("chain.dev/kind", "node"),
            ("chain.dev/workload", "c-0"),
            ("chain.dev/chain", "c"),
            ("chain.dev/chain", "other"),
            ("chain.dev/addon", "y"),
            ("stack/node", "0"),
            ("stack/admin", "0"),
            ("app.kubernetes.io/name", "stack"),
            ("app.kubernetes.io/component", "node"),
            ("pod-index", "0"),
        ]);
        let (key, value) = self.pick(&[("app", "x"), hostile]);
        json!({key: value})
    }

    fn template(&mut self) -> Value {
        let name = self.name();
        let volume = |key: &str, source| ("/volumes", json!([{"name": "v", key: source}]));
        let hostile = self.pick(&[
            volume("secret", json!({"secretName": name})),
            volume("persistentVolumeClaim", json!({"claimName": name})),
            volume("projected", json!({"sources": [{"secret": {"name": name}}]})),
            volume("hostPath", json!({"path": "/"})),
            ("/serviceAccountName", json!(name)),
            ("/hostNetwork", json!(true)),
            ("/shareProcessNamespace", json!(true)),
            ("/automountServiceAccountToken", json!(true)),
            ("/securityContext", json!({"runAsUser": 0})),
            ("/securityContext", json!({"runAsUser": null, "runAsNonRoot": null})),
            ("/containers/0/securityContext", json!({"privileged": true})),
            ("/containers/0/envFrom", json!([{"secretRef": {"name": name}}])),
            ("/containers/0/volumeMounts", json!([{"name": "data", "mountPath": "/node"}])),
            ("/initContainers", json!([{"name": "i", "image": "x", "env": [{"name": "K", "valueFrom": {"secretKeyRef": {"name": name}}}]}])),
        ]);
        let (pointer, value) = self.pick(&[("/hostname", json!("x")), hostile.clone(), hostile]);
        let mut spec = json!({"containers": [{"name": "x", "image": "x"}]});
        let (parent, key) = pointer.rsplit_once('/').unwrap();
        spec.pointer_mut(parent).unwrap()[key] = value;
        json!({"metadata": {"labels": self.labels()}, "spec": spec})
    }

    fn object(&mut self) -> Value {
        let (name, labels, host) = (
            self.name(),
            self.labels(),
            self.pick(&["rpc.example", "x.example"]),
        );
        let (kind, template, backend) = (self.pick(&POD_KINDS), self.template(), self.name());
        let mut workload = manifest(kind, name, json!({"template": template}));
        match kind {
            "v1 Pod" => {
                (workload["spec"], workload["metadata"]["labels"]) =
                    (template["spec"].clone(), labels.clone());
            }
            "batch/v1 CronJob" => {
                workload["spec"] = json!({"jobTemplate": {"spec": {"template": template}}});
            }
            _ => {}
        }
        let selector = self.pick(&[
            json!({"matchLabels": labels}),
            json!({"matchExpressions": [{"key": "app", "operator": "DoesNotExist"}]}),
        ]);
        let ports = json!([{"port": self.pick(&[80, 4000])}]);
        let other = self.pick(&[
            manifest(
                "v1 Service",
                name,
                json!({"selector": labels, "ports": ports}),
            ),
            manifest(
                "networking.k8s.io/v1 NetworkPolicy",
                name,
                json!({"podSelector": selector}),
            ),
            manifest(
                "policy/v1 PodDisruptionBudget",
                name,
                json!({"selector": selector}),
            ),
            manifest("apps/v1 StatefulSet", name, json!({"minReadySeconds": 9})),
            manifest(
                "gateway.networking.k8s.io/v1 HTTPRoute",
                name,
                json!({"hostnames": [host], "rules": [{"backendRefs": [{"name": backend}]}]}),
            ),
            ingress(name, host, backend),
        ]);
        self.pick(&[workload, other])
    }

    pub fn add_to(&mut self, part: &mut Part) {
        let fragment = if self.pick(&[true, false, false, false]) {
            f::pod(&self.template())
        } else {
            f::object(&self.object())
        };
        // Usually also generate the Secret, PVC or service account that the manifest refers to.
        for (field, kind) in [
            ("secret", "v1 Secret"),
            ("claimName", "v1 PersistentVolumeClaim"),
            ("serviceAccount", "v1 ServiceAccount"),
        ] {
            if fragment.body.contains(field) && self.pick(&[true, true, false]) {
                let name = if fragment.body.contains(self.target) {
                    self.target
                } else {
                    "c-x-a"
                };
                part.rendered
                    .fragments
                    .push(f::object(&manifest(kind, name, json!({}))));
            }
        }
        part.rendered.fragments.push(fragment);
    }
}
