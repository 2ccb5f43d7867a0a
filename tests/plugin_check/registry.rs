//! Tests fetching plugins from registries, web servers and indexes. A plugin is installed only if it is complete and matches its
//! digest.

use std::os::unix::fs::PermissionsExt as _;
use std::time::{Duration, Instant};

use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::installed::User;
use super::oci_registry::{OciRegistry, digest};
use super::*;

/// Returns a user with a small plugin called `hostile`, and a registry that contains the plugin.
fn pushed() -> (User, OciRegistry, String) {
    let (user, registry) = (User::new(), OciRegistry::start());
    user.write("good.wasm", &hostile_component("good"));
    let artifact = format!("oci://{}/team/hostile:1", registry.address);
    let said = user.run(&format!("plugin push good.wasm {artifact}"));
    said.assert_starts_with(&format!("{artifact}@sha256:"));
    (user, registry, artifact)
}

#[test]
fn what_is_pushed_is_installed_elsewhere_and_updated() {
    let (user, registry, artifact) = pushed();
    let uploads = registry.count("POST");
    assert_eq!(uploads, 2);
    user.run(&format!("plugin push good.wasm {artifact}"));
    assert_eq!(registry.count("POST"), uploads, "the registry has it");

    let other = User::new();
    let said = other.run(&format!("plugin install {artifact}"));
    assert_eq!(said, "plugin/hostile installed\n");
    let shown = other.run("plugin info hostile -o json");
    let shown: Value = serde_json::from_str(&shown).unwrap();
    let component = hostile_component("good");
    assert_eq!(shown["digest"], digest(&component));
    assert_eq!(
        other.run("plugin update hostile"),
        "plugin/hostile unchanged\n"
    );

    let mut newer = component;
    section::append(&mut newer, "build", b"2");
    user.write("newer.wasm", &newer);
    user.run(&format!("plugin push newer.wasm {artifact}"));
    assert_eq!(other.run("plugin update"), "plugin/hostile updated\n");
    let shown = other.run("plugin info hostile -o json");
    shown.assert_contains(&digest(&newer));
}

#[test]
fn update_moves_to_the_highest_version_tag() {
    let (user, registry, first) = pushed();
    let mut component = hostile_component("good");
    let old = digest(&component);
    user.run(&format!("plugin info {first}"))
        .assert_contains(&old);
    user.run(&format!("plugin install {first}"));
    section::append(&mut component, "build", b"10");
    user.write("newer.wasm", &component);
    user.run(&format!("plugin push newer.wasm {first}0"));

    let list = "GET /v2/team/hostile/tags/list";
    registry.reply_once(list, 403, "Server: mock", b"");
    user.fails("plugin update", 0)
        .assert_contains("cannot look for a newer version");
    registry.reply_once(
        list,
        200,
        r#"Link: <?last=9>; rel="next""#,
        br#"{"tags": ["9", "latest"]}"#,
    );
    assert_eq!(user.run("plugin update"), "plugin/hostile updated\n");
    user.run("plugin info hostile")
        .assert_contains(&digest(&component));
    user.run(&format!("plugin info hostile@{old}"))
        .assert_contains(&old);
}

#[test]
fn what_is_missing_cut_or_changed_is_not_installed() {
    let (user, registry, artifact) = pushed();
    let refused = |source: &str, why: &str| {
        let said = user.fails(&format!("plugin install {source}"), 1);
        said.assert_contains(why);
        assert_eq!(said.matches("error:").count(), 1, "{said}");
    };
    let other = format!("oci://{}/team/hostile:2", registry.address);
    refused(&other, "`2` not found in repository `team/hostile`");
    registry.set(|state| state.is_cut = true);
    refused(&artifact, "was interrupted after");
    registry.set(|state| {
        state.is_cut = false;
        for blob in state.blobs.values_mut() {
            blob.reverse();
        }
    });
    refused(&artifact, "digest mismatch for");
    let pinned = format!("{artifact}@{}", digest(b"another"));
    registry.set(|state| {
        let manifest = state.manifests["team/hostile:1"].clone();
        let key = format!("team/hostile:{}", digest(b"another"));
        state.manifests.insert(key, manifest);
    });
    refused(&pinned, "digest mismatch for");
    registry.set(|state| {
        let large = vec![b' '; 2 << 20];
        state.manifests.insert("team/hostile:1".to_owned(), large);
    });
    refused(&artifact, "is larger than the limit of 1 MiB");
    refused("oci://registry.example/x", "the tag is missing");
    user.run("plugin list").assert_lacks("hostile");
}

