//! Tests package IDs against packages that are built and read back, and tests the rendered chaincode pod.

use super::*;
use chain_plugin_sdk::{Call, Severity, TestHost};
use fabric_service::fixture::{ROLES, Size, topology};
use fabric_transaction::package::{Contents, Limits, read};
use serde_json::{Value, from_str};

const SERVER: &str = "server/basic.org1";

fn call(subject: &str, options: &Value) -> Call {
    TestHost::call(subject, role::CHAINCODE, options, &[])
}

fn network(change: impl Fn(&mut Server)) -> Topology {
    let mut all = topology(Release::V2_5, Size::default(), &ROLES);
    for subject in all
        .subjects
        .iter_mut()
        .filter(|subject| subject.kind == kind::SERVER)
    {
        let mut server: Server = from_str(&subject.extra).unwrap();
        change(&mut server);
        subject.extra = serde_json::to_string(&server).unwrap();
        subject.workload = Some("deployment/demo-basic".to_owned());
    }
    all
}

fn provision(all: Topology, subject: &str, options: &Value) -> Result<Value, Diagnostics> {
    let call = call(subject, options);
    let facts = Ccaas::open(all)?
        .provision(&TestHost::new().at(&call))?
        .facts;
    Ok(from_str(&facts).unwrap())
}

fn render(all: Topology, options: &Value) -> Result<Rendered, Diagnostics> {
    let call = call(SERVER, options);
    Ccaas::open(all)?.render(&TestHost::new().at(&call))
}

fn pod(rendered: &Rendered) -> Value {
    from_str(&rendered.fragments.last().unwrap().body).unwrap()
}

#[test]
fn the_id_is_that_of_the_package_that_peers_install_and_the_same_for_all() {
    let facts = provision(network(|_| {}), SERVER, &json!({})).unwrap();
    let package = build(
        "basic_1.0",
        &Code::Service(Connection::plain("basic:9999")),
        &[],
    )
    .unwrap();
    assert_eq!(
        facts,
        json!({"kind": "ccaas", "label": "basic_1.0", "address": "basic:9999", "packageId": package.id})
    );
    let contents: Contents = read(&package.bytes, &Limits::default()).unwrap();
    let Code::Service(connection) = contents.code else {
        panic!("no service")
    };
    assert_eq!(
        (
            connection.address.as_str(),
            connection.dial_timeout.as_str()
        ),
        ("basic:9999", "10s")
    );
    assert!(!connection.tls_required);
    assert_eq!(
        provision(network(|_| {}), "server/basic.org2", &json!({})).unwrap(),
        facts
    );
}

#[test]
fn the_time_to_dial_is_a_part_of_the_package() {
    let id =
        |options: Value| provision(network(|_| {}), SERVER, &options).unwrap()["packageId"].clone();
    assert_eq!(id(json!({})), id(json!({"dialTimeout": "10s"})));
    assert_ne!(id(json!({})), id(json!({"dialTimeout": "3s"})));
    let fault = provision(network(|_| {}), SERVER, &json!({"dialTimeout": "soon"})).unwrap_err();
    assert!(
        fault[0].message.contains("dial_timeout \"soon\""),
        "{}",
        fault[0].message
    );
}

#[test]
fn indexes_lie_in_the_package_and_whoever_makes_it_again_knows_them() {
    let definition = json!({"index": {"fields": ["owner"]}, "type": "json"});
    let said = json!([{"name": "owner.json", "definition": definition}, {"collection": "secrets", "name": "price.json", "definition": definition}]);
    let with = network(|server| server.indexes = serde_json::from_value(said.clone()).unwrap());
    let facts = provision(with, SERVER, &json!({})).unwrap();
    assert_eq!(facts["indexes"], said);
    let indexes = [
        Index::new(Some("secrets"), "price.json", &definition),
        Index::new(None, "owner.json", &definition),
    ];
    let code = Code::Service(Connection::plain("basic:9999"));
    let package = build("basic_1.0", &code, &indexes).unwrap();
    assert_eq!(facts["packageId"], json!(package.id));
    let contents: Contents = read(&package.bytes, &Limits::default()).unwrap();
    assert_eq!(contents.indexes.len(), 2);
}

