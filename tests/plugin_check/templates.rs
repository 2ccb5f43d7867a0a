//! Template plugins: the sample, new projects, values in each kind of file, keys, and errors.

use ring::rand::SystemRandom;
use ring::signature::{self, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _};

use super::installed::User;
use super::*;

const SAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/sample-plugins/storage_custom");
const CREATE: &str = "create demo --release 6.7 --nodes 2 --storage ./mine";

/// The first eight lines of `plugin.yaml`.
const MANIFEST: &str = r#"name: mine
version: "1.0"
stack: cita-cloud
role: storage
series: ["6.7"]
images: {storage: "example/storage:1"}
facts:
  node: {grpcPort: "{{ 50000 + 3 }}", config: {}}
"#;

/// The first five lines of a pod's template.
const POD: &str = "kind: Pod
spec:
  containers:
    - name: storage
      image: {{ images.storage }}
";

/// Returns a user with the plugin `./mine`. The text in `manifest` is appended to [`MANIFEST`], and the text in `pod` is appended to
/// [`POD`].
fn author(manifest: &str, pod: &str, files: &[(&str, &str)]) -> User {
    let user = User::new();
    let (manifest, pod) = (format!("{MANIFEST}{manifest}"), format!("{POD}{pod}"));
    let required = [("plugin.yaml", &*manifest), ("templates/pod.yaml", &*pod)];
    for (name, text) in required.iter().chain(files) {
        guests::put(&user.path("mine").join(name), text.as_bytes());
    }
    user
}

/// Returns a file that `--output-dir out` has written for the first node.
fn node_file(user: &User, name: &str) -> String {
    std::fs::read_to_string(user.path("out/cita-cloud/demo/node0").join(name)).unwrap()
}

/// Returns the container `storage` of the first node.
fn container(user: &User, flags: &str) -> Value {
    let objects = user.run(&format!("{CREATE} {flags} --dry-run=client -o json"));
    let objects: Value = serde_json::from_str(&objects).unwrap();
    let pods = objects["items"].as_array().unwrap().iter();
    pods.filter_map(|object| object.pointer("/spec/template/spec/containers")?.as_array())
        .flatten()
        .find(|container| container["name"] == "storage")
        .unwrap()
        .clone()
}

#[test]
fn the_storage_sample_is_short_and_passes_its_checks() {
    let lines = ["plugin.yaml", "templates/pod.yaml", "files/config.toml"]
        .map(|name| std::fs::read_to_string(Path::new(SAMPLE).join(name)).unwrap());
    assert!(lines.concat().lines().count() < 40);
    let user = User::new();
    std::os::unix::fs::symlink(SAMPLE, user.path("sample")).unwrap();
    user.run("plugin check ./sample").assert_lacks("warning");
    user.run("plugin test ./sample --dir sample/tests/golden");
}

#[test]
fn new_projects_pass_their_checks_and_snapshot_tests() {
    let user = User::new();
    for (name, flags) in [
        ("my_addon", ""),
        ("my_storage", "--stack cita-cloud --role storage"),
        ("my_msp", "--stack fabric --role msp"),
        ("my_explorer", "--stack evm --role explorer"),
        ("my_db", "--stack fabric --role state-db"),
        (
            "my_executor",
            "--stack cita-cloud --role executor --release 6.7",
        ),
    ] {
        user.run(&format!("plugin new {name} --language template {flags}"));
        user.run(&format!("plugin check ./{name}"))
            .assert_lacks("warning");
        let test = format!("plugin test ./{name} --dir {name}/tests/golden");
        user.run(&format!("{test} --bless"));
        user.run(&test).assert_contains("passed");
    }
}

#[test]
fn ethaddress_matches_the_address_of_the_private_key_one() {
    let point = "79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798\
        483ada7726a3c4655da4fbfc0e1108a8fd17b448a68554199c47d08ffb10d4b8";
    let with_key = |key: &str| {
        author(
            "",
            &format!("      args: [{{{{ '{key}' | ethaddress }}}}]\n"),
            &[],
        )
    };
    for prefix in ["04", "0x"] {
        let arguments = &container(&with_key(&format!("{prefix}{point}")), "")["args"];
        assert_eq!(arguments[0], "0x7e5f4552091a69125d5dfcb7b8c2659029395bdf");
    }
    with_key(&point[..64])
        .fails(&format!("{CREATE} --dry-run=client"), 1)
        .assert_contains("expected an uncompressed public key");
}

