//! Converts one plugin's output for a chain into a readable document. `plugin test` compares this document with the golden file.
//!
//! The document omits the output of other plugins, so that updates to these plugins do not break the test. Secrets are shown as digests.
//! They are only test data, but must not look like leaked keys.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Map, Value, json};

use chain_render::resolve::service_key;
use chain_render::run::Outcome;
use chain_runtime::component::digest_of;
use chain_runtime::contract::{
    Binding, Change, Content, Delivery, File, Place, Ref, Rendered, Source, Subject, Target,
};

/// Returns a plugin's output by subject. Omits subjects without output.
pub fn of_plugin(outcome: &Outcome, plugin: &str) -> Value {
    let mut all: BTreeMap<String, Map<String, Value>> = BTreeMap::new();
    for (index, service) in outcome.services.iter().enumerate() {
        if service.plugin.name() != plugin {
            continue;
        }
        let key = service.key();
        if service.plugin.descriptor.role.is_empty() {
            for subject in &outcome.subjects {
                put(&mut all, &subject.id, "subject", about(subject));
            }
        }
        add_data(&mut all, outcome, &key);
        let parts = outcome.parts.iter().filter(|part| part.service == index);
        for part in parts {
            for (name, value) in rendered(&part.rendered) {
                put(&mut all, &part.subject, name, value);
            }
        }
    }
    json!(all)
}

/// Adds the field `name` to a subject's section of the document, unless the value is empty. If several instances of the plugin set the same
/// field, collects their values in a list.
fn put(all: &mut BTreeMap<String, Map<String, Value>>, subject: &str, name: &str, value: Value) {
    let is_empty = match &value {
        Value::Null => true,
        Value::Array(list) => list.is_empty(),
        Value::Object(map) => map.is_empty(),
        _ => false,
    };
    if is_empty {
        return;
    }
    let about = all.entry(subject.to_owned()).or_default();
    match about.get_mut(name) {
        Some(Value::Array(list)) => list.push(value),
        Some(first) => *first = json!([first.take(), value]),
        None => {
            about.insert(name.to_owned(), value);
        }
    }
}

/// Adds a service's stored data to the document: its facts, the files from `configure`, and its keys and certificates (kept items).
fn add_data(all: &mut BTreeMap<String, Map<String, Value>>, outcome: &Outcome, key: &str) {
    for (subject, services) in &outcome.public.facts {
        if let Some(facts) = services.get(key) {
            put(all, subject, "facts", facts.clone());
        }
    }
    for (subject, services) in &outcome.public.configured {
        let Some(result) = services.get(key) else {
            continue;
        };
        let files = result.files.iter().map(|(name, content)| {
            let bytes = BASE64.decode(content).unwrap_or_default();
            (name.clone(), text(&bytes))
        });
        put(all, subject, "configured", Value::Object(files.collect()));
        put(all, subject, "fingerprint", json!(result.fingerprint));
    }
    for vault in &outcome.vaults {
        let items = vault.items.iter();
        let own = items.filter(|((role, instance, _), _)| service_key(role, instance) == key);
        let kept = own.map(|((_, _, name), item)| {
            let shown = if item.secret {
                json!(format!("secret {}", digest_of(&item.bytes)))
            } else {
                text(&item.bytes)
            };
            (name.clone(), shown)
        });
        put(all, &vault.subject, "kept", Value::Object(kept.collect()));
    }
}

/// Returns a subject as JSON, without its ID and its empty fields.
fn about(subject: &Subject) -> Value {
    let mut value = json!(subject);
    if let Some(map) = value.as_object_mut() {
        map.remove("id");
        let extra = serde_json::from_str(&subject.extra).unwrap_or_default();
        map.insert("extra".to_owned(), extra);
        let empty = [json!(null), json!(""), json!([]), json!(false)];
        map.retain(|_, value| !empty.contains(value));
    }
    value
}