#[test]
fn the_facts_fit_their_schemas_and_peers_are_told_the_kind() {
    let runtime = provision(network(|_| {}), CHAIN, &json!({})).unwrap();
    assert_eq!(runtime, json!({"kind": "ccaas"}));
    let package = provision(network(|_| {}), SERVER, &json!({})).unwrap();
    for (facts, of_kind) in [(runtime, CHAIN), (package, kind::SERVER)] {
        let schema = facts::schema(role::CHAINCODE, of_kind);
        for key in facts.as_object().unwrap().keys() {
            assert!(schema["properties"].get(key).is_some(), "{key}");
        }
        for key in schema["required"].as_array().unwrap() {
            assert!(facts.get(key.as_str().unwrap()).is_some(), "{key}");
        }
    }
}

#[test]
fn a_pod_serves_its_package_and_needs_nothing_of_the_image() {
    let rendered = render(network(|_| {}), &json!({})).unwrap();
    // The plugin must request no volume binding. A binding adds an init container that needs a shell, which the image may lack.
    assert!(rendered.bindings.is_empty() && rendered.files.is_empty() && rendered.notes.is_empty());
    let pod = pod(&rendered);
    let container = &pod["spec"]["containers"][0];
    let id = provision(network(|_| {}), SERVER, &json!({})).unwrap()["packageId"].clone();
    assert_eq!(
        container["env"],
        json!([
            {"name": "CHAINCODE_ID", "value": id},
            {"name": "CORE_CHAINCODE_ID_NAME", "value": id},
            {"name": "CHAINCODE_SERVER_ADDRESS", "value": "0.0.0.0:9999"},
            {"name": "CORE_PEER_LOCALMSPID", "value": "Org1MSP"},
        ])
    );
    assert_eq!(container["image"], "registry.example/basic:1.0");
    assert_eq!(
        container["ports"],
        json!([{"name": "chaincode", "containerPort": 9999, "protocol": "TCP"}])
    );
    assert_eq!(
        container["readinessProbe"]["tcpSocket"]["port"],
        "chaincode"
    );
    assert_eq!(
        container["volumeMounts"],
        json!([{"name": "chaincode-tmp", "mountPath": "/tmp"}])
    );
    assert_eq!(pod["spec"]["volumes"][0]["name"], "chaincode-tmp");
    assert_eq!(
        container["securityContext"]["readOnlyRootFilesystem"],
        false
    );
    let strict = render(network(|_| {}), &json!({"readOnlyRoot": true})).unwrap();
    let strict = self::pod(&strict);
    assert_eq!(
        strict["spec"]["containers"][0]["securityContext"]["readOnlyRootFilesystem"],
        true
    );
}

#[test]
fn labels_that_a_peer_would_refuse_and_names_that_are_too_long_are_told_with_a_hint() {
    let fault = provision(
        network(|server| server.label = "-basic".to_owned()),
        SERVER,
        &json!({}),
    )
    .unwrap_err();
    assert!(
        fault[0]
            .message
            .starts_with("chaincode/basic: invalid package label \"-basic\""),
        "{}",
        fault[0].message
    );
    assert!(fault[0].hint.as_ref().unwrap().contains("name and version"));
    let mut all = network(|_| {});
    let long = format!("server/{}.org1", "b".repeat(60));
    for subject in all
        .subjects
        .iter_mut()
        .filter(|subject| subject.id == SERVER)
    {
        subject.id.clone_from(&long);
        subject.name = long["server/".len()..].to_owned();
    }
    let fault = provision(all, &long, &json!({})).unwrap_err();
    assert!(
        fault[0].message.contains("65 characters"),
        "{}",
        fault[0].message
    );
    assert!(fault[0].hint.as_ref().unwrap().contains("shorter name"));
    let fault = provision(
        network(|server| server.address = "basic".to_owned()),
        SERVER,
        &json!({}),
    )
    .unwrap_err();
    assert!(
        fault[0].message.contains("host:port"),
        "{}",
        fault[0].message
    );
}