#[test]
fn a_pinned_plugin_stays_and_its_later_version_is_reported() {
    let (user, _registry, artifact) = pushed();
    let pinned = user.run(&format!("plugin push good.wasm {artifact}"));
    user.run(&format!(
        "plugin install {}",
        pinned.split(' ').next().unwrap()
    ));
    user.fails("plugin update", 0).assert_lacks("pinned");
    let later = format!("{}2", artifact.strip_suffix('1').unwrap());
    user.run(&format!("plugin push good.wasm {later}"));
    let output = user.fails("plugin update", 0);
    output.assert_contains("plugin hostile is pinned to a digest, but version 2 exists");
    output.assert_contains(&format!("plugin install {later}"));
}

#[test]
fn a_login_is_that_of_docker() {
    let (user, registry, artifact) = pushed();
    registry.set(|state| state.is_closed = true);
    let install = format!("plugin install {artifact}");
    let said = user.fails(&install, 1);
    said.assert_contains("who are you");
    let hint = format!("hint: docker login {}", registry.address);
    said.assert_contains(&hint);

    let config = |text: &str| {
        std::fs::create_dir_all(user.path(".docker")).unwrap();
        user.write(".docker/config.json", text.as_bytes());
    };
    let address = &registry.address;
    config(&format!(
        r#"{{"auths": {{"{address}": {{"username": "ann", "password": "secret"}}}}}}"#
    ));
    assert_eq!(user.run(&install), "plugin/hostile installed\n");

    // A mock credential helper that reads the registry's name and answers like Docker's helpers.
    let helper = user.path("docker-credential-mock");
    let script = "#!/bin/sh\nread -r _\necho '{\"Username\": \"ann\", \"Secret\": \"secret\"}'\n";
    std::fs::write(&helper, script).unwrap();
    std::fs::set_permissions(&helper, std::fs::Permissions::from_mode(0o755)).unwrap();
    config(&format!(r#"{{"credHelpers": {{"{address}": "mock"}}}}"#));
    assert_eq!(user.run(&install), "plugin/hostile unchanged\n");
    config(r#"{"credsStore": "none"}"#);
    let said = user.fails(&install, 1);
    let expected = format!("cannot get credentials for {address} from docker-credential-none");
    said.assert_contains(&expected);

    // As in Docker, the credential store takes precedence over an entry in `auths`.
    let config_with_entry = |password: &str| {
        let auths = json!({address: {"username": "ann", "password": password}});
        config(&json!({"credsStore": "mock", "auths": auths}).to_string());
    };
    config_with_entry("outdated");
    user.run(&install);
    let failing_helper = |message: &str| {
        let script = format!("#!/bin/sh\nread -r _\necho {message}\nexit 1\n");
        std::fs::write(&helper, script).unwrap();
    };
    config_with_entry("secret");
    failing_helper("credentials not found in native keychain");
    user.run(&install);
    failing_helper("the keychain is locked");
    let errors = user.fails(&install, 1);
    errors.assert_contains("failed: the keychain is locked");
}

#[test]
fn rate_limited_requests_are_retried_within_bounds() {
    let (user, registry, artifact) = pushed();
    let limit = |request: &str, seconds: u32| {
        let body = br#"{"errors": [{"message": "slow down"}]}"#;
        registry.reply_once(request, 429, &format!("Retry-After: {seconds}"), body);
    };
    limit("PUT /v2/team/hostile/manifests/1", 0);
    user.run(&format!("plugin push good.wasm {artifact}"));
    assert_eq!(registry.count("PUT /v2/team/hostile/manifests/1"), 3);

    let install = format!("plugin install {artifact}");
    let manifest = "GET /v2/team/hostile/manifests/1";
    limit(manifest, 1);
    let started = Instant::now();
    assert_eq!(user.run(&install), "plugin/hostile installed\n");
    assert!(started.elapsed() >= Duration::from_secs(1));
    assert_eq!(registry.count(manifest), 2);

    limit(manifest, 3600);
    let errors = user.fails(&install, 1);
    errors.assert_contains("429 Too Many Requests: slow down");
    errors.assert_contains("again in 3600 seconds");
    assert_eq!(registry.count(manifest), 3);

    for _ in 0..6 {
        limit(manifest, 0);
    }
    let errors = user.fails(&install, 1);
    errors.assert_contains("again later");
    assert_eq!(registry.count(manifest), 3 + 5);
}

#[test]
fn a_redirect_target_gets_no_credentials() {
    let (user, registry, artifact) = pushed();
    registry.set(|state| state.is_closed = true);
    let auths = json!({&registry.address: {"username": "ann", "password": "secret"}});
    std::fs::create_dir(user.path(".docker")).unwrap();
    user.write(
        ".docker/config.json",
        json!({"auths": auths}).to_string().as_bytes(),
    );
    let storage = OciRegistry::start();
    let redirect = || {
        let location = format!("Location: http://{}/blob?key=hunter2", storage.address);
        registry.reply_once("GET /v2/team/hostile/blobs/", 307, &location, b"");
    };
    let install = format!("plugin install {artifact}");

    redirect();
    storage.reply_once(
        "GET /blob",
        200,
        "Server: storage",
        &hostile_component("good"),
    );
    assert_eq!(user.run(&install), "plugin/hostile installed\n");

    // If a redirect leads to another server, the client must ignore an authentication challenge from that server.
    redirect();
    let challenge = format!(
        "WWW-Authenticate: Bearer realm=\"http://{}/token\"",
        storage.address
    );
    storage.reply_once("GET /blob", 401, &challenge, b"");
    let log = user.fails(&format!("{install} -v=6"), 1);
    log.assert_contains("denied access");
    assert_eq!(storage.count("GET /blob"), 2);
    storage.set(|state| assert_eq!(state.authorizations, [""; 0]));

    let request = format!("GET http://{}/blob 401 Unauthorized in ", storage.address);
    log.assert_contains(&request);
    log.assert_lacks("hunter2");
    log.assert_lacks("for-ann");
}

#[test]
fn chunked_responses_and_redirects_are_bounded() {
    let (user, registry) = (User::new(), OciRegistry::start());
    let install = format!("plugin install oci://{}/tool:1", registry.address);
    let manifest = "GET /v2/tool/manifests/1";
    let body = format!("200000\r\n{}\r\n0\r\n\r\n", " ".repeat(0x20_0000));
    registry.reply_once(manifest, 200, "Transfer-Encoding: chunked", body.as_bytes());
    let errors = user.fails(&install, 1);
    errors.assert_contains("larger than the limit of 1 MiB");

    for _ in 0..6 {
        registry.reply_once(manifest, 302, "Location: 1", b"");
    }
    let errors = user.fails(&install, 1);
    errors.assert_contains("too many redirects");
}

#[test]
fn a_tag_can_be_an_image_index() {
    let (user, registry, _) = pushed();
    let store = |version: &str, manifest: &[u8]| {
        let key = format!("team/hostile:{version}");
        registry.set(|state| drop(state.manifests.insert(key, manifest.to_vec())));
    };
    let tag_index = |manifests: Value| {
        let media_type = "application/vnd.oci.image.index.v1+json";
        let index = json!({"schemaVersion": 2, "mediaType": media_type, "manifests": manifests});
        store("all", index.to_string().as_bytes());
        store(
            &digest(index.to_string().as_bytes()),
            index.to_string().as_bytes(),
        );
        digest(index.to_string().as_bytes())
    };
    let repository = format!("oci://{}/team/hostile", registry.address);
    let install = format!("plugin install {repository}:all");
    let fails_with = |manifests: Value, expected: &str| {
        tag_index(manifests);
        let errors = user.fails(&install, 1);
        errors.assert_contains(expected);
    };
    let manifest = registry.state.lock().unwrap().manifests["team/hostile:1"].clone();
    let second_manifest = [manifest.as_slice(), b"\n"].concat();
    store(&digest(&second_manifest), &second_manifest);
    store(&digest(b"changed"), &manifest);
    let plugin = json!({"digest": digest(&manifest)});
    let second = json!({"digest": digest(&second_manifest), "platform": {"os": "wasip2", "architecture": "wasm"}});
    let image =
        json!({"digest": digest(b"image"), "platform": {"os": "linux", "architecture": "amd64"}});

    fails_with(
        json!([image]),
        "application/wasm layer (platforms: linux/amd64)",
    );
    fails_with(json!([plugin, second]), "found 2 WebAssembly manifests");
    fails_with(json!([{"digest": digest(b"changed")}]), "digest mismatch");
    fails_with(json!([{"digest": digest(b"deleted")}]), "is missing");
    fails_with(json!([{"digest": "../1"}]), "invalid digest: ../1");
    fails_with(json!(vec![&plugin; 17]), "more than 16 manifests");

    let pinned = tag_index(json!([image, second]));
    assert_eq!(user.run(&install), "plugin/hostile installed\n");
    tag_index(json!([plugin]));
    let output = user.run(&format!("plugin install {repository}@{pinned}"));
    output.assert_starts_with("plugin/hostile ");
    assert_eq!(user.run("plugin update"), "plugin/hostile unchanged\n");
}

#[test]
fn an_index_leads_to_a_plugin_and_says_which_it_must_be() {
    let (user, registry) = (User::new(), OciRegistry::start());
    let component = hostile_component("good");
    let file = component.clone();
    registry.set(|state| {
        state.files.insert("/hostile.wasm".to_owned(), file);
    });
    let entry = |digest: &str| {
        let source = format!("http://{}/hostile.wasm", registry.address);
        let entry = format!(
            "summary = \"Means \\u001b[2Jharm\"\nstack = \"pebble\"\nrole = \"chorus\"\n[[versions]]\nversion = \"0.0.0\"\ndigest = \"{digest}\"\nsource = \"{source}\"\n"
        );
        user.write("index/hostile.toml", entry.as_bytes());
    };
    std::fs::create_dir(user.path("index")).unwrap();
    entry(&digest(b"another"));
    user.fails("plugin install hostile", 1)
        .assert_contains("index add");
    assert_eq!(
        user.run("plugin index add acme index"),
        "index/acme added\n"
    );
    let found = user.run("plugin search HARM");
    assert!(found.contains("acme/hostile") && !found.contains('\u{1b}'));
    let said = user.fails("plugin install hostile", 1);
    said.assert_contains("digest mismatch for");
    entry(&digest(&component));
    user.run("plugin info hostile")
        .assert_contains(&digest(&component));
    assert_eq!(
        user.run("plugin install acme/hostile@0.0.0"),
        "plugin/hostile installed\n"
    );
    let said = user.fails("plugin install hostil", 1);
    said.assert_contains("did you mean `hostile`?");
    let listed = user.run("plugin index list");
    listed.assert_contains("acme");
    user.run("plugin index remove acme");
    assert!(user.path("index/hostile.toml").exists());
}

#[test]
fn a_version_tag_names_one_checked_build_of_that_version() {
    let (user, registry, _) = pushed();
    let push = |file: &str, tag: &str, code| {
        user.fails(
            &format!(
                "plugin push {file} oci://{}/team/hostile:{tag}",
                registry.address
            ),
            code,
        )
    };
    push("good.wasm", "0.3.0", 1).assert_contains("use the tag 0.0.0");
    push("good.wasm", "0.0.0", 0);
    push("good.wasm", "0.0.0", 0);
    let mut newer = hostile_component("good");
    section::append(&mut newer, "build", b"2");
    user.write("newer.wasm", &newer);
    push("newer.wasm", "0.0.0", 1).assert_contains("already holds another build");

    let manifest =
        b"name: v\nversion: 1.0.0\nstack: '*'\nrole: addon\nimages: {web: 'nginx:latest'}";
    guests::put(&user.path("v/plugin.yaml"), manifest);
    push("./v", "1.0.0", 1).assert_contains("kubectl chain plugin check ./v");
}

#[test]
fn an_index_gets_no_signature_of_an_earlier_build() {
    let user = User::new();
    user.write("good.wasm", &hostile_component("good"));
    user.write("good.wasm.minisig", b"signature");
    let signature = std::fs::File::options()
        .append(true)
        .open(user.path("good.wasm.minisig"))
        .unwrap();
    signature.set_modified(std::time::UNIX_EPOCH).unwrap();
    std::fs::create_dir(user.path("index")).unwrap();
    user.fails("plugin index add-entry index good.wasm", 1)
        .assert_contains("is older than the plugin");
}