#[test]
fn the_built_file_is_reproducible_and_runs_without_the_hosts_engine() {
    let user = author(
        "dataFormat: none\n",
        "      args: [{{ subject.name }}]\n",
        &[],
    );
    let built = user.run("plugin build mine");
    assert_eq!(user.run("plugin build ./mine/"), built);
    let mut component = std::fs::read(user.path("mine.wasm")).unwrap();
    // Add an extra section. The host then no longer recognizes the component as its built-in template engine, and has to compile it.
    section::append(&mut component, "other", b"");
    user.write("mine.wasm", &component);
    user.run("plugin check ./mine.wasm");
    user.run("plugin run ./mine.wasm describe")
        .assert_contains("example/storage:1");
}

#[test]
fn values_cannot_change_the_structure() {
    let text = "a: b\nsecurityContext: {privileged: true} # \"'\\ \u{e000}0\u{e001} {{ 1 }}";
    let options = json!({
        "text": {"type": "string", "default": text},
        "list": {"type": "array", "items": {"type": "string"}, "default": ["1", "no"]},
        "port": {"type": "integer", "default": 80},
    });
    let pod = r#"      command: {{ options.list }}
      args:
        - {{ options.text }}
        - "<{{ options.text }}>"
        - |
          {{ options.text }}
        - "{{ options.port }}"
      ports: [{containerPort: {{ options.port }}}]
      mounts:
      {% for name in ["a.yaml", "a.json", "a.toml", "a.sh"] %}
        - {path: "/etc/{{ name }}", file: {{ name }}}
      {% endfor %}
"#;
    let files = [
        ("files/a.yaml", "text: {{ options.text }}"),
        ("files/a.json", r#"{"text": "{{ options.text }}"}"#),
        ("files/a.toml", r#"text = "{{ options.text }}""#),
        ("files/a.sh", "printf %s {{ options.text | shellquote }}"),
    ];
    let user = author(&format!("options: {options}\n"), pod, &files);
    let container = container(&user, "--storage-port 81");
    assert_eq!(container["command"], json!(["1", "no"]));
    let expected = json!([text, format!("<{text}>"), format!("{text}\n"), "81"]);
    assert_eq!(container["args"], expected);
    assert_eq!(container["ports"][0]["containerPort"], 81);

    user.run(&format!("{CREATE} --output-dir out"));
    let parsed: [Value; 3] = [
        serde_yaml::from_str(&node_file(&user, "a.yaml")).unwrap(),
        serde_json::from_str(&node_file(&user, "a.json")).unwrap(),
        toml::from_str(&node_file(&user, "a.toml")).unwrap(),
    ];
    assert_eq!(json!(parsed), json!(vec![json!({"text": text}); 3]));
    let mut shell = Command::new("sh");
    shell
        .args(["-c", &node_file(&user, "a.sh")])
        .assert()
        .stdout(text);
}

#[test]
fn only_tojson_and_safe_turn_escaping_off_in_json_and_toml() {
    let text = "a\", \"marker\": \"b\nmarker = \\n\u{7f}\\";
    let (upper, first_line) = (text.to_uppercase(), text.lines().next().unwrap());
    let list = json!([",", text]).to_string();
    let cases = [
        ("{{ text | shellquote }}", format!("'{text}'")),
        ("{{ text | shellquote ~ text }}", format!("'{text}'{text}")),
        (
            "{{ [text] | map('shellquote') | join }}",
            format!("'{text}'"),
        ),
        (
            "{% filter shellquote %}x{{ text }}{% endfilter %}",
            format!("'x{text}'"),
        ),
        ("{{ text | e }}", text.to_owned()),
        (
            "{% autoescape 'html' %}{{ '\\\\' | escape }}{% endautoescape %}",
            "\\".to_owned(),
        ),
        (
            "{% autoescape false %}{{ echo(text) }}{% endautoescape %}",
            text.to_owned(),
        ),
        ("{{ echo(text) }}", text.to_owned()),
        ("{{ echo(echo(text)) | upper }}", upper),
        ("{{ echo(text) | reverse }}", text.chars().rev().collect()),
        ("{{ echo(text) | split('\"') | first }}", text.to_owned()),
        ("{{ echo(text) | last }}", "\\".to_owned()),
        ("{{ echo('%.2s') | format(text) }}", "a\"".to_owned()),
        (
            "{% set line %}{{ text | lines | first }}{% endset %}{{ line }}",
            first_line.to_owned(),
        ),
        ("{{ [',', text] }}", list),
    ];
    let start = "{% set text = options.text %}{% macro echo(value) %}{{ value }}{% endmacro %}";
    let strings: Vec<String> = cases
        .iter()
        .map(|(case, _)| format!("\"{case}\""))
        .collect();
    let values = format!(
        "[{},\n{{{{ text[:3] | tojson }}}}, {{{{ '\"raw\"' | safe }}}}, {{{{ [text] }}}}]",
        strings.join(",\n")
    );
    let (json, toml) = (
        format!("{start}{{\"values\": {values}}}"),
        format!("{start}values = {values}"),
    );
    let files = [("files/a.json", &*json), ("files/a.toml", &*toml)];
    let options = json!({"text": {"type": "string", "default": text}});
    let options = options.to_string().replace('\u{7f}', "\\u007f");
    let manifest = format!("exports: [a.json, a.toml]\noptions: {options}\n");
    let user = author(&manifest, "", &files);
    user.run(&format!("{CREATE} --output-dir out"));
    let mut expected: Vec<Value> = cases.into_iter().map(|(_, text)| text.into()).collect();
    expected.extend([json!("a\","), json!("raw"), json!([text])]);
    let parsed: [Value; 2] = [
        serde_json::from_str(&node_file(&user, "a.json")).unwrap(),
        toml::from_str(&node_file(&user, "a.toml")).unwrap(),
    ];
    for file in parsed {
        assert_eq!(file, json!({"values": expected}));
    }
}

#[test]
fn keys_match_their_public_keys_and_survive_later_runs() {
    let manifest = "needs: [network]
options:
  token: {type: string, x-chain-secret: true}
keys:
  password: {type: password, length: 20}
  token: {type: password, option: token}
  salt: {type: random, length: 16, encoding: raw}
  ed: {type: ed25519}
  nist: {type: p256}
  koblitz: {type: secp256k1, encoding: pem}
";
    let file = r#"{"secrets": {{ secrets | items | rejectattr("0", "eq", "salt") | list }},
        "salt": "{{ secrets.salt | b64encode }}", "keys": {{ keys }},
        "facts": {{ facts(role) }}, "peer": {{ facts("network", nodes[1]).grpcPort }} }"#;
    let pod = "      mounts: [{path: /keys.json, file: keys.json}, {env: TOKEN, key: token}]\n";
    let user = author(manifest, pod, &[("secrets/keys.json", file)]);
    user.write("token", b"given-by-the-user\n");
    user.run(&format!(
        "{CREATE} --storage-token-file token --output-dir out"
    ));
    let first = node_file(&user, "keys.json");
    let output: Value = serde_json::from_str(&first).unwrap();
    let secret = |name: &str| {
        let mut pairs = output["secrets"].as_array().unwrap().iter();
        pairs.find(|pair| pair[0] == name).unwrap()[1]
            .as_str()
            .unwrap()
    };
    let public = |name: &str| {
        let key = &output["facts"]["publicKeys"][name];
        assert_eq!(*key, output["keys"][name]["publicKey"]);
        hex::decode(key.as_str().unwrap()).unwrap()
    };
    assert_eq!(secret("token"), "given-by-the-user");
    assert_eq!(
        secret("password").matches(char::is_alphanumeric).count(),
        20
    );
    assert_eq!(output["salt"].as_str().unwrap().len(), 24);
    assert_eq!(output["facts"]["grpcPort"], 50003);
    assert_eq!(output["peer"], 50000);
    let ed = Ed25519KeyPair::from_seed_unchecked(&hex::decode(secret("ed")).unwrap());
    assert_eq!(ed.unwrap().public_key().as_ref(), public("ed"));
    EcdsaKeyPair::from_private_key_and_public_key(
        &signature::ECDSA_P256_SHA256_FIXED_SIGNING,
        &hex::decode(secret("nist")).unwrap(),
        &public("nist"),
        &SystemRandom::new(),
    )
    .unwrap();
    // The base64 of the PKCS #8 header, which ends with the curve's OID 1.3.132.0.10.
    secret("koblitz").assert_contains("KEY-----\nMD4CAQAwEAYHKoZIzj0CAQYFK4EEAAoE");
    assert_eq!(public("koblitz").len(), 65);

    user.run("apply demo --nodes 3 --storage ./mine --output-dir out");
    assert_eq!(node_file(&user, "keys.json"), first);
    let manifests = std::fs::read_to_string(user.path("out/demo.yaml")).unwrap();
    manifests.assert_lacks(secret("password"));
}

#[test]
fn errors_in_templates_have_a_file_and_line() {
    let mount = "      mounts: [{path: /a, file: a}]\n";
    for (pod, file, expected) in [
        (
            "      args: [{{ options.typo }}]\n",
            "",
            "templates/pod.yaml:6: undefined value",
        ),
        (
            "      args: {{ [typo] }}\n",
            "",
            "templates/pod.yaml:6: undefined value",
        ),
        ("\n{% if %}\n", "", "templates/pod.yaml:7: syntax error"),
        (
            "      args:\n{% for n in range(9) %}\n        - a\n{% endfor %}\n      tty: a: b\n",
            "",
            "templates/pod.yaml:10: invalid YAML",
        ),
        (
            "      mounts:\n        - {path: /a, fil: a}\n",
            "",
            "templates/pod.yaml:7: mounts[0]",
        ),
        (
            "      mounts:\n        - {env: A, key: a}\n",
            "",
            "pod.yaml:7: plugin.yaml declares no key `a`",
        ),
        (
            "{% set a %}{{ 1 }}{% endset %}",
            "",
            "blocks cannot print values",
        ),
        (
            mount,
            "\n{{ 'a\\nb' }}",
            "files/a:2: the value contains a line break",
        ),
        (mount, "{{ secrets.a }}", "files/a:1: undefined value"),
        (
            mount,
            "{{ fail('too few nodes') }}",
            "files/a:1: too few nodes",
        ),
        (
            mount,
            "{% include 'files/a' %}",
            "files/a:1: recursion limit exceeded",
        ),
        (
            mount,
            "{% for a in range(9999) %}{% for b in range(9999) %}{% endfor %}{% endfor %}",
            "files/a:1: the template exceeded the limit",
        ),
    ] {
        author("", pod, &[("files/a", file)])
            .fails(&format!("{CREATE} --dry-run=client"), 1)
            .assert_contains(expected);
    }
}

#[test]
fn invalid_folders_are_not_built() {
    let large = "x".repeat(1 << 20);
    for (manifest, file, expected) in [
        (
            "imags: {}",
            ("files/a", ""),
            "plugin.yaml:9: unknown field `imags`",
        ),
        (
            "ports: [{name: a, port: 1}]",
            ("files/a", ""),
            "plugin.yaml:9: ports: unknown field `port`",
        ),
        (
            "keys:\n  a: {type: rsa}",
            ("files/b", ""),
            "plugin.yaml:10: keys.a.type",
        ),
        (
            "keys:\n  a: {type: random, length: 1}",
            ("files/b", ""),
            "must be from 8 to 1024",
        ),
        (
            "keys:\n  a: {type: random}",
            ("files/a", ""),
            "a file has the same name",
        ),
        (
            "  chain: {a: {{ b }}}",
            ("files/a", ""),
            "plugin.yaml:9: a value that starts with `{{`",
        ),
        (
            "  chain: {a: '{{ b'}",
            ("files/a", ""),
            "plugin.yaml:9:14: syntax error",
        ),
        ("", ("files/a", "\n{% end %}"), "files/a:2: syntax error"),
        ("", ("templates/a.txt", ""), "expected a .yaml file"),
        ("", ("files/a", &large), "at most 1 MiB"),
    ] {
        let user = author(manifest, "", &[file]);
        user.fails("plugin build ./mine", 1)
            .assert_contains(expected);
        assert!(!user.path("mine.wasm").exists());
    }
    let user = author("", "", &[]);
    std::os::unix::fs::symlink("../plugin.yaml", user.path("mine/templates/a.yaml")).unwrap();
    user.fails("plugin build ./mine", 1)
        .assert_contains("symbolic links are not followed");
}
