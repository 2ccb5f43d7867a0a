//! Checks the files and operations in the Fabric pages below `docs/`.

use super::*;

const PAGES: &str = concat!(
    include_str!("../../../../../../docs/getting-started/fabric.md"),
    include_str!("../../../../../../docs/guides/migrate-fabric.md"),
    include_str!("../../../../../../docs/reference/fabric.md")
);

/// Returns the YAML blocks that begin with `prefix`.
fn blocks(prefix: &str) -> Vec<&'static str> {
    PAGES
        .split("```yaml\n")
        .skip(1)
        .map(|rest| rest.split_once("```").unwrap().0)
        .filter(|block| block.starts_with(prefix))
        .collect()
}

#[test]
fn documented_organizations_expand() {
    let example = blocks("# chain.yaml, under spec\norgs:")[0];
    let read = Read {
        spec: Node::parse(example).unwrap().json(),
        notes: Vec::new(),
    };
    let all = read.expanded();
    assert_eq!(ids(&all, "orderer").len(), 3);
    assert_eq!(ids(&all, "peer").len(), 4);
    assert_eq!(ids(&all, "chaincode"), ["basic"]);
}

#[test]
fn documented_operations_exist() {
    let mut operations = crate::descriptor::descriptor().operations;
    operations.extend(
        <kafka_zookeeper::KafkaZooKeeper as chain_plugin_sdk::Plugin>::descriptor().operations,
    );
    let known = |name: &str| operations.iter().any(|operation| operation.name == name);
    let table = PAGES.split("| Operation | Description |").nth(1).unwrap();
    let rows: Vec<&str> = table
        .lines()
        .skip(2)
        .take_while(|row| row.starts_with("| `"))
        .collect();
    for row in &rows {
        let row = row.trim_start_matches("| `");
        let name = row.split([' ', '`']).next().unwrap();
        assert!(known(name), "{name}");
    }
    assert!(rows.len() >= 6, "{rows:?}");
}

#[test]
fn documented_kinds_exist() {
    let kinds = crate::descriptor::descriptor().kinds;
    let under_spec = blocks("# chain.yaml, under spec");
    let mut named = 0;
    for text in under_spec {
        let tree = Node::parse(text).unwrap();
        for section in tree.entries() {
            let Some(by_kind) = section.value.get("byKind") else {
                continue;
            };
            named += 1;
            for entry in by_kind.entries() {
                let known = kinds.iter().any(|kind| kind.name == entry.key);
                assert!(known, "{}", entry.key);
            }
        }
    }
    assert_eq!(named, 2);
}
