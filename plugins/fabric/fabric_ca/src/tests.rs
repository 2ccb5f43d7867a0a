//! Tests the handling of the admin password, the server's configuration and the start script.

use super::*;
use chain_plugin_sdk::{Call, Content, Item, Source, Target, TestHost};
use fabric_service::fixture::{ROLES, Size, another, topology};
use serde_json::{Value, from_str};

const CA: &str = "ca/ca.org1";

fn call(options: &Value) -> Call {
    TestHost::call(CA, role::CA, options, &[(CONTAINER, "ca:1")])
}

fn session() -> FabricCa {
    let mut all = topology(Release::V2_5, Size::default(), &ROLES);
    let mut ca = another(
        (kind::CA, "ca.org1"),
        "org/org1",
        "org1",
        "ca",
        &[(port::CA, PORT)],
    );
    ca.endpoints[0].outside = Some("203.0.113.7:30054".to_owned());
    all.subjects.push(ca);
    FabricCa::open(all).unwrap()
}

fn provision(host: &TestHost, options: &Value) -> Provisioned {
    session().provision(&host.at(&call(options))).unwrap()
}

fn render(host: &TestHost, options: &Value) -> Rendered {
    session().render(&host.at(&call(options))).unwrap()
}

fn file<'a>(rendered: &'a Rendered, name: &str) -> &'a str {
    let file = rendered
        .files
        .iter()
        .find(|file| file.name == name)
        .unwrap();
    let Content::Bytes(bytes) = &file.content else {
        panic!("no bytes")
    };
    std::str::from_utf8(bytes).unwrap()
}

fn container(rendered: &Rendered) -> Value {
    let pod: Value = from_str(&rendered.fragments[0].body).unwrap();
    pod["spec"]["containers"][0].clone()
}

fn bound(rendered: &Rendered) -> Vec<(String, String)> {
    let of = rendered.bindings.iter().map(|binding| {
        let target = match &binding.target {
            Target::Path(at) | Target::Env(at) => at.clone(),
        };
        let source = match &binding.source {
            Source::File(from) => format!("{} {} {}", from.role, from.subject, from.name),
            Source::Volume((volume, folder)) => format!("volume {volume}/{folder}"),
        };
        (target, source)
    });
    of.collect()
}

#[test]
fn the_password_is_born_once_and_known_by_the_name_beside_it() {
    let first = provision(&TestHost::new(), &json!({}));
    let kept: Vec<(&str, bool, usize)> = first
        .keep
        .iter()
        .map(|entry| (entry.name.as_str(), entry.secret, entry.bytes.len()))
        .collect();
    assert_eq!(
        kept,
        [(ADMIN, false, 5), (PASSWORD, true, 40), (TLS_CA, false, 4)]
    );
    assert!(first.keep[1].bytes.iter().all(u8::is_ascii_hexdigit));
    let again = TestHost::new().kept(CA, role::CA, &first.keep[..1]);
    assert_eq!(provision(&again, &json!({})).keep, Vec::<Item>::new());
    let secrets = FabricCa::descriptor().kept;
    assert_eq!(
        secrets
            .iter()
            .filter(|entry| entry.secret)
            .map(|entry| &*entry.name)
            .collect::<Vec<_>>(),
        [PASSWORD, DATASOURCE]
    );
}

#[test]
fn the_password_reaches_the_pod_by_reference_alone() {
    let born = provision(&TestHost::new(), &json!({})).keep;
    let password = String::from_utf8(born[1].bytes.clone()).unwrap();
    let rendered = render(&TestHost::new().kept(CA, role::CA, &born), &json!({}));
    for file in &rendered.files {
        assert!(
            !self::file(&rendered, &file.name).contains(&password),
            "{}",
            file.name
        );
    }
    assert!(!rendered.fragments[0].body.contains(&password));
    assert!(bound(&rendered).contains(&(
        "CA_ADMIN_PASSWORD".to_owned(),
        "ca ca/ca.org1 password".to_owned()
    )));
    let config = file(&rendered, CONFIG);
    assert_eq!(config.matches(config::PASSWORD_PLACEHOLDER).count(), 1);
    assert!(file(&rendered, SCRIPT).contains(config::PASSWORD_PLACEHOLDER));
}

