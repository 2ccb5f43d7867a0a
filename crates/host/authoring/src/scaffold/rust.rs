//! Generates a Rust project that uses the SDK.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::{KeptSpec, Phase, Port, Volume};
use serde_json::{Value, json};

use super::project::{Files, Project, literal, pretty};
use super::template::{Values, fill};

/// The maximum width of a list that rustfmt keeps on one line.
const LIST_WIDTH: usize = 60;

/// Returns the supporting files of a Rust project, such as Cargo.toml and the README. Excludes the plugin's source code. `sdk` is the TOML
/// value of the SDK dependency.
pub fn frame(project: &Project, sdk: &str) -> Files {
    let mut values = project.values();
    values.insert("sdk", sdk.to_owned());
    let cargo = fill(include_str!("templates/rust/Cargo.toml.template"), &values);
    let readme = fill(include_str!("templates/rust/README.md.template"), &values);
    let mut files = project.common_files();
    files.insert("Cargo.toml", cargo);
    files.insert("README.md", readme);
    files
}

/// Returns all project files for a standalone Rust plugin, which does not extend another plugin.
pub fn files(project: &Project, sdk: &str) -> Files {
    let mut files = frame(project, sdk);
    files.insert("src/lib.rs", library(project, project.values()));
    if !project.example.subjects.is_empty() {
        let of_others = if project.has_files() {
            include_str!("templates/rust/example_files.rs.template")
        } else {
            ""
        };
        let values = Values::from([("files", of_others.to_owned())]);
        let module = include_str!("templates/rust/examples.rs.template");
        files.insert("src/examples.rs", fill(module, &values));
        let subjects = pretty(&project.subjects(), 2);
        files.insert("src/examples.json", subjects + "\n");
    }
    files
}

fn library(project: &Project, mut values: Values) -> String {
    let plugin = &project.descriptor;
    let by_subject = !project.example.subjects.is_empty();
    let phases = plugin.on.iter().map(|(phase, kinds)| {
        let phase = format!("Phase::{phase:?}");
        format!("({phase}, {})", words(kinds))
    });
    let phases = array(&phases.collect::<Vec<_>>());
    // If the list spans several lines, put `.into()` on a new line, so that the generated code matches rustfmt's style.
    let into = if phases.contains('\n') { "\n" } else { "" };
    let kept: Vec<String> = plugin.kept.iter().map(kept).collect();
    let ports: Vec<String> = plugin.ports.iter().map(port).collect();
    let volumes: Vec<String> = plugin.volumes.iter().map(volume).collect();
    let container_ports = plugin.ports.iter().map(container_port);
    let provision = if by_subject {
        include_str!("templates/rust/provision_by_subject.rs.template").to_owned()
    } else {
        let template = include_str!("templates/rust/provision.rs.template");
        function(project, Phase::Provision, template)
    };
    let configure = include_str!("templates/rust/configure.rs.template");
    let rendered = if project.has_files() {
        "examples::files(at)?"
    } else {
        "RenderedBuilder::new()"
    };
    let pod = project.example.pods.first();
    values.extend([
        ("examples_module", when(by_subject, "mod examples;\n\n")),
        ("on", format!("{phases}{into}.into()")),
        (
            "kept",
            if kept.is_empty() {
                String::new()
            } else {
                format!("kept: {},", vector(&kept))
            },
        ),
        ("ports", vector(&ports)),
        (
            "volumes",
            when(
                !volumes.is_empty(),
                &format!("volumes: {},", vector(&volumes)),
            ),
        ),
        (
            "mounts",
            project.mounts(|volume, path| {
                let container = &plugin.container;
                format!(
                    "let rendered = rendered.volume({container:?}, {path:?}, {volume:?}, \"\");"
                )
            }),
        ),
        ("provision", provision),
        ("configure", function(project, Phase::Configure, configure)),
        ("no_container", no_container(project)),
        ("rendered", rendered.to_owned()),
        (
            "without_pod",
            when(
                project.renders_without_pod(),
                "if subject.workload.is_none() {\n    return Ok(rendered.build());\n}",
            ),
        ),
        (
            "container_ports",
            container_ports.collect::<Vec<_>>().join("\n"),
        ),
        ("subjects", subjects(project)),
        ("pod", pod.map(|kind| id(project, kind)).unwrap_or_default()),
        ("facts_test", facts_test(project)),
    ]);
    fill(include_str!("templates/rust/lib.rs.template"), &values)
}

fn when(wanted: bool, text: &str) -> String {
    if wanted {
        text.to_owned()
    } else {
        String::new()
    }
}

/// Generates the function `provision` or `configure`, if the role publishes facts in that phase.
fn function(project: &Project, phase: Phase, template: &str) -> String {
    let Some(facts) = project.facts(phase) else {
        return String::new();
    };
    let at = if facts.len() > 1 { "at" } else { "_" };
    let values = Values::from([("facts", facts_of_kinds(facts)), ("at", at.to_owned())]);
    fill(template, &values)
}

/// Generates the Rust expression that returns the example facts for the current subject. If there are several subject kinds, the expression
/// is a `match` on the kind.
fn facts_of_kinds(facts: &BTreeMap<String, Value>) -> String {
    let expression = |facts: &Value| format!("json!({})", literal(facts, 4));
    if let (1, Some(only)) = (facts.len(), facts.values().next()) {
        return expression(only);
    }
    let arms = facts.iter().map(|(kind, facts)| {
        let facts = indented(&expression(facts));
        format!("    {} => {facts},\n", json!(kind))
    });
    let arms: String = arms.collect();
    format!("match self.subject(at)?.kind.as_str() {{\n{arms}    _ => json!({{}}),\n}}")
}

