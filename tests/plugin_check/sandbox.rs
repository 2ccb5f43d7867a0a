//! Tests what a plugin can access on the user's computer, and the review that the user sees first. `tests/chain/markers.rs` covers all
//! strings that a plugin controls.

use super::installed::User;
use super::*;

/// Writes a version of the add-on `./v`. `fields` is appended to its `plugin.yaml`.
fn publish(user: &User, version: u32, fields: &str) {
    let manifest = format!(
        "name: v\nversion: {version}.0.0\nstack: '*'\nrole: addon\nimages: {{web: 'nginx:{version}'}}\n{fields}"
    );
    let pod = "kind: Pod\nspec:\n  containers: [{name: web, image: '{{ images.web }}', args: ['{{ options }}']}]";
    guests::put(&user.path("v/plugin.yaml"), manifest.as_bytes());
    guests::put(&user.path("v/templates/pod.yaml"), pod.as_bytes());
}

#[test]
fn a_new_version_needs_a_grant_to_read_a_saved_value_as_a_path() {
    for (first, second) in [
        (
            "note: {type: string, default: note.txt}",
            "{note: {type: string, format: file}}",
        ),
        (
            "note: {type: string, default: note.txt}",
            "{other: {type: string, format: file, x-chain-aliases: [note]}}",
        ),
        (
            "noteFile: {type: string, default: note.txt}",
            "{note: {type: string, x-chain-secret: true}}\nkeys: {a: {type: password, option: note}}",
        ),
    ] {
        let user = User::new();
        user.write("note.txt", b"private words");
        publish(&user, 1, &format!("options: {{{first}}}"));
        user.run("plugin install ./v");
        user.run("create demo --stack quorum --nodes 1 --addon v --output-dir out");
        user.write(
            "chain.yaml",
            user.run("apply demo --output-dir out -o spec").as_bytes(),
        );
        // Publish a version that lists the file in its own `permissions`. That must not be enough to read the file: only the user can grant
        // access.
        publish(
            &user,
            2,
            &format!("permissions: ['read:note.txt']\noptions: {second}"),
        );
        user.fails("plugin update v -y", 0)
            .assert_contains("reads:       NEW: ");
        let apply = "apply -f chain.yaml --accept-plugin v --output-dir out";
        for line in [
            apply,
            "create -f chain.yaml --accept-plugin v --dry-run=client",
        ] {
            let refusal = user.fails(line, 1);
            refusal.assert_contains("plugin v would receive your file note.txt");
            refusal.assert_contains("--grant v=read:note.txt");
        }
        user.fails(&format!("{apply} --grant v=read:note.txt"), 0)
            .assert_contains("v: receives your file note.txt");
    }
}

/// Creates a chain with an add-on that has the given option, and returns the chain's spec. Then updates the add-on to a version without
/// that option.
fn save_and_forget(user: &User, option: &str) -> String {
    publish(user, 1, &format!("options: {{{option}}}"));
    user.run("plugin install ./v");
    user.run("create demo --stack quorum --nodes 1 --addon v --output-dir out");
    let saved = user.run("apply demo --output-dir out -o spec");
    publish(user, 2, "");
    user.run("plugin update v -y");
    user.run("apply demo --accept-plugin v --output-dir out");
    saved
}

#[test]
fn a_saved_default_never_becomes_a_reference_by_itself() {
    for (first, last, object, permission) in [
        (
            "noteFile: {type: string, default: note.txt}",
            "{note: {type: string, x-chain-secret: true}}\nkeys: {a: {type: password, option: note}}",
            "file note.txt",
            "note.txt",
        ),
        (
            "db: {type: string, default: password}",
            "{db: {type: string, format: existing-secret}}",
            "Secret password",
            "secret/password",
        ),
        (
            "db: {type: string, default: ca}",
            "{db: {type: string, format: existing-configmap}}",
            "ConfigMap ca",
            "configmap/ca",
        ),
        (
            "db: {type: string, default: tls}",
            "{db: {type: string, format: secret-ref}}",
            "Secret tls",
            "secret/tls",
        ),
    ] {
        let user = User::new();
        user.write("note.txt", b"private words");
        let saved = save_and_forget(&user, first);
        publish(&user, 3, &format!("options: {last}"));
        user.run("plugin update v -y");
        let unpinned: Vec<&str> = saved
            .lines()
            .filter(|line| !line.contains("sha256:"))
            .collect();
        let apply = "apply -f chain.yaml --accept-plugin v --output-dir out";
        for text in [
            saved.clone(),
            unpinned
                .join("\n")
                .replace("    name: v\n    version", "  - name: v\n    version"),
        ] {
            user.write("chain.yaml", text.as_bytes());
            user.fails(apply, 1)
                .assert_contains(&format!("plugin v would receive your {object}"));
        }
        user.run(&format!("{apply} --grant v=read:{permission}"));
        // The user's consent also applies to the next build.
        publish(&user, 4, &format!("options: {last}"));
        user.run("plugin update v -y");
        user.fails(apply, 0)
            .assert_contains(&format!("v: receives your {object}"));
    }
}

