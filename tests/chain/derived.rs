//! Tests derived plugins, which name a built-in plugin as their base. A derived plugin that overrides nothing must behave like its base.

use chain_authoring::sample_chain::SampleChain;
use chain_model::state::Store as _;
use chain_model::state::revision::Setting;
use chain_rehearsal::TextAssertions as _;
use chain_runtime::{Catalog, SharedPlugin};
use serde_json::json;

use super::*;
use crate::support::operator::Operator;

/// Installs the derived plugin `mine`, and writes `base.json` and `mine.json`, two chain files that differ only in the plugin.
fn prepare(user: &Operator, base: &SharedPlugin, catalog: &Catalog, extra: &str) {
    let about = &base.descriptor;
    let manifest = json!({
        "name": "mine", "stack": about.stack, "role": about.role, "base": about.name,
    });
    let manifest = serde_yaml::to_string(&manifest).unwrap() + extra;
    guests::put(
        &user.home.path().join("mine/plugin.yaml"),
        manifest.as_bytes(),
    );
    user.run("plugin install ./mine -y");
    let stack = catalog.stack(&about.stack).unwrap();
    let usual =
        Some(&stack.descriptor.default_release).filter(|release| about.series.contains(release));
    let release = usual.or(about.series.first()).unwrap();
    let mut file = json!(SampleChain::file(base, catalog, Some(release)).file);
    file["metadata"] = json!({"name": "demo"});
    if about.stack == "fabric" {
        file["spec"]["options"] = json!({"namespaces": "one"});
    } else if about.stack == "cita-cloud" {
        file["spec"]["expose"] = json!({"type": "ClusterIP"});
    }
    user.write_file("base.json", &file.to_string());
    file["spec"]["services"][&about.role] = json!("mine");
    user.write_file("mine.json", &file.to_string());
}

fn bases(catalog: &Catalog) -> Vec<&SharedPlugin> {
    let services = catalog
        .all()
        .filter(|plugin| !plugin.descriptor.role.is_empty());
    services.collect()
}

/// Rewrites the chain's first revision, so that it looks as if an older release with a different default image had stored it.
async fn age_default_image(user: &Operator, place: &str, image: &str) {
    let store = chain_cluster::ClusterStore::new(&user.admin, "demo", "", &user.admin.namespace);
    let mut revision = store.read_revision(1).await.unwrap();
    let settings = revision.settings.as_mut().unwrap();
    *settings.get_mut(place).unwrap() = Setting::Default(json!(image));
    user.kubectl(&["delete", "configmap"], "chain.demo.v1.0");
    #[allow(clippy::disallowed_methods, reason = "the test plays another binary")]
    store.write_revision(&revision).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_every_derived_plugin_renders_the_objects_of_its_base() {
    let catalog = Catalog::built_in().unwrap();
    let bases = bases(&catalog);
    assert!(bases.len() > 30);
    let user = Operator::new(plane(), "derived-objects").await;
    for base in bases {
        prepare(&user, base, &catalog, "");
        let manifests = |file: &str| {
            let (code, _, said) =
                user.output(&format!("create -f {file} --output-dir {}", base.name()));
            assert_eq!(code, Some(0), "{}: {said}", base.name());
            said.assert_lacks("plugin grant");
            std::fs::read_to_string(user.home.path().join(base.name()).join("demo.yaml")).unwrap()
        };
        let expected = manifests("base.json");
        assert!(
            manifests("mine.json") == expected,
            "{} differs",
            base.name()
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_derived_plugin_behaves_like_its_base() {
    let catalog = Catalog::built_in().unwrap();
    let (bases, besu) = (bases(&catalog), catalog.known("besu").unwrap());
    let sizes = regex::Regex::new(r"[\d.]+ ?(\w?i?B|m?s)\b").unwrap();
    let sample = chain_rehearsal::sample(&bases, 2).into_iter().copied();
    for base in sample.filter(|base| base.name() != "besu").chain([&besu]) {
        let user = Operator::new(plane(), "derived").await;
        prepare(&user, base, &catalog, "");
        user.write_file("words", "a passphrase for this test");
        let behavior = |file: &str| {
            user.run(&format!("apply -f {file}"));
            user.run("stop --all");
            let commands = [
                "connect demo -o env".to_owned(),
                "doctor demo --no-probe -o json".to_owned(),
                format!("backup demo -o {file}.age --passphrase-file words --volumes none"),
            ];
            let outputs = commands.map(|line| format!("{:?}", user.output(&line)));
            let outputs =
                outputs.map(|text| sizes.replace_all(&text.replace(file, ""), "").into_owned());
            outputs.map(|text| text.replace("mine", base.name()))
        };
        let expected = behavior("base.json");
        assert_eq!(behavior("mine.json"), expected, "{}", base.name());
        user.run("delete demo --purge -y");

        let about = &base.descriptor;
        let Some(main) = about
            .images
            .iter()
            .find(|image| image.name == about.container)
        else {
            continue;
        };
        // To simulate an old default image, change only the registry. An older image version would need different flags.
        let resolved = user.run("create -f mine.json -o spec");
        let resolved: Value = serde_yaml::from_str(&resolved).unwrap();
        let image = resolved["spec"]["services"][&about.role]["image"].as_str();
        let old = format!("old.example/{}-old", image.unwrap_or(&main.default));
        user.run(&format!("create -f mine.json --{}-image {old}", about.role));
        age_default_image(&user, &format!("{}:mine/image", about.role), &old).await;
        let uses_old = || user.run("get demo -o yaml").contains(&old);
        for flags in ["-f mine.json", "demo --accept-plugin mine"] {
            user.run(&format!("apply {flags}"));
            assert!(uses_old(), "{}: apply {flags}", base.name());
        }
        let accept = format!("apply demo --accept-plugin {}", base.name());
        user.output("doctor demo --no-probe")
            .1
            .assert_contains(&accept);
        user.run("stop --all");
        user.run(&accept);
        assert!(!uses_old(), "{}", base.name());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_version_of_the_bases_program_keeps_its_flags_and_advisories() {
    let catalog = Catalog::built_in().unwrap();
    let (user, besu) = (
        Operator::new(plane(), "derived-version").await,
        catalog.known("besu").unwrap(),
    );
    let image = "mirror.example/besu:23.10.3";
    prepare(
        &user,
        &besu,
        &catalog,
        &format!("images: {{besu: '{image}'}}"),
    );
    let manifests = |flags: &str| {
        user.run(&format!("create {flags} --output-dir out"));
        std::fs::read_to_string(user.home.path().join("out/demo.yaml")).unwrap()
    };
    let expected = manifests(&format!("-f base.json --client-image {image}"));
    assert!(manifests("-f mine.json") == expected);

    user.run("create -f mine.json --client-image hyperledger/besu:26.8.0");
    let (_, report, _) = user.output("doctor demo --no-probe");
    report.assert_contains("besu:26.8.0 has known vulnerabilities");

    prepare(&user, &besu, &catalog, "images: {geth: 'example/own:1'}");
    for line in [
        "create -f mine.json --dry-run=client",
        "plugin check ./mine",
    ] {
        let (_, _, warnings) = user.output(line);
        warnings.assert_contains("no container runs the image example/own:1");
    }
}