#[test]
fn an_image_must_be_there_and_should_not_move() {
    let fault = render(network(|server| server.image.clear()), &json!({})).unwrap_err();
    assert!(fault[0].hint.as_ref().unwrap().contains("image"));
    for (image, warned) in [
        ("basic", true),
        ("registry.example:5000/basic", true),
        ("basic:latest", true),
        ("registry.example:5000/basic:1.0", false),
        ("basic@sha256:00", false),
    ] {
        let rendered = render(
            network(|server| server.image = image.to_owned()),
            &json!({}),
        )
        .unwrap();
        let warnings = rendered
            .notes
            .iter()
            .filter(|note| note.severity == Severity::Warning);
        assert_eq!(warnings.count(), usize::from(warned), "{image}");
    }
}

/// Each organization has its own TLS root certificate, so each organization has a different package.
#[test]
fn a_server_that_speaks_tls_has_its_certificate_and_peers_its_root() {
    let with = || network(|server| server.tls = true);
    let org = |tls_ca: &str| json!({"mspId": "Org1MSP", "caCertificate": "", "tlsCaCertificate": tls_ca, "nodeOus": true});
    let host = TestHost::new()
        .fact("org/org1", role::MSP, &org("root of org1"))
        .fact("org/org2", role::MSP, &org("root of org2"));
    let facts = |subject: &str| -> Value {
        let call = call(subject, &json!({}));
        let given = Ccaas::open(with()).unwrap().provision(&host.at(&call));
        from_str(&given.unwrap().facts).unwrap()
    };
    let own = facts(SERVER);
    assert_eq!(own["rootCertificate"], "root of org1");
    assert_ne!(own["packageId"], facts("server/basic.org2")["packageId"]);
    let call = call(SERVER, &json!({}));
    let rendered = Ccaas::open(with())
        .unwrap()
        .render(&host.at(&call))
        .unwrap();
    assert_eq!(rendered.bindings.len(), 2);
    let pod = pod(&rendered);
    let environment = pod["spec"]["containers"][0]["env"].as_array().unwrap();
    assert!(environment.contains(&json!({"name": "CHAINCODE_ID", "value": own["packageId"]})));
    let key = json!({"name": "CHAINCODE_TLS_KEY", "value": TLS_KEY});
    assert!(environment.contains(&key));
}

#[test]
fn variables_reach_the_server_and_leave_the_package_alone() {
    let with = || {
        network(|server| {
            server.env = [("LOG_LEVEL".to_owned(), "debug".to_owned())].into();
        })
    };
    let same = provision(network(|_| {}), SERVER, &json!({})).unwrap();
    assert_eq!(provision(with(), SERVER, &json!({})).unwrap(), same);
    let pod = pod(&render(with(), &json!({})).unwrap());
    let environment = pod["spec"]["containers"][0]["env"].as_array().unwrap();
    let said = json!({"name": "LOG_LEVEL", "value": "debug"});
    assert_eq!(environment.last(), Some(&said));
}

#[test]
fn a_new_pod_starts_before_the_old_one_stops() {
    let fragments = render(network(|_| {}), &json!({})).unwrap().fragments;
    let fragments: Vec<Value> = fragments
        .iter()
        .map(|fragment| from_str(&fragment.body).unwrap())
        .collect();
    let find = |fragments: &[Value], pointer: &str| {
        fragments
            .iter()
            .find_map(|fragment| fragment.pointer(pointer).cloned())
    };
    let delay = "/spec/containers/0/lifecycle/preStop/sleep/seconds";
    assert_eq!(find(&fragments, delay), Some(json!(5)));
    assert_eq!(
        find(&fragments, "/spec/strategy/rollingUpdate"),
        Some(json!({"maxSurge": 1, "maxUnavailable": 0}))
    );
}

fn variables(server: impl Fn(&mut Server), name: &str) -> Vec<Value> {
    let pod = pod(&render(network(server), &json!({})).unwrap());
    let environment = pod["spec"]["containers"][0]["env"].as_array().unwrap();
    let named = environment.iter().filter(|entry| entry["name"] == name);
    named.map(|entry| entry["value"].clone()).collect()
}

