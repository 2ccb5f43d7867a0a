//! A chain whose plugins are installed and not built in: its own file makes it again, and who lacks a plugin is told.

use super::guests::SampleNames;
use super::*;
use chain_rehearsal::TextAssertions as _;

#[tokio::test(flavor = "multi_thread")]
async fn what_get_prints_of_a_chain_with_installed_plugins_is_applied() {
    let admin = plane().namespace("stones").await;
    let tool = Tool::new(&admin.namespace);
    for name in ["pebble", "pebble_talker", "pebble_chorus"] {
        let file = SampleNames::Pebble.plugin(name);
        tool.run(&format!("plugin install {} -y", file.display()));
    }
    tool.run("create stones --stack pebble --circles 1 --nodes 2");
    let file = tool.run("get stones -o yaml");
    file.assert_contains("plugins:");
    let path = tool.path("chain.yaml");
    std::fs::write(&path, file).unwrap();
    let said = tool.run(&format!("apply --locked -f {}", path.display()));
    said.assert_lines_end_with(" unchanged");
    tool.run("run --chain stones").assert_contains("invite");

    let other = Tool::new(&admin.namespace);
    other.run("get").assert_contains("stones");
    for line in ["apply stones --nodes 3", "run --chain stones"] {
        let said = other.fails(line, 1);
        assert!(said.contains("is not installed\n"), "{line}: {said}");
        assert!(said.contains("run: kubectl chain plugin install"));
    }
}