/// Converts the output of one `render` call into named sections of the document, such as `pod`, `files` and `mounts`.
fn rendered(rendered: &Rendered) -> [(&'static str, Value); 6] {
    let fragment = |body: &str| serde_json::from_str(body).unwrap_or_else(|_| json!(body));
    let (mut pod, mut objects) = (Vec::new(), Vec::new());
    for part in &rendered.fragments {
        match &part.place {
            Place::Pod => pod.push(fragment(&part.body)),
            Place::Object(None) => objects.push(fragment(&part.body)),
            Place::Object(Some(cluster)) => {
                objects.push(json!({"cluster": cluster, "object": fragment(&part.body)}));
            }
        }
    }
    let files: Map<String, Value> = rendered.files.iter().map(file).collect();
    let mounts: Vec<String> = rendered.bindings.iter().map(binding).collect();
    let notes = rendered.notes.iter().map(|note| note.message.as_str());
    [
        ("pod", json!(pod)),
        ("objects", json!(objects)),
        ("files", Value::Object(files)),
        ("mounts", json!(mounts)),
        ("claims", json!(rendered.claims)),
        ("notes", json!(notes.collect::<Vec<&str>>())),
    ]
}

/// Returns a file's name and content. The name includes the file mode unless it is 0644.
fn file(file: &File) -> (String, Value) {
    let content = match &file.content {
        Content::Bytes(bytes) if file.secret => json!(format!("secret {}", digest_of(bytes))),
        Content::Bytes(bytes) => text(bytes),
        Content::Directory => return (format!("{}/", file.name.trim_end_matches('/')), json!({})),
        Content::Kept(from) => json!(reference(from)),
    };
    let name = match file.mode {
        0o644 => file.name.clone(),
        mode => format!("{} (mode {mode:o})", file.name),
    };
    (name, content)
}

/// Formats a binding, such as `storage:/data = volume data (mounted)`.
fn binding(binding: &Binding) -> String {
    let target = match &binding.target {
        Target::Path(path) => path.clone(),
        Target::Env(name) => format!("${name}"),
    };
    let source = match &binding.source {
        Source::File(from) => reference(from),
        Source::Volume((volume, folder)) if folder.is_empty() => format!("volume {volume}"),
        Source::Volume((volume, folder)) => format!("volume {volume}, folder {folder}"),
    };
    let delivery = match binding.delivery {
        Delivery::Mounted => "mounted",
        Delivery::Live => "live",
        Delivery::SeedOnce => "seed-once",
        Delivery::SeedStart => "seed-start",
    };
    let change = match binding.on_change {
        Change::Roll => "",
        Change::Wait => ", a change waits",
    };
    format!(
        "{}:{target} = {source} ({delivery}{change})",
        binding.container
    )
}

fn reference(from: &Ref) -> String {
    let service = service_key(&from.role, &from.instance);
    format!("{} of {service} about {}", from.name, from.subject)
}

/// Returns bytes as text, or as their length and digest if they are not valid UTF-8.
fn text(bytes: &[u8]) -> Value {
    match std::str::from_utf8(bytes) {
        Ok(text) => json!(text),
        Err(_) => json!(format!("{} bytes {}", bytes.len(), digest_of(bytes))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_runtime::contract::Fragment;

    #[test]
    fn what_was_rendered_reads_like_a_list() {
        let file = |name: &str, content, secret| File {
            name: name.to_owned(),
            content,
            mode: 0o644,
            secret,
        };
        let from = Ref {
            role: "storage".to_owned(),
            instance: "storage".to_owned(),
            subject: "chain".to_owned(),
            name: "genesis".to_owned(),
        };
        let given = Rendered {
            files: vec![
                file("one.toml", Content::Bytes(b"a = 1\n".to_vec()), false),
                file("key", Content::Bytes(b"private".to_vec()), true),
                file("logs", Content::Directory, false),
            ],
            bindings: vec![Binding {
                container: "storage".to_owned(),
                target: Target::Path("/etc/genesis".to_owned()),
                source: Source::File(from),
                delivery: Delivery::Mounted,
                on_change: Change::Roll,
            }],
            fragments: vec![Fragment {
                place: Place::Pod,
                body: r#"{"spec": {}}"#.to_owned(),
            }],
            claims: Vec::new(),
            notes: Vec::new(),
        };
        let shown: BTreeMap<&str, Value> = rendered(&given).into();
        assert_eq!(shown["pod"], json!([{"spec": {}}]));
        assert_eq!(shown["files"]["one.toml"], "a = 1\n");
        assert_eq!(shown["files"]["logs/"], json!({}));
        let secret = shown["files"]["key"].as_str().unwrap();
        assert!(secret.starts_with("secret sha256:"), "{secret}");
        assert_eq!(
            shown["mounts"],
            json!(["storage:/etc/genesis = genesis of storage about chain (mounted)"])
        );
    }

    #[test]
    fn what_is_empty_is_left_out_and_a_second_instance_joins_the_first() {
        let mut all = BTreeMap::new();
        put(&mut all, "chain", "objects", json!([]));
        assert!(all.is_empty());
        for port in [1, 2] {
            put(&mut all, "chain", "facts", json!({"port": port}));
        }
        assert_eq!(all["chain"]["facts"], json!([{"port": 1}, {"port": 2}]));
    }
}