#[test]
fn no_keyword_lets_a_plugin_choose_a_reference() {
    let user = User::new();
    user.write("note.txt", b"private words");
    let profile = "{production: [{reason: r, path: /options/b, value: note.txt}]}";
    let manifest = format!(
        "name: s\nversion: 1.0.0\nrole: stack\nimages: {{web: 'nginx:1'}}\nports: [{{name: rpc, number: 80, reach: clients}}]\noptions:\n  \
         doc: {{type: string, format: file, x-chain-aliases: [b]}}\n  b: {{type: string, enum: [note.txt]}}\n  \
         profile: {{type: string, enum: [production], x-chain-profiles: {profile}}}"
    );
    let pod = "kind: Pod\nspec:\n  containers: [{name: web, image: '{{ images.web }}', args: ['{{ options }}']}]";
    guests::put(&user.path("s/plugin.yaml"), manifest.as_bytes());
    guests::put(&user.path("s/templates/pod.yaml"), pod.as_bytes());
    let objects = user.run("create a --stack ./s --profile production --dry-run=client -o yaml");
    objects.assert_contains("note.txt");
    objects.assert_lacks("private words");

    publish(&user, 1, "");
    user.run("plugin install ./v");
    user.run("create demo --stack quorum --nodes 1 --addon v --output-dir out");
    publish(
        &user,
        2,
        "options: {tls: {type: string, format: secret-ref, default: '', x-chain-previous-default: db-password}}",
    );
    user.run("plugin update v -y");
    user.run("apply demo --accept-plugin v --output-dir out");
    std::fs::read_to_string(user.path("out/demo.yaml"))
        .unwrap()
        .assert_lacks("db-password");
}

#[test]
fn only_a_file_that_is_new_in_the_chain_file_causes_a_warning() {
    let user = User::new();
    user.write("note.txt", b"words");
    publish(&user, 1, "options: {note: {type: string, format: file}}");
    user.run("plugin install ./v");
    user.write(
        "chain.yaml",
        b"spec: {stack: quorum, nodes: 1, addons: [{plugin: v, options: {note: note.txt}}]}",
    );
    let named = "v: receives your file note.txt";
    user.fails("create demo -f chain.yaml --output-dir out", 0)
        .assert_contains(&format!("warning: {named}"));
    for line in [
        "apply demo -f chain.yaml --output-dir out",
        "create --stack quorum --addon v --addon-option v.note=note.txt --dry-run=client",
    ] {
        let notes = user.fails(line, 0);
        notes.assert_contains(named);
        notes.assert_lacks("warning: v:");
    }
}

#[test]
fn an_update_keeps_the_grants_and_asks_only_about_new_permissions() {
    let user = User::new();
    publish(&user, 1, "permissions: [root, connect]");
    let review = user.fails("plugin install ./v --grant root", 0);
    review.assert_contains("root (DANGEROUS: runs containers as root)");
    review.assert_contains("connect (reads the chain's addresses");
    publish(&user, 2, "permissions: [root, connect]");
    assert_eq!(
        user.run("plugin update v"),
        "plugin/v granted root\nplugin/v updated\n"
    );
    assert_eq!(user.run("plugin update v"), "plugin/v unchanged\n");

    publish(&user, 3, "permissions: [root, connect, hostPath]");
    let review = user.fails("plugin update v", 1);
    review.assert_contains("requests:    NEW: hostPath (DANGEROUS: ");
    assert_eq!(review.matches("NEW").count(), 1, "{review}");
    // A plugin with the same name from a different source does not inherit the permissions that the user granted.
    publish(&user, 4, "permissions: [root]");
    user.fails("plugin install ./v", 1);

    let client = concat!(env!("CARGO_MANIFEST_DIR"), "/sample-plugins/client_custom");
    user.fails(&format!("plugin install {client}"), 0)
        .assert_contains("node (generates and holds this key of each node)");
}