fn no_container(project: &Project) -> String {
    match &project.example.usual_plugin {
        Some(plugin) if !project.example.has_container => format!(
            "// `{plugin}` has no container. If your plugin needs none, remove this function,\n// the image and the port."
        ),
        _ => String::new(),
    }
}

/// Generates the Rust array of (kind, subject ID) pairs that the generated tests use. The array has one subject per kind.
fn subjects(project: &Project) -> String {
    let kinds: BTreeSet<&String> = project.descriptor.on.values().flatten().collect();
    let subjects = kinds
        .into_iter()
        .map(|kind| format!("({}, {})", json!(kind), json!(id(project, kind))));
    array(&subjects.collect::<Vec<_>>())
}

/// Returns the example subject ID for a kind.
fn id(project: &Project, kind: &str) -> String {
    let id = project.example.ids.get(kind);
    id.cloned().unwrap_or_default()
}

/// Generates a test of the facts about one subject. Returns "" if the role publishes no facts.
fn facts_test(project: &Project) -> String {
    let of_kinds = [Phase::Provision, Phase::Configure]
        .into_iter()
        .find_map(|phase| {
            let (kind, facts) = project.facts(phase)?.first_key_value()?;
            Some((phase, id(project, kind), facts.as_object()?))
        });
    let mut by_subject = project.example.subjects.iter();
    let by_subject = by_subject.find(|(_, example)| !example.facts.is_empty());
    let by_subject =
        by_subject.map(|(subject, example)| (Phase::Provision, subject.clone(), &example.facts));
    let found = by_subject.or(of_kinds);
    let Some((phase, subject, facts)) = found.filter(|(.., facts)| !facts.is_empty()) else {
        return String::new();
    };
    let assertions = facts
        .keys()
        .map(|name| format!("assert!(!facts[{}].is_null());", json!(name)));
    let phase = if phase == Phase::Provision {
        "provision"
    } else {
        "configure"
    };
    let values = Values::from([
        ("subject", subject),
        ("role", project.descriptor.role.clone()),
        ("phase", phase.to_owned()),
        ("assertions", assertions.collect::<Vec<_>>().join("\n")),
    ]);
    let template = include_str!("templates/rust/facts_test.rs.template");
    fill(template, &values)
}

/// Formats a call to the generated project's helper, such as `words("node peer")`.
fn words(list: &[String]) -> String {
    format!("words({})", json!(list.join(" ")))
}

fn port(port: &Port) -> String {
    let mut fields = vec![
        ("name", text(&port.name)),
        ("number", port.number.to_string()),
    ];
    if !port.protocol.is_empty() {
        fields.push(("protocol", text(&port.protocol)));
    }
    fields.push(("reach", text(&port.reach)));
    if !port.purpose.is_empty() {
        fields.push(("purpose", text(&port.purpose)));
    }
    if !port.operators.is_empty() {
        fields.push(("operators", words(&port.operators)));
    }
    structure("Port", &fields)
}

fn container_port(port: &Port) -> String {
    let mut value = format!(
        "\"name\": {}, \"containerPort\": {}",
        json!(port.name),
        port.number
    );
    if !port.protocol.is_empty() {
        value = format!("{value}, \"protocol\": {}", json!(port.protocol));
    }
    format!("{{{value}}},")
}

fn volume(volume: &Volume) -> String {
    let mut fields = vec![("name", text(&volume.name)), ("size", text(&volume.size))];
    if !volume.kinds.is_empty() {
        fields.push(("kinds", words(&volume.kinds)));
    }
    structure("Volume", &fields)
}

fn kept(item: &KeptSpec) -> String {
    let mut fields = vec![("name", text(&item.name)), ("kinds", words(&item.kinds))];
    if item.secret {
        fields.push(("secret", "true".to_owned()));
    }
    if !item.share.is_empty() {
        fields.push(("share", words(&item.share)));
    }
    structure("KeptSpec", &fields)
}

fn text(text: &str) -> String {
    format!("{}.into()", json!(text))
}

/// Formats a struct literal whose remaining fields have their defaults.
fn structure(name: &str, fields: &[(&str, String)]) -> String {
    let fields = fields
        .iter()
        .map(|(field, value)| format!("    {field}: {value},\n"));
    let fields: String = fields.collect();
    format!("{name} {{\n{fields}    ..{name}::default()\n}}")
}

/// Formats an array of short items like rustfmt does.
fn array(items: &[String]) -> String {
    let line = items.join(", ");
    if line.len() <= LIST_WIDTH {
        return format!("[{line}]");
    }
    format!("[\n{}]", lines(items))
}

/// Formats a `vec!` of struct literals like rustfmt does.
fn vector(items: &[String]) -> String {
    match items {
        [only] => format!("vec![{only}]"),
        _ => format!("vec![\n{}]", lines(items)),
    }
}

/// Formats the items as indented lines with trailing commas.
fn lines(items: &[String]) -> String {
    let items = items
        .iter()
        .map(|item| format!("    {},\n", indented(item)));
    items.collect()
}

/// Indents every line after the first by one level.
fn indented(text: &str) -> String {
    text.replace('\n', "\n    ")
}
