//! Runs the start script of the sample Ethereum client.

#[test]
fn the_client_keeps_final_blocks_once_another_party_has_nodes() {
    let folder = tempfile::tempdir().unwrap();
    let peers = folder.path().join("peers.json");
    let script = include_str!("../../sample-plugins/client_custom/files/start.sh")
        .replace("/etc/peers/static-nodes.json", peers.to_str().unwrap())
        .replace("exec ", "");
    let script = format!("geth() {{ echo \"$@\"; }}; ln() {{ :; }}\n{script}");
    for (host, is_protected) in [("demo-node1", false), ("demo-node1.beta", true)] {
        std::fs::write(&peers, format!(r#"["enode://ab@{host}:30303"]"#)).unwrap();
        let output = pod_shell::inline(&script).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let flags = String::from_utf8(output.stdout).unwrap();
        let has_flag = flags.contains("--immutabilitythreshold=3");
        assert_eq!(has_flag, is_protected, "{flags}");
    }
}
