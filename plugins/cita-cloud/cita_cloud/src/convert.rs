//! Converts the files of CITA-Cloud's own tools to chain specs. This module reads `runner_k8s`'s `service-config.toml`, which sets the
//! image for each of the six services.
//!
//! `runner_k8s` ran the commands from that file, and generated the configuration files of one release. In this project, the plugins provide
//! both the commands and the configuration files. So the converter warns about every image that may be incompatible with what the plugins
//! provide.

mod cloud_config;
mod take_over;

use chain_plugin_sdk::descriptor::Format;
use chain_plugin_sdk::serde_json::{Map, Value, json};
use chain_plugin_sdk::{Blob, Convert, Diagnostic, Diagnostics, Severity, error, warning};
use cita_cloud_service::STACK;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use self::cloud_config::CLOUD_CONFIG;
use crate::roles::ROLES;

/// The format name for `service-config.toml`.
pub const SERVICE_CONFIG: &str = "service-config";

/// The commands that the plugins run, as written in the published `service-config.toml`.
const COMMANDS: [(&str, &str); 6] = [
    ("network", "network run -p 50000 -k /network/network-key"),
    ("consensus", "consensus run -p 50001"),
    ("executor", "executor run -p 50002"),
    ("storage", "storage run -p 50003"),
    ("controller", "controller run -p 50004"),
    ("kms", "kms run -p 50005 -k /kms/key_file"),
];

/// The non-default plugins, by role. Each plugin is named after its image.
const OTHER_PLUGINS: [(&str, &str); 4] = [
    ("executor", "executor_chaincode"),
    ("executor", "executor_chaincode_ext"),
    ("storage", "storage_tikv"),
    ("kms", "kms_eth"),
];

/// The plugins that only v5.0.0 has, by role.
const V5_PLUGINS: [(&str, &str); 3] = [
    ("network", "network_direct"),
    ("consensus", "consensus_bft"),
    ("storage", "storage_rocksdb"),
];

/// The repository prefixes of the official CITA-Cloud images.
const PROJECT_REPOSITORIES: [&str; 2] = ["citacloud/", "docker.io/citacloud/"];

/// Returns the file formats that this plugin can convert. Each entry lists the file names and configuration keys by which the format is
/// detected.
pub fn formats() -> Vec<Format> {
    vec![
        Format {
            name: SERVICE_CONFIG.to_owned(),
            detect: vec!["service-config.toml".to_owned()],
            keys: vec!["[[services]]".to_owned()],
            read: true,
            write: false,
        },
        Format {
            name: CLOUD_CONFIG.to_owned(),
            detect: Vec::new(),
            keys: vec!["[system_config]".to_owned()],
            read: true,
            write: false,
        },
    ]
}

/// Reads the formats in [`formats`] as chain specs.
#[derive(Debug)]
pub struct Converter;

impl Convert for Converter {
    fn read(format: &str, files: Vec<Blob>) -> Result<(String, Diagnostics), Diagnostics> {
        if format == CLOUD_CONFIG {
            return cloud_config::read(&files);
        }
        if format != SERVICE_CONFIG {
            let message = format!("unknown format {format}");
            let known = format!("supported formats: {SERVICE_CONFIG}, {CLOUD_CONFIG}");
            return Err(refuse(message, &known));
        }
        let Some((file, others)) = files.split_first() else {
            let message = "expected one file, got 0".to_owned();
            return Err(refuse(message, "pass a service-config.toml"));
        };
        let text = str::from_utf8(&file.bytes).map_err(|_| {
            refuse(
                format!("{} is not valid UTF-8", file.name),
                "save the file as UTF-8",
            )
        })?;
        let mut reader = Reader {
            name: &file.name,
            text,
            notes: Diagnostics::new(),
            major: 4,
        };
        let services = reader.services()?;
        let mut chain = json!({
            "metadata": {},
            "spec": {"stack": STACK, "release": format!("v{}.0.0", reader.major), "services": services},
        });
        if !others.is_empty() {
            reader.notes.extend(take_over::apply(&mut chain, others)?);
            return Ok((chain.to_string(), reader.notes));
        }
        reader.notes.push(Diagnostic {
            severity: Severity::Info,
            ..warning(
                SERVICE_CONFIG,
                "",
                "the file defines only the services; replace the arguments of create_k8s_config.py with flags such as \
                 `--nodes` and `--expose-port` (see docs/guides/migrate-runner-k8s.md)",
            )
        });
        Ok((chain.to_string(), reader.notes))
    }
}

fn refuse(message: String, hint: &str) -> Diagnostics {
    vec![error(SERVICE_CONFIG, "", message).hint(hint)]
}

struct Reader<'a> {
    name: &'a str,
    text: &'a str,
    notes: Diagnostics,
    /// The major version of the release that the images belong to.
    major: u32,
}

/// A table under `services`.
struct ServiceTable<'a> {
    role: &'static str,
    plugin: &'static str,
    table: &'a DeTable<'a>,
    at: usize,
    index: usize,
}

