//! Generates a JavaScript project, which `componentize-js` compiles to a component.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::{Phase, Port};
use serde_json::{Value, json};

use super::project::{Files, Project, literal, pretty};
use super::template::{Values, fill};

/// Returns the supporting files of a JavaScript project, such as `package.json` and the README. Excludes the plugin's source code.
pub fn frame(project: &Project) -> Files {
    let values = project.values();
    let package = include_str!("templates/javascript/package.json.template");
    let build = include_str!("templates/javascript/build.js.template");
    let readme = include_str!("templates/javascript/README.md.template");
    let mut files = project.common_files();
    files.insert("package.json", fill(package, &values));
    files.insert("build.js", fill(build, &values));
    files.insert("README.md", fill(readme, &values));
    files.insert(
        "wit/contract.wit",
        chain_plugin_toolchain::CONTRACT.to_owned(),
    );
    files
}

/// Returns all project files for a standalone JavaScript plugin, which does not extend another plugin.
pub fn files(project: &Project) -> Files {
    let mut files = frame(project);
    files.insert("src/plugin.js", plugin(project, project.values()));
    if !project.example.subjects.is_empty() {
        let examples = pretty(&project.subjects(), 2);
        let module = include_str!("templates/javascript/examples.js.template");
        let values = Values::from([("examples", examples)]);
        files.insert("src/examples.js", fill(module, &values));
    }
    files
}

fn plugin(project: &Project, mut values: Values) -> String {
    let by_subject = !project.example.subjects.is_empty();
    let has_files = project.has_files();
    let imports = match (by_subject, has_files) {
        (false, _) => "",
        (true, false) => "import { provisioned } from './examples.js';\n\n",
        (true, true) => "import { files, provisioned } from './examples.js';\n\n",
    };
    let (provisioned, provision_call) = facts(project.facts(Phase::Provision));
    let (configured, configure_call) = facts(project.facts(Phase::Configure));
    let provision = if by_subject {
        include_str!("templates/javascript/provision_by_subject.js.template").to_owned()
    } else {
        let template = include_str!("templates/javascript/provision.js.template");
        fill(template, &Values::from([("facts", provisioned)]))
    };
    let provision_call = if by_subject { "call" } else { provision_call };
    let without_pod = if project.renders_without_pod() {
        "if (subject.workload === undefined) {\n  return result;\n}"
    } else {
        ""
    };
    let ports = project.descriptor.ports.iter().map(container_port);
    values.extend([
        ("imports", imports.to_owned()),
        ("descriptor", pretty(&json!(project.descriptor), 2)),
        ("provision_call", provision_call.to_owned()),
        ("provision", provision),
        ("configure_call", configure_call.to_owned()),
        ("configure_facts", configured),
        (
            "files",
            if has_files { "files(call)" } else { "[]" }.to_owned(),
        ),
        (
            "mounts",
            project.mounts(|volume, path| {
                format!(
                    "result.bindings.push(mount({}, {}));",
                    json!(volume),
                    json!(path)
                )
            }),
        ),
        ("without_pod", without_pod.to_owned()),
        ("container_ports", ports.collect::<Vec<_>>().join("\n")),
    ]);
    fill(
        include_str!("templates/javascript/plugin.js.template"),
        &values,
    )
}

/// Returns two pieces of JavaScript code: an expression that yields the facts about the current subject, and the name of the function
/// parameter that this expression uses.
fn facts(of_kinds: Option<&BTreeMap<String, Value>>) -> (String, &'static str) {
    let Some(of_kinds) = of_kinds else {
        return ("{}".to_owned(), "");
    };
    if let (1, Some(only)) = (of_kinds.len(), of_kinds.values().next()) {
        return (literal(only, 2), "");
    }
    let facts = pretty(&json!(of_kinds), 2);
    (format!("{facts}[this.subject(call).kind] ?? {{}}"), "call")
}

fn container_port(port: &Port) -> String {
    let protocol = match port.protocol.as_str() {
        "" => String::new(),
        protocol => format!(", protocol: '{protocol}'"),
    };
    let Port { name, number, .. } = port;
    format!("{{ name: '{name}', containerPort: {number}{protocol} }},")
}
