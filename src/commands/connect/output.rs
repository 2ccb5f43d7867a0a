//! Prints connection settings.

use chain_commands::connect::{AppliedSecret, Folder, env_script};
use chain_diagnostic::suggest;
use chain_diagnostic::suggestion::quote;
use chain_engine::stored::ChainContext;
use chain_plugin_sdk::connect::{Answer, Arguments, Location};
use chain_render::manifest::yaml;
use serde_json::{Map, Value, json};

use crate::ui::{Printer, Table, sanitize};

/// The maximum number of identities in the overview.
const MAX_USERS: usize = 12;

/// The settings of a chain, with the arguments that produced them.
pub(super) struct Settings<'a> {
    pub chain: &'a ChainContext,
    pub arguments: &'a Arguments,
    pub answer: &'a Answer,
}

impl Settings<'_> {
    /// Prints `-o env`.
    pub(crate) fn print_env(&self, printer: &Printer) -> anyhow::Result<()> {
        printer.data(env_script(self.answer).as_bytes())?;
        if self.arguments.dir.is_empty() && !self.answer.files.is_empty() {
            printer.note("files and the variables with their paths are omitted; to write them, add --dir DIR");
        }
        Ok(())
    }

    /// Prints `-o json`.
    pub(crate) fn print_json(&self, printer: &Printer) -> anyhow::Result<()> {
        let answer = self.answer;
        let endpoints = answer.endpoints.iter().map(|endpoint| {
            json!({
                "name": endpoint.name,
                "url": self.arguments.url(endpoint),
                "service": endpoint.service,
                "outside": Some(&endpoint.outside).filter(|outside| !outside.is_empty()),
                "nodes": endpoint.nodes,
            })
        });
        let variables = answer.variables.iter();
        let variables =
            variables.map(|variable| (variable.name.clone(), variable.value.as_str().into()));
        let private = answer.variables.iter().filter(|variable| variable.private);
        let files = answer.files.iter();
        let files = files
            .map(|file| json!({"path": file.path, "text": file.text, "private": file.private}));
        let document = json!({
            "chain": self.chain.head.chain,
            "namespace": self.chain.resolved.namespace,
            "addresses": self.arguments.location,
            "endpoints": endpoints.collect::<Value>(),
            "variables": variables.collect::<Map<_, _>>(),
            "privateVariables": private.map(|variable| variable.name.as_str()).collect::<Value>(),
            "files": files.collect::<Value>(),
            "snippets": answer.snippets,
            "users": answer.users,
        });
        Ok(printer.document(&serde_json::to_string_pretty(&document)?)?)
    }

    /// Tells the user which files were written to the requested output folder.
    pub(crate) fn note_written(&self, folder: &Folder, printer: &Printer) {
        let count = self.answer.files.len() + 1;
        let noun = if count == 1 { "file" } else { "files" };
        let path = folder.path().display();
        printer.note(format!("wrote {count} {noun} to {path}"));
        printer.note(format!("to set the variables, run: {}", source(folder)));
    }

    /// Explains where the addresses work, and how to reach the chain from elsewhere.
    pub(crate) fn note_addresses(&self, printer: &Printer) {
        if self.answer.endpoints.is_empty() {
            return;
        }
        let user = self.arguments.user.iter();
        let forward =
            suggest!("connect", self.chain.head.chain).with(user.flat_map(|user| ["--user", user]));
        printer.note(&match self.arguments.location {
            Location::Local => {
                format!("the addresses are local ports; to forward them, run: {forward}")
            }
            Location::Cluster => format!(
                "the addresses work only inside the cluster; from this computer, run: {}",
                forward.with(["--", "COMMAND"])
            ),
        });
        let endpoints = self.answer.endpoints.iter();
        for endpoint in endpoints.filter(|endpoint| !endpoint.outside.is_empty()) {
            let outside = sanitize::one_line(&endpoint.outside);
            printer.note(format!("{} is published at {outside}", endpoint.name));
        }
    }

    /// Prints a human-readable overview of the settings, without credentials.
    pub(crate) fn print_overview(&self, folder: &Folder, printer: &Printer) -> anyhow::Result<()> {
        let answer = self.answer;
        let mut endpoints = Table::new(["endpoint", "local", "cluster", "external"]);
        for endpoint in &answer.endpoints {
            let local = self.arguments.url(endpoint);
            endpoints.row([&endpoint.name, &local, &endpoint.service, &endpoint.outside]);
        }
        let mut variables = Table::new(["variable", "value"]);
        for variable in &answer.variables {
            let value = if variable.private {
                "<hidden>"
            } else {
                &variable.value
            };
            variables.row([&variable.name, value]);
        }
        let tables = [endpoints, variables];
        let tables = tables.iter().filter(|table| !table.is_empty());
        let mut sections: Vec<String> = tables.map(|table| table.render(false, true)).collect();
        for snippet in &answer.snippets {
            let text = sanitize::text(&snippet.text);
            let lines = text.lines().map(|line| format!("  {line}"));
            let lines: String = lines.map(|line| format!("{}\n", line.trim_end())).collect();
            sections.push(format!("{}:\n{lines}", sanitize::one_line(&snippet.title)));
        }
        if !answer.users.is_empty() {
            let mut names: Vec<&str> = answer.users.iter().map(String::as_str).collect();
            if names.len() > MAX_USERS {
                names.truncate(MAX_USERS);
                names.push("...");
            }
            let names = names.join(", ");
            sections.push(format!(
                "Identities for --user: {}\n",
                sanitize::one_line(&names)
            ));
        }
        printer.document(&sections.join("\n"))?;
        let source = source(folder);
        printer.note(format!(
            "to set the variables in another shell, run: {source}"
        ));
        printer.note("forwarding; press Ctrl-C to stop");
        Ok(())
    }
}

/// Returns the shell command that sets the variables.
fn source(folder: &Folder) -> String {
    format!(". {}", quote(&folder.env_file().display().to_string()))
}

/// Shows how a pod uses a Secret.
pub(super) fn print_secret(secret: &AppliedSecret, printer: &Printer) -> anyhow::Result<()> {
    let name = &secret.name;
    let from_secret = json!([{"secretRef": {"name": name}}]);
    let pod = if secret.files.is_empty() {
        json!({"containers": [{"name": "app", "envFrom": from_secret}]})
    } else {
        let files = secret.files.iter();
        let items: Value = files
            .map(|(key, path)| json!({"key": key, "path": path}))
            .collect();
        let mounts = json!([{"name": "chain", "mountPath": secret.mount_path, "readOnly": true}]);
        json!({
            "containers": [{"name": "app", "envFrom": from_secret, "volumeMounts": mounts}],
            "volumes": [{"name": "chain", "secret": {"secretName": name, "items": items}}],
        })
    };
    printer.note(format!(
        "to use Secret {name}, add this to the spec of a pod:"
    ));
    Ok(printer.data(yaml::value(&pod)?.as_bytes())?)
}