#[test]
fn a_server_knows_the_msp_id_of_its_organization() {
    let name = "CORE_PEER_LOCALMSPID";
    assert_eq!(variables(|_| {}, name), ["Org1MSP"]);
    let custom = |server: &mut Server| {
        server.env = [(name.to_owned(), "Custom".to_owned())].into();
    };
    assert_eq!(variables(custom, name), ["Custom"]);
}

#[test]
fn source_is_built_and_run_with_the_image_of_its_language() {
    use fabric_service::extra::{Language, Source};

    let images = [
        ("go", "mirror/go:1"),
        ("node", "mirror/node:1"),
        ("maven", "mirror/maven:1"),
        ("gradle", "mirror/gradle:1"),
    ];
    let call = TestHost::call(SERVER, role::CHAINCODE, &json!({}), &images);
    for (language, image, program) in [
        (Language::Go, "mirror/go:1", "/build/chaincode"),
        (Language::GoProject, "mirror/go:1", "/build/chaincode"),
        (Language::Node, "mirror/node:1", "npm"),
        (Language::Maven, "mirror/maven:1", "java"),
        (Language::Gradle, "mirror/gradle:1", "java"),
    ] {
        let topology = network(|server| {
            let digest = "ab".repeat(32);
            server.image.clear();
            server.source = Some(Source { language, digest });
            server.env = [("GOPROXY".to_owned(), "off".to_owned())].into();
        });
        let plugin = Ccaas::open(topology).unwrap();
        let rendered = plugin.render(&TestHost::new().at(&call)).unwrap();
        assert_eq!(pod(&rendered)["spec"]["containers"][0]["image"], image);
        let bodies = rendered.fragments.iter().map(|fragment| &fragment.body);
        let bodies: Vec<Value> = bodies.map(|body| from_str(body).unwrap()).collect();
        let find = |pointer: &str| {
            let found = bodies.iter().find_map(|body| body.pointer(pointer));
            found.unwrap().clone()
        };
        assert_eq!(find("/spec/containers/0/command/0"), program);
        assert_eq!(find("/spec/initContainers/0/image"), image);
        assert_eq!(
            find("/spec/initContainers/0/env"),
            json!([{"name": "GOPROXY", "value": "off"}])
        );
    }
}

#[test]
fn the_versions_of_a_java_chaincode_share_one_service_for_their_downloads() {
    use fabric_service::extra::{Language, Source};

    // Returns the address that the build reads, and the name of the rendered Service.
    let names = |language, change: fn(&mut Server)| {
        let topology = network(|server| {
            let digest = "ab".repeat(32);
            server.source = Some(Source { language, digest });
            change(server);
        });
        let call = TestHost::call(
            SERVER,
            role::CHAINCODE,
            &json!({}),
            &[("maven", "m:1"), ("node", "n:1")],
        );
        let rendered = Ccaas::open(topology)
            .unwrap()
            .render(&TestHost::new().at(&call));
        let fragments = rendered.unwrap().fragments;
        let bodies: Vec<Value> = fragments
            .iter()
            .map(|fragment| from_str(&fragment.body).unwrap())
            .collect();
        let address = bodies
            .iter()
            .find_map(|body| body.pointer("/spec/initContainers/0/env/0/value"));
        let service = bodies.iter().find(|body| body["kind"] == "Service");
        (
            address.cloned(),
            service.map(|body| body["metadata"]["name"].clone()),
        )
    };
    let (address, service) = names(Language::Maven, |_| {});
    // The host refuses a Service whose name does not start with the chain's name.
    let prefix = format!("{}-", network(|_| {}).chain);
    assert!(
        service
            .iter()
            .any(|name| name.as_str().unwrap().starts_with(&prefix))
    );
    assert_eq!(
        address,
        Some(json!(format!(
            "{}:29999",
            service.unwrap().as_str().unwrap()
        )))
    );
    let earlier = names(Language::Maven, |server| {
        server.label.push('0');
        server.draining = true;
    });
    assert_eq!(earlier, (address.clone(), None));
    assert_ne!(
        names(Language::Maven, |server| server.chaincode.push('2')).0,
        address
    );
    assert_eq!(names(Language::Node, |_| {}), (None, None));
}
