//! Files that do not fit into one object, and folders.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chain_plugin_sdk::folder::{PathKey, ROLE};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::*;
use chain_pack::MAX_BYTES;

pub(crate) fn incompressible(size: usize) -> Vec<u8> {
    let blocks = (0u32..).flat_map(|number| Sha256::digest(number.to_be_bytes()));
    blocks.take(size).collect()
}

/// Returns the plugin output for a one-node chain. The node mounts a file with these bytes at `path`.
fn with_file(bytes: &[u8], secret: bool, path: &str, delivery: Delivery) -> Vec<Part> {
    one(|part| {
        part.rendered.files.push(File {
            content: Content::Bytes(bytes.to_vec()),
            secret,
            ..file("big", "")
        });
        part.rendered.bindings.push(Binding {
            delivery,
            ..binding("net", path, "net", "node/0", "big")
        });
    })
}

fn part_names(all: &Assembled) -> Vec<String> {
    let names = names(all).into_iter();
    names.filter(|name| name.contains("/c-part-")).collect()
}

/// Writes the projected volumes of `chain-unpack` below `root`, as the kubelet does.
fn project(all: &Assembled, root: &Path) {
    let set = find(all, "statefulset.apps/c-0");
    for mount in container(set, "chain-unpack")["volumeMounts"]
        .as_array()
        .unwrap()
    {
        let directory = root.join(mount["mountPath"].as_str().unwrap().trim_start_matches('/'));
        fs::create_dir_all(&directory).unwrap();
        let volume = pod_volume(set, mount["name"].as_str().unwrap());
        for source in volume["projected"]["sources"]
            .as_array()
            .into_iter()
            .flatten()
        {
            let (kind, source) = source.as_object().unwrap().iter().next().unwrap();
            let name = source["name"].as_str().unwrap();
            let object = find(all, &format!("{}/{name}", kind.to_lowercase()));
            assert!(object.to_string().len() < 1 << 20);
            let data = object.get("binaryData").unwrap_or(&object["data"]);
            for (key, value) in data.as_object().unwrap() {
                let bytes = STANDARD.decode(value.as_str().unwrap()).unwrap();
                fs::write(directory.join(key), bytes).unwrap();
            }
        }
    }
}

fn unpack(all: &Assembled, root: &Path) -> Output {
    let set = find(all, "statefulset.apps/c-0");
    let words = container(set, "chain-unpack")["command"]
        .as_array()
        .unwrap();
    let words = words.iter().map(|word| word.as_str().unwrap());
    let words: Vec<_> = words
        .map(|word| word.replace("/chain/", "chain/"))
        .collect();
    assert!(
        words
            .iter()
            .all(|word| !word.contains("$(") && !word.contains("$$"))
    );
    let mut command = pod_shell::command(&words);
    command.current_dir(root).output().unwrap()
}

/// Runs `chain-unpack` twice, and returns what a container sees at `path`.
fn delivered(all: &Assembled, root: &Path, container: &str, path: &str) -> PathBuf {
    project(all, root);
    for _ in 0..2 {
        let output = unpack(all, root);
        assert!(output.status.success(), "{output:?}");
    }
    let mount = mount(find(all, "statefulset.apps/c-0"), container, path);
    assert_eq!(mount["readOnly"], true);
    let [volume, name] = ["name", "subPath"].map(|field| mount[field].as_str().unwrap());
    root.join("chain").join(volume).join(name)
}

#[test]
fn a_file_that_fits_is_not_compressed() {
    let count = |size| {
        let parts = with_file(&vec![b'a'; size], false, "/etc/big", Delivery::Mounted);
        part_names(&done(&layout(1), parts)).len()
    };
    let largest = (1 << 20) - "net.big".len();
    assert_eq!((count(largest), count(largest + 1)), (0, 1));
}

#[test]
fn the_init_container_reassembles_and_verifies_a_file() {
    let bytes = incompressible(1_600_000);
    let all = done(
        &layout(1),
        with_file(&bytes, false, "/etc/big", Delivery::Mounted),
    );
    assert_eq!(part_names(&all).len(), 3);
    let root = tempfile::tempdir().unwrap();
    let path = delivered(&all, root.path(), "net", "/etc/big");
    assert!(fs::read(&path).unwrap() == bytes);

    fs::remove_file(&path).unwrap();
    let parts = root
        .path()
        .join("chain/parts")
        .join(path.file_name().unwrap());
    fs::remove_file(parts.join("part-001")).unwrap();
    let errors = String::from_utf8(unpack(&all, root.path()).stderr).unwrap();
    assert!(errors.contains("do not match their checksum"), "{errors}");
    assert!(!path.exists());
}