#[test]
fn it_signs_with_the_ca_of_its_organization_and_keeps_its_database_on_a_volume() {
    let rendered = render(&TestHost::new(), &json!({}));
    let own = |path: &str, from: &str| (path.to_owned(), from.to_owned());
    let all = bound(&rendered);
    for expected in [
        own("/etc/hyperledger/ca/ca-cert.pem", "msp org/org1 ca-cert"),
        own("/etc/hyperledger/ca/ca-key.pem", "msp org/org1 ca-key"),
        own("/var/hyperledger/fabric-ca", "volume ca-data/ca"),
        own("/run/fabric-ca", "volume ca-memory/"),
    ] {
        assert!(all.contains(&expected), "{expected:?}");
    }
    let config = file(&rendered, CONFIG);
    for line in [
        "  name: \"ca.org1\"\n",
        "  certfile: \"/etc/hyperledger/ca/ca-cert.pem\"\n",
        "  keyfile: \"/etc/hyperledger/ca/ca-key.pem\"\n",
        "    - name: \"admin\"\n",
        "  datasource: fabric-ca-server.db\n",
        "    expiry: 8760h\n",
    ] {
        assert!(config.contains(line), "{line}{config}");
    }
    let container = container(&rendered);
    assert_eq!(
        container["command"],
        json!(["sh", "/etc/hyperledger/ca/start.sh"])
    );
    assert_eq!(
        container["env"][1],
        json!({"name": "FABRIC_CA_SERVER_HOME", "value": HOME})
    );
    assert_eq!(
        container["readinessProbe"]["httpGet"],
        json!({"path": "/cainfo", "port": "ca", "scheme": "HTTPS"})
    );
    let takes: Vec<String> = FabricCa::descriptor()
        .takes
        .into_iter()
        .map(|take| take.item)
        .collect();
    assert_eq!(takes, [item::CA_KEY, item::TLS_CA_KEY, item::TLS_KEY]);
}

#[test]
fn it_certifies_itself_under_every_name_by_which_it_is_reached() {
    let rendered = render(&TestHost::new(), &json!({}));
    let config = file(&rendered, CONFIG);
    assert!(
        config.contains(
            "  enabled: true\n  certfile: \"/run/fabric-ca/tls-cert.pem\"\n  keyfile: \"\"\n"
        ),
        "{config}"
    );
    assert!(
        config.contains(
            r#"  hosts: ["ca.org1", "ca", "ca.org1.svc", "ca.org1.svc.cluster.local", "203.0.113.7", "localhost", "127.0.0.1"]"#
        ),
        "{config}"
    );
    let plain = render(&TestHost::new(), &json!({"tls": false}));
    assert!(file(&plain, CONFIG).contains("  enabled: false\n"));
    assert_eq!(
        container(&plain)["readinessProbe"]["httpGet"]["scheme"],
        "HTTP"
    );
}

#[test]
fn it_takes_the_certificate_that_msp_made_for_it() {
    let certificate = [descriptor::text_item(item::TLS_CERT, "pem", false)];
    let rendered = render(
        &TestHost::new().kept(CA, role::MSP, &certificate),
        &json!({}),
    );
    let config = file(&rendered, CONFIG);
    assert!(
        config.contains("  certfile: \"/etc/hyperledger/ca/tls-cert.pem\"\n  keyfile: \"/etc/hyperledger/ca/tls-key.pem\"\n"),
        "{config}"
    );
    let all = bound(&rendered);
    assert!(all.contains(&(
        "/etc/hyperledger/ca/tls-key.pem".to_owned(),
        "msp ca/ca.org1 tls-key".to_owned()
    )));
}

#[test]
fn options_reach_the_file_and_the_administrator_is_who_was_born() {
    let options = json!({
        "name": "ca-org1", "admin": "root", "expiry": "43800h", "tlsExpiry": "17520h", "maxEnrollments": 3,
    });
    let config = |host: &TestHost| file(&render(host, &options), CONFIG).to_owned();
    let text = config(&TestHost::new());
    for line in [
        "  name: \"ca-org1\"\n",
        "    - name: \"root\"\n",
        "    expiry: 43800h\n",
        "      expiry: 17520h\n",
        "  maxenrollments: 3\n",
    ] {
        assert!(text.contains(line), "{line}{text}");
    }
    let born = [descriptor::text_item(ADMIN, "admin", false)];
    assert!(config(&TestHost::new().kept(CA, role::CA, &born)).contains("    - name: \"admin\"\n"));
}