impl Reader<'_> {
    /// Parses the services by role. Like `runner_k8s`, it requires each of the six services exactly once.
    fn services(&mut self) -> Result<Map<String, Value>, Diagnostics> {
        let root = DeTable::parse(self.text).map_err(|fault| {
            let at = fault.span().map_or(0, |span| span.start);
            let message = format!("invalid TOML: {}", fault.message());
            refuse(
                self.message_at(at, "", &message),
                "fix the TOML syntax on that line",
            )
        })?;
        let mut tables = Vec::new();
        for (key, value) in root.get_ref() {
            match (key.get_ref().as_ref(), value.get_ref()) {
                ("services", DeValue::Array(all)) => {
                    for one in all {
                        tables.push((one.span().start, one.get_ref().as_table()));
                    }
                }
                ("services", DeValue::Table(one)) => {
                    tables.push((value.span().start, Some(one)));
                }
                (name, _) => self.warn_of_unknown_key(key.span().start, name),
            }
        }
        let mut images = tables
            .iter()
            .filter_map(|(_, table)| text((*table)?, "docker_image"));
        if images.any(|(image, _)| requires_v5(image)) {
            self.major = 5;
        }
        let mut services = Map::new();
        for (index, (at, table)) in tables.into_iter().enumerate() {
            let known = ROLES.map(|(role, _)| role).join(", ");
            let text = |key: &str| table.and_then(|table| text(table, key));
            let Some((name, table)) = text("name").zip(table) else {
                let message =
                    self.message_at(at, &format!("/services/{index}"), "the service has no name");
                return Err(refuse(message, &format!("set `name` to one of: {known}")));
            };
            let Some((role, plugin)) = ROLES.into_iter().find(|(role, _)| *role == name.0) else {
                let message = format!("unknown service {:?}", name.0);
                let message = self.message_at(name.1, &format!("/services/{index}/name"), &message);
                return Err(refuse(message, &format!("use one of: {known}")));
            };
            let service_table = ServiceTable {
                role,
                plugin,
                table,
                at,
                index,
            };
            let service = self.service(&service_table)?;
            if services.insert(role.to_owned(), service).is_some() {
                let message = format!("the service {role} is defined twice");
                let message = self.message_at(at, &format!("/services/{index}"), &message);
                return Err(refuse(message, "remove one of the definitions"));
            }
        }
        let missing: Vec<&str> = ROLES
            .into_iter()
            .map(|(role, _)| role)
            .filter(|role| !services.contains_key(*role))
            .collect();
        if !missing.is_empty() {
            let message = format!("{}: missing services: {}", self.name, missing.join(", "));
            let hint = "define all six services, each as a [[services]] table with name, docker_image and cmd";
            return Err(refuse(message, hint));
        }
        Ok(services)
    }

    fn service(&mut self, service_table: &ServiceTable<'_>) -> Result<Value, Diagnostics> {
        let path = |key: &str| format!("/services/{}/{key}", service_table.index);
        let Some((image, at)) = text(service_table.table, "docker_image") else {
            let message = self.message_at(
                service_table.at,
                &path("docker_image"),
                "missing required key",
            );
            return Err(refuse(
                message,
                "set `docker_image` to the image of the service",
            ));
        };
        let name = split_tag(image).0.rsplit('/').next();
        let other = OTHER_PLUGINS
            .iter()
            .chain(V5_PLUGINS.iter().filter(|_| self.major == 5))
            .find(|(role, plugin)| *role == service_table.role && name == Some(*plugin));
        let service_table = &ServiceTable {
            plugin: other.map_or(service_table.plugin, |(_, plugin)| *plugin),
            ..*service_table
        };
        let mut service = json!({"plugin": service_table.plugin});
        if let Some((command, at)) = text(service_table.table, "cmd") {
            // Extract the TiKV endpoints from the `-e` argument of the storage command. They are the only user-specific value in the
            // services' commands.
            let given = command
                .split_once(" -e ")
                .filter(|_| service_table.plugin == "storage_tikv");
            if let (Some((_, endpoints)), Some(service)) = (given, service.as_object_mut()) {
                let options = json!({"endpoints": endpoints.trim()});
                service.insert("options".to_owned(), options);
            }
            let command = given.map_or(command, |(command, _)| command);
            let own = COMMANDS
                .into_iter()
                .find(|(role, _)| *role == service_table.role);
            let own = own.map_or("", |(_, command)| command);
            if !command.split_whitespace().eq(own.split_whitespace()) {
                let reason = format!("ignored: the service always starts with `{own}`");
                self.warn(at, &path("cmd"), &reason, "");
            }
        }
        for (key, _) in service_table.table {
            if !["name", "docker_image", "cmd"].contains(&key.get_ref().as_ref()) {
                self.warn_of_unknown_key(key.span().start, key.get_ref());
            }
        }
        if self.is_default_image(image, service_table, at) {
            return Ok(service);
        }
        if let Some(service) = service.as_object_mut() {
            service.insert("image".to_owned(), json!(image));
        }
        Ok(service)
    }

    /// Returns whether `image` can be replaced by the plugin's default image. That is the case for an official image without a tag. Also
    /// records a warning if the image may be incompatible.
    fn is_default_image(
        &mut self,
        image: &str,
        service_table: &ServiceTable<'_>,
        at: usize,
    ) -> bool {
        let path = format!("/services/{}/docker_image", service_table.index);
        let (place, tag) = split_tag(image);
        let name = place.rsplit('/').next().unwrap_or(place);
        let of_project = PROJECT_REPOSITORIES
            .iter()
            .any(|project| place == format!("{project}{name}"));
        let release = format!("v{}.0.0", self.major);
        // Accept the image name `controller` in v5.0.0, because that release renamed the controller's image.
        let is_renamed = self.major == 5 && name == "controller";
        if name != service_table.plugin
            && !is_renamed
            && (of_project || OTHER_IMPLEMENTATIONS.contains(&name))
        {
            let reason = format!(
                "{name} is not {}, but will start with that plugin's command and files",
                service_table.plugin
            );
            let hint = format!("use a {} image", service_table.plugin);
            self.warn(at, &path, &reason, &hint);
            return false;
        }
        // Always keep the image of a chaincode executor. These executors are versioned separately, and `latest` is their final build.
        if service_table.plugin.starts_with("executor_chaincode") {
            return false;
        }
        match tag {
            None if of_project => {
                let reason = format!(
                    "an image without a tag means `latest`, which is incompatible; using the default image of {}",
                    service_table.plugin
                );
                self.info(at, &path, &reason);
                return true;
            }
            None | Some("latest") => {
                let reason = format!(
                    "pods will pull the latest image, which works only if that image is {release}"
                );
                self.warn(at, &path, &reason, "pin the image to a version tag");
            }
            Some(tag) => {
                let generation = generation(tag);
                let fits = |major: u32| {
                    major == self.major || (major == 5 && service_table.role == "executor")
                };
                if let Some(other) = generation.filter(|major| !fits(*major)) {
                    let reason = format!(
                        "the image has major version {other}, but will start with the command and files of {release}"
                    );
                    let hint = format!(
                        "remove the tag to use the default image of {}",
                        service_table.plugin
                    );
                    self.warn(at, &path, &reason, &hint);
                }
            }
        }
        false
    }

    fn warn_of_unknown_key(&mut self, at: usize, key: &str) {
        self.warn(at, &format!("/{key}"), "ignored: unknown key", "");
    }

    fn warn(&mut self, at: usize, path: &str, reason: &str, hint: &str) {
        let note = warning(SERVICE_CONFIG, path, self.message_at(at, path, reason));
        let hint = (!hint.is_empty()).then(|| hint.to_owned());
        self.notes.push(Diagnostic { hint, ..note });
    }

    fn info(&mut self, at: usize, path: &str, reason: &str) {
        let note = warning(SERVICE_CONFIG, path, self.message_at(at, path, reason));
        let severity = Severity::Info;
        self.notes.push(Diagnostic { severity, ..note });
    }

    fn message_at(&self, at: usize, path: &str, reason: &str) -> String {
        let before = self.text.get(..at).unwrap_or_default();
        let line = before.matches('\n').count().saturating_add(1);
        let colon = if path.is_empty() { "" } else { ": " };
        format!("{} line {line}: {path}{colon}{reason}", self.name)
    }
}

