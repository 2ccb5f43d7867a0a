//! Prepares a pod for checkpoints. A checkpoint is a consistent copy of a volume's data, which a backup reads while the node runs. See
//! [`chain_plugin_sdk::checkpoint`].
//!
//! The init container `chain-init` creates a checkpoint on request, because it runs while the node is down. A `postStart` hook deletes
//! the checkpoint if the backup does not. A pod gets these additions only if one of its plugins declares a checkpoint.

use chain_model::object::{get, set, text};
use chain_plugin_sdk::checkpoint::{ANNOTATION, Action, Rule};
use serde_json::{Value, json};

use super::bind::PodPlan;
use super::parsed::ParsedPart;
use super::problem::Problem;
use super::seed;

/// The name (`$0`) of the shell that runs the `postStart` hook. A backup recognizes the hook by this name.
const HOOK_NAME: &str = "chain-checkpoint";
const ROOM: &str = include_str!("checkpoint/room.sh");
const MAX_RULES: usize = 64;
const MAX_PATTERN: usize = 255;

/// The settings for creating a checkpoint (a consistent copy for backups) of one volume.
#[derive(Debug)]
pub struct Checkpoint<'a> {
    container: &'a str,
    mount_path: &'a str,
    /// The shell command with which `chain-init` creates the checkpoint.
    call: String,
}

/// Reads the pod annotations in which plugins declare checkpoints. Reports a problem for each invalid annotation.
pub fn declared<'a>(
    plan: &PodPlan<'a>,
    parts: &[ParsedPart<'a>],
    problems: &mut Vec<Problem>,
) -> Vec<Checkpoint<'a>> {
    let mut all = Vec::new();
    for part in parts.iter().filter(|part| part.mentions(ANNOTATION)) {
        for pod in part.pod() {
            let annotations = get(&pod, &["metadata", "annotations"]).and_then(Value::as_object);
            for (key, value) in annotations.into_iter().flatten() {
                let Some(volume) = key.strip_prefix(ANNOTATION) else {
                    continue;
                };
                match parse(plan, part, volume, value.as_str().unwrap_or_default()) {
                    Ok(checkpoint) => all.push(checkpoint),
                    Err(why) => problems
                        .push(part.unusable(&plan.subject.id, &format!("annotation {key}: {why}"))),
                }
            }
        }
    }
    all
}

fn parse<'a>(
    plan: &PodPlan<'a>,
    part: &ParsedPart<'a>,
    volume: &str,
    rules: &str,
) -> Result<Checkpoint<'a>, String> {
    let rules: Vec<Rule> = serde_json::from_str(rules).map_err(|error| error.to_string())?;
    let mut mounts = plan.volume_uses.values();
    let mount = mounts.find(|mount| mount.volume == volume && part.has_container(mount.container));
    let mount = mount
        .filter(|mount| mount.folder.chars().all(is_plain) && !mount.folder.starts_with('.'))
        .ok_or("the plugin must mount that volume, or one of its top-level folders")?;
    let call = call(&seed::volume_path(volume), mount.folder, &rules)?;
    Ok(Checkpoint {
        container: mount.container,
        mount_path: mount.path,
        call,
    })
}

fn is_plain(character: char) -> bool {
    character.is_ascii_alphanumeric() || "._-".contains(character)
}

/// Returns the shell command that creates a requested checkpoint of the volume at `root`.
fn call(root: &str, folder: &str, rules: &[Rule]) -> Result<String, String> {
    if rules.len() > MAX_RULES {
        return Err(format!("at most {MAX_RULES} rules are allowed"));
    }
    let mut words = Vec::new();
    for rule in rules {
        let action = match rule.action {
            Action::Link => "link",
            Action::Append => "append",
            Action::Omit => "omit",
            _ => "copy",
        };
        let newer = rule.older_than.as_deref().unwrap_or_default();
        words.push(format!("{action} {} {}", regex(&rule.path)?, regex(newer)?));
    }
    Ok(format!(
        "checkpoint '{root}' '{folder}' '{}'\n",
        words.join(" ")
    ))
}

fn regex(pattern: &str) -> Result<String, String> {
    if pattern.len() > MAX_PATTERN
        || !pattern
            .chars()
            .all(|character| is_plain(character) || "/*".contains(character))
    {
        return Err(format!(
            "invalid pattern {pattern:?}: expected at most {MAX_PATTERN} letters, digits and `._-/*`"
        ));
    }
    let pattern = pattern.replace('.', "[.]").replace('*', ".*");
    Ok(format!("^{}$", pattern.replace('/', "[/]")))
}

/// Joins scripts, without their comments and indentation.
fn compact(parts: &[&str]) -> String {
    let lines = parts.iter().flat_map(|part| part.lines()).map(str::trim);
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.flat_map(|line| [line, "\n"]).collect()
}

/// Returns the shell code that is appended to the script of `chain-init` to create the checkpoints.
pub fn script(checkpoints: &[Checkpoint<'_>]) -> String {
    let mut parts = vec![ROOM, include_str!("checkpoint/create.sh")];
    parts.extend(
        checkpoints
            .iter()
            .map(|checkpoint| checkpoint.call.as_str()),
    );
    parts.push("exit 0");
    compact(&parts)
}

/// Adds a `postStart` hook to each container that has a checkpoint. If a container already has its own `postStart` hook, the container gets
/// no checkpoint.
pub(crate) fn add_hooks(checkpoints: &[Checkpoint<'_>], template: &mut Value) {
    for container in super::pod::containers(template.get_mut("spec"), "containers") {
        let own = checkpoints
            .iter()
            .filter(|checkpoint| checkpoint.container == text(container, &["name"]));
        let paths: Vec<&str> = own.map(|checkpoint| checkpoint.mount_path).collect();
        if !paths.is_empty() && get(container, &["lifecycle", "postStart"]).is_none() {
            let watch = compact(&[ROOM, include_str!("checkpoint/watch.sh")]);
            let command = [&["sh", "-c", &watch, HOOK_NAME], paths.as_slice()].concat();
            let hook = json!({"exec": {"command": command}});
            set(container, &["lifecycle"], "postStart", hook);
        }
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests;
