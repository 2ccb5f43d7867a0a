//! Runs the commands of README.md in order, in one namespace.

use super::*;

use crate::support::pages;

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_of_the_readme_work() {
    let _usual = ports::USUAL_PORTS.lock().await;
    let admin = plane().namespace("readme").await;
    let tool = Tool::new(&admin.namespace);
    let folder = tempfile::tempdir().unwrap();
    // Returns stdout, and both streams together.
    let run = |command: &str| {
        let args = command
            .strip_prefix("kubectl chain ")
            .expect("a kubectl chain command");
        let output = launcher::process("bash", tool.path(""))
            .arg("-c")
            .arg(format!(
                "exec '{}' -n '{}' {args}",
                launcher::PROGRAM,
                admin.namespace
            ))
            .current_dir(folder.path())
            .env("KUBECONFIG", &plane().kubeconfig)
            .stdin(std::process::Stdio::null())
            .output()
            .unwrap();
        hints::check(args, &output);
        let both = format!("{}{}", text(&output.stdout), text(&output.stderr));
        assert!(output.status.success(), "{command}\n{both}");
        (text(&output.stdout), both)
    };
    let readme = std::fs::read_to_string("README.md").unwrap();

    let blocks = pages::fenced(&readme);
    let sessions = blocks.iter().filter(|(language, _)| *language == "console");
    let (mut ran, mut printed) = (0, String::new());
    for line in sessions.flat_map(|(_, code)| code.lines()) {
        if let Some(command) = line.strip_prefix("$ ") {
            // The simulated pods run no node that `doctor` could probe.
            printed = run(&command.replace(" doctor ", " doctor --no-probe ")).1;
            if ran == 0 {
                let (repeated, both) = run(command.trim_end_matches(" --wait"));
                assert!(
                    repeated.lines().all(|line| line.ends_with(" unchanged")),
                    "a second create changes objects:\n{both}"
                );
            }
            ran += 1;
        } else if line != "..." {
            assert!(printed.contains(line), "{line:?} is not in:\n{printed}");
        }
    }
    assert!(ran >= 15, "found only {ran} commands");

    let cells = readme
        .lines()
        .filter_map(|line| line.strip_suffix("` |")?.rsplit_once('`'));
    let stacks: Vec<_> = cells.map(|(_, command)| command).collect();
    assert_eq!(stacks.len(), 4, "{stacks:?}");
    for command in stacks {
        run(&format!("{command} --dry-run=client"));
    }
}