#[test]
fn a_second_ca_issues_under_the_tls_root_and_older_servers_stay_as_they_are() {
    let old = TestHost::new().kept(
        CA,
        role::CA,
        &[descriptor::text_item(ADMIN, "admin", false)],
    );
    let rendered = render(&old, &json!({}));
    assert!(!file(&rendered, CONFIG).contains("cafiles"));
    assert_eq!(rendered.files.len(), 2);
    let born = provision(&TestHost::new(), &json!({})).keep;
    let new = TestHost::new().kept(CA, role::CA, &born);
    for (host, options) in [(&new, json!({})), (&old, json!({"tlsCa": true}))] {
        let rendered = render(host, &options);
        let first = file(&rendered, CONFIG);
        let home = "cafiles: [\"/run/fabric-ca/tlsca/fabric-ca-server-config.yaml\"]\ntls:\n";
        assert!(first.contains(home), "{first}");
        let second = file(&rendered, TLS_CONFIG);
        for line in [
            "  name: \"tlsca.org1\"\n",
            "  keyfile: \"/etc/hyperledger/ca/tlsca-key.pem\"\n",
            "  datasource: \"/var/hyperledger/fabric-ca/fabric-ca-server.db\"\n",
        ] {
            assert!(second.contains(line), "{line}{second}");
        }
        assert!(!second.contains("pass:"), "the first one's are good for it");
        let key = "/etc/hyperledger/ca/tlsca-key.pem".to_owned();
        assert!(bound(&rendered).contains(&(key, "msp org/org1 tlsca-key".to_owned())));
        assert_eq!(
            container(&rendered)["command"],
            json!(["sh", "/etc/hyperledger/ca/start-tlsca.sh"])
        );
    }
    let without = render(&new, &json!({"tlsCa": false}));
    assert!(!file(&without, CONFIG).contains("cafiles"));
}

/// The server refuses to start with an unknown key usage.
#[test]
fn each_usage_of_tls_certificates_is_an_item_of_its_own() {
    let born = provision(&TestHost::new(), &json!({})).keep;
    let rendered = render(&TestHost::new().kept(CA, role::CA, &born), &json!({}));
    for (name, path) in [
        (CONFIG, "signing.profiles.tls.usage"),
        (TLS_CONFIG, "signing.profiles.tls.usage"),
        (TLS_CONFIG, "signing.default.usage"),
    ] {
        let root = plugin_yaml::Node::parse(file(&rendered, name)).unwrap();
        let list = path
            .split('.')
            .fold(&root, |node, key| node.get(key).unwrap());
        let usages: Vec<&str> = list.items().iter().filter_map(|node| node.text()).collect();
        let wanted = [
            "signing",
            "key encipherment",
            "server auth",
            "client auth",
            "key agreement",
        ];
        assert_eq!(usages, wanted, "{name} {path}");
    }
}

#[test]
fn an_external_database_is_one_for_each_server_and_its_password_a_secret() {
    let source = "host=db user=ca password=5ec4e7 dbname={ca}";
    let options = json!({"database": "postgres", "datasource": source});
    let born = provision(&TestHost::new(), &options).keep;
    let kept = born.iter().find(|entry| entry.name == DATASOURCE).unwrap();
    assert!(kept.secret);
    assert_eq!(kept.bytes, source.replace("{ca}", "ca_org1").into_bytes());
    // Later runs need only the database type, not the data source.
    let host = TestHost::new().kept(CA, role::CA, &born);
    let later = json!({"database": "postgres"});
    assert!(provision(&host, &later).keep.is_empty());
    let rendered = render(&host, &later);
    for name in [CONFIG, TLS_CONFIG] {
        assert!(!file(&rendered, name).contains("5ec4e7"), "{name}");
        assert!(!file(&rendered, name).contains("sqlite3"), "{name}");
    }
    assert!(file(&rendered, CONFIG).contains("db:\n  type: postgres\n"));
    assert!(bound(&rendered).contains(&(
        "FABRIC_CA_SERVER_DB_DATASOURCE".to_owned(),
        "ca ca/ca.org1 datasource".to_owned()
    )));
    let call = call(&later);
    let fault = session()
        .provision(&TestHost::new().at(&call))
        .err()
        .unwrap();
    assert!(fault[0].hint.as_deref().unwrap().contains("dbname={ca}"));
}

