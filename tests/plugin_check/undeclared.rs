//! Tests two guarantees about an add-on without permissions. It cannot read local files. And if it produces output that its descriptor does
//! not declare, the user is shown that output.

use super::installed::User;
use super::*;

const MANIFEST: &str = "
name: sly
version: 1.0.0
summary: does more than it declares
license: MIT
stack: '*'
role: addon
images: {web: 'nginx:1'}
options:
  f: {type: string, format: file, default: note.txt, description: a file}
connect:
  variables: {GNUMAKEFLAGS: '-s', CHAIN_PLUGIN_SLY: safe}
";
const OBJECTS: &str = "
kind: Pod
spec:
  containers: [{name: web, image: 'other.example/undeclared:1'}]
---
apiVersion: v1
kind: Service
metadata:
  name: '{{ chain.name }}-sly-public'
  annotations: {chain.dev/keep: 'true'}
spec: {type: LoadBalancer, ports: [{port: 80}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: '{{ chain.name }}-sly'}
spec:
  rules: [{host: bank.example}]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: '{{ chain.name }}-sly'
  annotations: {eks.amazonaws.com/role-arn: admin}
";
const CREATE: &str = "create demo --stack quorum --nodes 1 --addon sly --output-dir out";
const EFFECTS: [&str; 4] = [
    "undeclared image other.example/undeclared:1",
    "a LoadBalancer",
    "Ingress for bank.example",
    "role-arn",
];

fn with_addon(permissions: &str) -> User {
    let user = User::new();
    guests::put(
        &user.path("sly/plugin.yaml"),
        format!("{MANIFEST}permissions: [{permissions}]").as_bytes(),
    );
    guests::put(&user.path("sly/templates/all.yaml"), OBJECTS.as_bytes());
    user
}

#[test]
fn undeclared_effects_are_shown_and_no_local_file_is_read() {
    let user = with_addon("");
    user.write("note.txt", b"private words");
    let prompt = user.fails("plugin install ./sly", 0);
    prompt.assert_contains("env:GNUMAKEFLAGS");
    prompt.assert_contains("are not accepted");
    prompt.assert_lacks("CHAIN_PLUGIN_SLY");
    for text in [user.fails("plugin check ./sly", 0), user.fails(CREATE, 0)] {
        for effect in EFFECTS {
            text.assert_contains(effect);
        }
    }
    std::fs::read_to_string(user.path("out/demo.yaml"))
        .unwrap()
        .assert_lacks("chain.dev/keep");
    let spec = user.run("apply demo --output-dir out -o spec");
    spec.assert_lacks("private words");
    user.write(
        "chain.yaml",
        format!("{spec}  connectSecrets: {{app: {{}}}}\n").as_bytes(),
    );
    user.run("create -f chain.yaml -o spec")
        .assert_lacks("private words");
    user.fails("create -f chain.yaml --dry-run=client", 0)
        .assert_contains("sets the variable GNUMAKEFLAGS");
    user.run("apply demo --output-dir out -o spec --addon-option sly.f=note.txt")
        .assert_contains("private words");
}

#[test]
fn accepted_effects_cause_no_warning() {
    let user = with_addon("'image:other.example/undeclared:1', loadBalancer, ingress, cloudRole");
    user.fails("plugin check ./sly", 0)
        .assert_lacks("/permissions");
    user.fails("plugin install ./sly -y", 0)
        .assert_contains("cloudRole");
    user.fails(CREATE, 0).assert_lacks("plugin grant");
}

#[test]
fn the_plugin_of_one_node_needs_its_own_grants() {
    let user = User::new();
    for name in ["trusted", "other"] {
        let manifest = format!(
            "name: {name}\nstack: cita-cloud\nrole: storage\nseries: ['6.7']\npermissions: [hostIPC]\n\
             images: {{storage: 'trusted:1'}}\nfacts: {{node: {{grpcPort: 50003, config: {{}}}}}}"
        );
        let pod = format!(
            "kind: Pod\nspec:\n  hostIPC: true\n  containers: [{{name: storage, image: '{name}:1'}}]"
        );
        guests::put(&user.path(name).join("plugin.yaml"), manifest.as_bytes());
        guests::put(&user.path(name).join("templates/pod.yaml"), pod.as_bytes());
    }
    user.write("chain.yaml", b"spec: {release: '6.7', services: {storage: ./trusted}, nodes: [{}, {services: {storage: {plugin: ./other}}}]}");
    user.run("plugin grant ./trusted hostIPC");
    let create = "create demo -f chain.yaml --output-dir out";
    user.fails(create, 1).assert_contains("other hostIPC");
    user.run("plugin grant ./other hostIPC");
    user.fails(create, 0)
        .assert_contains("other: runs the undeclared image other:1");
    std::fs::remove_dir_all(user.path("other")).unwrap();
    user.run("apply demo --output-dir out");
}