#[test]
fn a_secret_file_stays_in_secrets_and_memory_and_can_be_seeded() {
    let bytes = incompressible(800_000);
    let all = done(
        &layout(1),
        with_file(&bytes, true, "/data/big", Delivery::SeedOnce),
    );
    assert!(
        part_names(&all)
            .iter()
            .all(|name| name.starts_with("secret/"))
    );
    let set = find(&all, "statefulset.apps/c-0");
    let volume = pod_volume(set, "chain-unpacked-secrets");
    assert_eq!(volume["emptyDir"], json!({"medium": "Memory"}));
    let order = &set["spec"]["template"]["spec"]["initContainers"];
    assert_eq!(
        [&order[0]["name"], &order[1]["name"]],
        ["chain-unpack", "chain-init"]
    );
    let root = tempfile::tempdir().unwrap();
    let source = delivered(&all, root.path(), "chain-init", "/chain/sources/0");
    assert!(fs::read(source).unwrap() == bytes);
}

#[test]
fn a_folder_is_unpacked() {
    let (source, root) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let name = format!("a b/{}", "ü".repeat(80));
    fs::create_dir(source.path().join("a b")).unwrap();
    fs::write(source.path().join(&name), "text").unwrap();
    let (folder, packed) = chain_pack::pack(source.path(), &PathKey::default()).unwrap();
    let mut layout = layout(1);
    let address = chain_pack::address(&folder.digest);
    layout.configured.insert(address, packed.archive.to_vec());
    let bound = binding("net", "/source", ROLE, "chain", &folder.digest);
    let all = done(
        &layout,
        one(|part| part.rendered.bindings.push(bound.clone())),
    );
    let path = delivered(&all, root.path(), "net", "/source");
    assert_eq!(fs::read_to_string(path.join(name)).unwrap(), "text");
}

#[test]
fn pods_share_equal_content_and_a_tree_may_contain_it() {
    let mut parts = parts(3);
    for part in parts.iter_mut().filter(|part| part.owner.role == "net") {
        let files = [
            file("tree/big", &"a".repeat(1 << 20)),
            file("tree/small", "b"),
        ];
        part.rendered.files.extend(files);
        let bound = binding("net", "/etc/tree", "net", &part.subject, "tree/");
        part.rendered.bindings.push(bound);
    }
    let all = done(&layout(3), parts);
    assert_eq!(part_names(&all).len(), 1);
    let set = find(&all, "statefulset.apps/c-2");
    assert_eq!(mount(set, "net", "/etc/tree/big")["name"], "chain-unpacked");
    assert_eq!(mount(set, "net", "/etc/tree/small")["name"], "chain-files");
}

#[test]
fn oversized_and_live_files_are_refused() {
    for (size, delivery, reason) in [
        (
            MAX_BYTES + 1,
            Delivery::Mounted,
            "has 41943041 bytes, but the limit is 40 MiB",
        ),
        (
            2 << 20,
            Delivery::Live,
            "a live file must fit into one ConfigMap",
        ),
    ] {
        let parts = with_file(&vec![b'a'; size], false, "/etc/live/big", delivery);
        let messages = messages(&layout(1), parts);
        assert!(messages[0].contains(reason), "{messages:?}");
    }
}

#[test]
fn compression_does_not_hide_a_leaked_secret() {
    let key = b"0123456789abcdef-private";
    let secrets = Scanner::new([("`key`".to_owned(), key.as_slice())]);
    let bytes = [&vec![b'a'; 1 << 20], key.as_slice()].concat();
    let assemble = |secret| {
        let parts = with_file(&bytes, secret, "/etc/big", Delivery::Mounted);
        crate::manifest::assemble(&layout(1), parts, &secrets)
    };
    let message = assemble(false).unwrap_err()[0].to_string();
    assert!(
        message.contains("file big of role net contains the chain's secret `key`"),
        "{message}"
    );
    assert!(assemble(true).is_ok());
}
