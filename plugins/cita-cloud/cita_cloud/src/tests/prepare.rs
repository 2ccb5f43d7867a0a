//! Tests the script that prepares a node's data folder when `kubectl chain` takes over a node from `runner_k8s`.

use std::fs;

#[test]
fn files_are_replaced_only_in_the_folder_of_the_same_chain() {
    let folder = std::env::temp_dir().join(format!("cita-cloud-prepare-{}", std::process::id()));
    fs::create_dir_all(&folder).unwrap();
    let write = |name: &str, text: &str| fs::write(folder.join(name), text).unwrap();
    let read = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
    let script = include_str!("../convert/take_over/prepare.sh").replace("/chain/", "");
    let steps = ["log", "genesis.toml"].map(|file| format!("start\t0644\tnew-{file}\t{file}\n"));
    write("manifest", &steps.concat());
    write("new-log", "new");
    write("new-genesis.toml", "timestamp = 1\n");
    write("log", "old");
    for (prelude, genesis, output, log) in [
        ("", "timestamp = 2", "", "old"),
        ("PATH=/missing\n", "timestamp = 2", "", "old"),
        ("", "timestamp=1", "seeded\n", "new"),
    ] {
        write("genesis.toml", genesis);
        let mut shell = pod_shell::inline(&format!("{prelude}{script}"));
        shell.args(["sh", ".", "echo", "seeded"]);
        let stdout = shell.current_dir(&folder).output().unwrap().stdout;
        assert_eq!(stdout, output.as_bytes());
        assert_eq!(read("log"), log);
    }
    assert_eq!(read("log.original"), "old");
    fs::remove_dir_all(&folder).unwrap();
}
