use std::path::Path;

/// Runs the key script with `echo started` in place of the client's command. Returns the output.
fn run(folder: &Path, variables: &[(&str, &str)]) -> String {
    let mut command = pod_shell::inline(include_str!("key.sh"));
    command
        .args(["key.sh", "echo", "started"])
        .env("CHAIN_KEY_FOLDER", folder.join("key"))
        .env("PATH", pod_shell::path_with(folder));
    let output = command.envs(variables.iter().copied()).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn folders() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for name in ["key", "key-source"] {
        std::fs::create_dir(folder.path().join(name)).unwrap();
    }
    folder
}

#[test]
fn a_key_file_is_checked_and_never_printed() {
    let (folder, key) = (folders(), "ab".repeat(32));
    let check = || run(folder.path(), &[("CHAIN_KEY_FILE", "a")]);
    assert_eq!(
        check(),
        "error: the SecretProviderClass provides no file a\n"
    );
    std::fs::write(folder.path().join("key-source/a"), format!("{key}0")).unwrap();
    assert_eq!(
        check(),
        "error: the key file a does not contain 64 hex digits\n"
    );
    std::fs::write(folder.path().join("key-source/a"), format!("0x{key}\r\n")).unwrap();
    assert_eq!(check(), "started\n");
    assert_eq!(
        std::fs::read_to_string(folder.path().join("key/nodekey"))
            .unwrap()
            .trim(),
        key
    );
    assert_eq!(
        run(
            folder.path(),
            &[("CHAIN_KEY_FILE", "a"), ("CHAIN_CHECK_KEYS", "true")]
        ),
        ""
    );
}

#[test]
fn a_pod_tries_a_wrong_pin_only_once() {
    let folder = folders();
    let (besu, pin) = (
        folder.path().join("besu"),
        folder.path().join("key-source/pin"),
    );
    let script = format!(
        "grep -q right {} || {{ echo 'C_Login failed: PKCS#11 rv=0xa0'; exit 2; }}",
        pin.display()
    );
    pod_shell::stub(besu, &script);
    let variables = [
        ("CHAIN_KEY_LABEL", "a"),
        ("CHAIN_KEY_LIBRARY", "/bin/sh"),
        ("CHAIN_KEY_SLOT", "slot = 1"),
    ];
    std::fs::write(&pin, "wrong").unwrap();
    for has_tried in [true, false] {
        let output = run(folder.path(), &variables);
        assert!(
            output.contains("error: the token rejected the PIN"),
            "{output}"
        );
        assert_eq!(output.contains("C_Login"), has_tried);
    }
    std::fs::write(&pin, "right").unwrap();
    assert_eq!(run(folder.path(), &variables), "started\n");
}