/// Images of other implementations of the same services, which need different commands, files or accounts.
const OTHER_IMPLEMENTATIONS: [&str; 5] = [
    "network_direct",
    "consensus_bft",
    "storage_rocksdb",
    "controller",
    "kms",
];

/// Returns the string value of a key and its byte offset in the file.
fn text<'a>(table: &'a DeTable<'_>, key: &str) -> Option<(&'a str, usize)> {
    let value: &Spanned<DeValue<'_>> = table.get(key)?;
    Some((value.get_ref().as_str()?, value.span().start))
}

/// Splits an image into its name and its tag or digest.
fn split_tag(image: &str) -> (&str, Option<&str>) {
    if let Some((place, digest)) = image.split_once('@') {
        return (split_tag(place).0, Some(digest));
    }
    match image.rsplit_once(':') {
        // A colon before the last slash introduces a registry port, not a tag.
        Some((place, tag)) if !tag.contains('/') => (place, Some(tag)),
        _ => (image, None),
    }
}

/// Returns whether an image works only in v5.0.0.
fn requires_v5(image: &str) -> bool {
    let (place, tag) = split_tag(image);
    let (name, major) = (
        place.rsplit('/').next().unwrap_or(place),
        tag.and_then(generation),
    );
    let is_new = V5_PLUGINS.iter().any(|(_, plugin)| *plugin == name);
    (is_new && major.is_none_or(|major| major == 5))
        || (name.starts_with("controller") && major == Some(5))
}

/// Returns the major version of a tag, such as 4 for `v4.0.0-mill2`.
fn generation(tag: &str) -> Option<u32> {
    let (first, _) = tag.strip_prefix('v').unwrap_or(tag).split_once('.')?;
    first.parse().ok()
}

#[cfg(test)]
mod tests;
