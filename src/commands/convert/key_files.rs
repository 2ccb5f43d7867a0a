//! Moves the secret options of a converted chain into files, so that the output can be reviewed, logged and committed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_diagnostic::{diagnostic, with_causes};
use chain_render::options::properties;
use chain_runtime::keywords::is_secret;
use chain_workspace::output_folder::{File, write_files};
use serde_json::Value;

/// The folder for the files, in the current directory.
pub(super) const FOLDER: &str = "imported-keys";

/// The secret values of a chain file.
#[derive(Default)]
pub(super) struct KeyFiles {
    /// The names of the secret options, and whether their values are base64.
    options: BTreeMap<String, bool>,
    /// The content of each file, by name.
    files: BTreeMap<String, Vec<u8>>,
}

impl KeyFiles {
    /// Adds the secret options of a plugin.
    pub fn declare(&mut self, schema: &Value) {
        for (name, property) in properties(schema).filter(|(_, property)| is_secret(property)) {
            let is_encoded = property
                .get("contentEncoding")
                .is_some_and(|encoding| encoding == "base64");
            self.options.insert(name.clone(), is_encoded);
        }
    }

    /// Replaces each secret `OPTION` in `tree` with `OPTIONFile`, whose path starts with `base`. Writes the files, and returns whether there
    /// are any.
    pub fn extract(mut self, tree: &mut Value, base: &Path) -> anyhow::Result<bool> {
        self.visit(tree, "", &base.join(FOLDER))?;
        let paths: Vec<String> = self
            .files
            .keys()
            .map(|name| format!("{FOLDER}/{name}"))
            .collect();
        let files = paths.iter().zip(self.files.values());
        let files: Vec<File<'_>> = files
            .map(|(path, bytes)| File::regular(path, bytes, true))
            .collect();
        if !files.is_empty() {
            write_files(Path::new("."), &files, &BTreeSet::new()).map_err(|error| {
                anyhow::anyhow!(
                    diagnostic!("cannot save the private keys: {}", with_causes(&error))
                        .hint("run the command in an empty, writable directory")
                )
            })?;
        }
        Ok(!files.is_empty())
    }

    /// Visits a value. `prefix` consists of the names of the entries and roles above it, such as `node0.client.`.
    fn visit(&mut self, value: &mut Value, prefix: &str, folder: &Path) -> anyhow::Result<()> {
        if let Some(items) = value.as_array_mut() {
            for (index, item) in items.iter_mut().enumerate() {
                let name = item.get("name").and_then(Value::as_str);
                let name =
                    name.map_or_else(|| index.to_string(), |name| name.replace(['/', '\\'], "-"));
                self.visit(item, &format!("{prefix}{name}."), folder)?;
            }
        }
        for (key, field) in value.as_object_mut().into_iter().flatten() {
            match (key.as_str(), field) {
                ("options", Value::Object(options)) => {
                    for (option, is_encoded) in &self.options {
                        let text = options.get(option).and_then(Value::as_str);
                        let Some(text) = text.filter(|text| !text.trim().is_empty()) else {
                            continue;
                        };
                        let name = format!("{prefix}{option}");
                        let bytes = if *is_encoded {
                            BASE64
                                .decode(text.trim())
                                .with_context(|| format!("{name} is not valid base64"))?
                        } else {
                            text.into()
                        };
                        options.remove(option);
                        options.insert(
                            format!("{option}File"),
                            folder.join(&name).to_string_lossy().into(),
                        );
                        self.files.insert(name, bytes);
                    }
                }
                ("spec" | "nodes" | "services", field) => self.visit(field, prefix, folder)?,
                (_, field) => self.visit(field, &format!("{prefix}{key}."), folder)?,
            }
        }
        Ok(())
    }
}