#[test]
fn an_output_folder_keeps_the_users_files_and_updates_its_own() {
    let user = User::new();
    let create = "create demo --stack evm --nodes 1 --output-dir out";
    let (own, added) = (
        user.path("out/evm/demo/node0/nodekey"),
        user.path("out/evm/demo/node1/nodekey"),
    );
    guests::put(&own, b"mine");
    for _ in 0..2 {
        user.fails(create, 1)
            .assert_contains("kubectl-chain did not write it");
    }
    assert_eq!(std::fs::read(&own).unwrap(), b"mine");
    std::fs::remove_file(&own).unwrap();
    user.run(create);
    let script = user.path("out/evm/demo/node0/start.sh");
    let current = std::fs::read(&script).unwrap();
    // Also test without `written.json`, because the output folders of earlier releases lack that file.
    for has_record in [true, false] {
        if !has_record {
            std::fs::remove_file(user.path("out/state/demo/written.json")).unwrap();
        }
        std::fs::write(&script, "outdated").unwrap();
        user.run(create);
        assert_eq!(std::fs::read(&script).unwrap(), current);
    }
    guests::put(&added, b"mine");
    user.fails("apply demo --nodes 2 --output-dir out", 1);
    assert_eq!(std::fs::read(&added).unwrap(), b"mine");
}

#[test]
fn a_second_chain_leaves_the_gitops_folder_to_the_first() {
    let user = User::new();
    let create = |name: &str| {
        user.fails(
            &format!("create {name} --stack evm --nodes 1 --output-dir out"),
            0,
        )
    };
    let read = || std::fs::read(user.path("out/gitops/chain/objects.yaml")).unwrap();
    create("first");
    let objects = read();
    create("second").assert_contains("describes chain `first`, and is unchanged");
    assert!(read() == objects);
    create("first").assert_lacks("describes chain");
}

#[test]
fn a_refused_file_is_never_quoted() {
    for rule in [
        "{type: string, format: file, maxLength: 1}",
        "{type: string, format: file, pattern: '^$'}",
        "{type: string, format: file, x-chain-fixed: true}",
        "{type: array, items: {type: string, pattern: '^[a-z]+$'}, x-chain-list-file: a word, maxItems: 1}",
    ] {
        let user = User::new();
        user.write("note.txt", b"private words");
        let saved = save_and_forget(&user, "note: {type: string, default: note.txt}");
        user.write("chain.yaml", saved.as_bytes());
        publish(&user, 3, &format!("options: {{note: {rule}}}"));
        user.fails("plugin update v -y", 0);
        let refusal = user.fails("apply -f chain.yaml --accept-plugin v --output-dir out", 1);
        refusal.assert_contains("`note`");
        refusal.assert_lacks("private");
    }
}

#[test]
fn an_inherited_option_needs_the_same_consent() {
    let user = User::new();
    let manifest = "name: st\nversion: 2.0.0\nstack: cita-cloud\nrole: storage\nseries: ['6.7']\nbase: storage_opendal";
    guests::put(&user.path("st/plugin.yaml"), manifest.as_bytes());
    user.write("note.txt", b"private words");
    user.run("plugin install ./st -y");
    let pin = format!("{{name: st, digest: 'sha256:{}'}}", "0".repeat(64));
    let spec = format!(
        "spec: {{release: '6.7', plugins: [{pin}], services: {{storage: {{plugin: st, options: {{secretAccessKeyFile: note.txt}}}}}}}}"
    );
    user.write("chain.yaml", spec.as_bytes());
    user.fails(
        "create -f chain.yaml --accept-plugin st --dry-run=client",
        1,
    )
    .assert_contains("plugin st would receive your file note.txt");
}
