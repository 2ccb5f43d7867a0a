use super::*;

fn rules() -> BTreeMap<String, Rule> {
    serde_json::from_value(json!({
        "--data": {"values": ["/data/chain"], "required": true, "ledger": true},
        "--format": {"option": "format"},
        "--tls": {"values": ["false"]},
    }))
    .unwrap()
}

fn words(line: &str) -> Vec<Value> {
    line.split(' ').map(Value::from).collect()
}

#[test]
fn only_a_different_value_or_a_dropped_flag_is_a_conflict() {
    let (rules, stored) = (rules(), words("--data /old"));
    let found = |line: &str, replaces_all: bool| {
        let (arguments, options) = (words(line), json!({"format": "forest"}));
        let found = conflicts(&rules, (&arguments, replaces_all), &options, &[&stored]);
        let found = found
            .iter()
            .map(|one| format!("{} {:?} {}", one.flag, one.value, one.is_stored));
        found.collect::<Vec<_>>().join(", ")
    };
    for (line, replaces_all, expected) in [
        (
            "--data=/data/chain/ --format FOREST --tls=false --data-x=1 data",
            false,
            "",
        ),
        ("--tls --other", false, r#"--tls Some("true") false"#),
        ("--format=bonsai", false, r#"--format Some("bonsai") false"#),
        ("-data /new", false, r#"--data Some("/new") false"#),
        ("--data=/old", false, r#"--data Some("/old") true"#),
        ("--other", true, "--data None false"),
        ("--data /data/chain --other", true, ""),
    ] {
        assert_eq!(found(line, replaces_all), expected, "{line}");
    }
}

#[test]
fn the_last_value_decides_whether_the_ledger_is_on_a_volume() {
    for (line, expected) in [
        ("--data /data/chain", None),
        ("--data /opt --data=/data/other", None),
        (
            "--data /data/chain --data=/opt",
            Some("the argument --data=/opt"),
        ),
        ("--data=/database", Some("the argument --data=/database")),
        (
            "--data=/data/tmp/x",
            Some("the argument --data=/data/tmp/x"),
        ),
        ("--data=chain", Some("the argument --data=chain")),
        ("--other", Some("the missing argument --data")),
    ] {
        let mounts = json!([{"name": "data", "mountPath": "/data"}, {"name": "tmp", "mountPath": "/data/tmp"}]);
        let pod = json!({"spec": {
            "containers": [{"name": "node", "args": words(line), "volumeMounts": mounts}],
            "volumes": [{"name": "data", "persistentVolumeClaim": {}}, {"name": "tmp", "emptyDir": {}}],
        }});
        let found = MisplacedLedger::in_container(&pod, "node", &rules());
        assert_eq!(found.map(|ledger| ledger.to_string()).as_deref(), expected);
    }
}

#[test]
#[cfg(unix)]
fn the_copy_of_a_ledger_is_not_mixed_with_an_older_one() {
    let [from, to] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    for (folder, file) in [(&from, "new"), (&to, "old")] {
        std::fs::create_dir(folder.path().join("database")).unwrap();
        std::fs::write(folder.path().join("database").join(file), file).unwrap();
    }
    let mut shell = pod_shell::inline(COPY);
    shell.args([from.path(), to.path()]);
    assert!(shell.status().unwrap().success());
    let entries = std::fs::read_dir(to.path()).unwrap();
    let mut entries: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    entries.sort();
    assert!(entries[0].join("database/old").exists());
    assert!(entries[1].join("new").exists() && !entries[1].join("old").exists());
}