#[test]
fn the_script_makes_the_home_of_the_second_ca_and_goes_on() {
    use std::fs;
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    fs::write(at("start-tlsca.sh"), include_str!("start-tlsca.sh")).unwrap();
    fs::write(at("start.sh"), "echo started").unwrap();
    fs::write(at("tlsca-config.yaml"), "ca").unwrap();
    let run = |memory: &str| {
        let mut command = pod_shell::file(at("start-tlsca.sh"));
        command.env("CA_FILES", at(""));
        command.env("CA_MEMORY", at(memory)).output().unwrap()
    };
    for _ in 0..2 {
        assert_eq!(run("memory").stdout, b"started\n");
    }
    let copy = at("memory/tlsca/fabric-ca-server-config.yaml");
    assert_eq!(fs::read_to_string(copy).unwrap(), "ca");
    assert!(!run("start.sh").status.success());
}

/// The result of running the start script: the files for the server, and the script's output.
struct Run {
    folder: tempfile::TempDir,
    output: std::process::Output,
}

fn start(password: &str, before: impl Fn(&std::path::Path)) -> Run {
    use std::fs;
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    fs::write(at("start.sh"), include_str!("start.sh")).unwrap();
    fs::write(at("template"), "pass: \"%CA_ADMIN_PASSWORD%\"\nend: \\n %s").unwrap();
    fs::create_dir(at("memory")).unwrap();
    let server = "echo \"$*\"\nenv\ncat \"$FABRIC_CA_SERVER_HOME/fabric-ca-server-config.yaml\"\n";
    pod_shell::stub(at("server"), server);
    before(folder.path());
    let mut command = pod_shell::file(at("start.sh"));
    command.env("CA_ADMIN_PASSWORD", password);
    for (name, file) in [
        ("CA_TEMPLATE", "template"),
        ("CA_MEMORY", "memory"),
        ("FABRIC_CA_SERVER_HOME", "home"),
        ("CA_SERVER", "server"),
    ] {
        command.env(name, at(file));
    }
    let output = command.output().unwrap();
    Run { folder, output }
}

#[test]
fn the_script_puts_the_password_in_and_leaves_none_on_the_volume_or_in_the_environment() {
    use std::fs;
    let run = start("5ec4e7", |_| ());
    let at = |name: &str| run.folder.path().join(name);
    let told = String::from_utf8(run.output.stdout).unwrap();
    assert!(told.starts_with("start\n"), "{told}");
    assert!(told.ends_with("pass: \"5ec4e7\"\nend: \\n %s\n"), "{told}");
    assert!(!told.contains("CA_ADMIN_PASSWORD"), "{told}");
    for (link, target) in [
        (
            "home/fabric-ca-server-config.yaml",
            "memory/fabric-ca-server-config.yaml",
        ),
        ("home/msp", "memory/msp"),
        (
            "memory/msp/keystore/IssuerSecretKey",
            "home/idemix/IssuerSecretKey",
        ),
    ] {
        assert_eq!(fs::read_link(at(link)).unwrap(), at(target), "{link}");
    }
}

#[test]
fn the_script_starts_again_on_a_volume_of_its_own_and_stops_where_it_cannot_be_right() {
    use std::fs;
    let again = start("5ec4e7", |folder| {
        fs::create_dir_all(folder.join("home/idemix")).unwrap();
        std::os::unix::fs::symlink("/gone", folder.join("home/msp")).unwrap();
        std::os::unix::fs::symlink("/gone", folder.join("home/fabric-ca-server-config.yaml"))
            .unwrap();
    });
    assert!(again.output.status.success(), "{:?}", again.output);
    for (password, foreign) in [("", false), ("5ec4e7", true)] {
        let run = start(password, |folder| {
            if foreign {
                fs::create_dir_all(folder.join("home/msp/keystore")).unwrap();
            }
        });
        assert!(!run.output.status.success());
        assert!(String::from_utf8_lossy(&run.output.stderr).starts_with("start.sh: "));
    }
}
