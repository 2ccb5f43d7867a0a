//! Restricts the names of the files that a third-party operation writes to the user's working directory.
//!
//! Some programs automatically run a file with a certain name (`package.json`), extension (`*.tf.json`) or folder (`.github/`). So the user
//! must grant permission for a file name. Without that permission, the name gets a prefix and a suffix, and its folder components are
//! removed.

use std::collections::BTreeSet;

use chain_model::object::get;
use chain_render::manifest::FILE_PERMISSION;
use chain_render::missing_permission::warning;
use chain_runtime::Plugin;
use chain_runtime::contract::operate::Report;

use super::request::Request;
use crate::grants::Grants;

/// The file extensions that a plugin may use without permission. Files in these formats contain no commands or settings.
const INERT: &str = "bin block crt csr csv der gz key log out pb pem pub sig tar tgz tx zip";

/// Decides which names a plugin may give to the files that it writes.
pub(crate) struct FileNames<'a> {
    plugin: &'a Plugin,
    granted: Option<&'a BTreeSet<String>>,
    /// The values that the user has typed as arguments.
    typed: Vec<String>,
    /// True if the folders in a file's path are kept when the file is written. If false, only the last component of the path is used and
    /// checked.
    has_folders: bool,
}

impl<'a> FileNames<'a> {
    pub(crate) fn of_hook(plugin: &'a Plugin, grants: &'a Grants) -> Self {
        Self {
            plugin,
            granted: grants.get(plugin.name()),
            typed: Vec::new(),
            has_folders: false,
        }
    }

    pub(crate) fn of(request: &Request<'a>, grants: &'a Grants) -> Self {
        let (service, operation) = request.operation;
        let arguments = request.args.as_object().into_iter().flatten();
        let typed = arguments.filter(|(name, value)| {
            get(&operation.args, &["properties", name, "default"]) != Some(*value)
        });
        Self {
            typed: typed
                .filter_map(|(_, value)| value.as_str().map(str::to_owned))
                .collect(),
            has_folders: operation.offline,
            ..Self::of_hook(&service.plugin, grants)
        }
    }

    /// Renames each file that has a forbidden name. For each such file, adds a warning that shows the command to grant permission for the
    /// original name.
    pub(crate) fn restrict(&self, mut report: Report) -> Report {
        if self.plugin.is_built_in() {
            return report;
        }
        // Remove the prefix `optional/`. An optional file could otherwise replace the file of a built-in plugin.
        for file in report.files.iter_mut().filter(|_| !self.has_folders) {
            file.name = file.name.trim_start_matches("optional/").to_owned();
        }
        for file in report
            .files
            .iter_mut()
            .filter(|file| !self.typed.contains(&file.name))
        {
            let last = file.name.rsplit('/').next().filter(|_| !self.has_folders);
            let name = last.unwrap_or(&file.name).to_owned();
            if is_inert(&name) || self.is_granted(&name) {
                continue;
            }
            let mut safe = format!(
                "chain-plugin-{}",
                name.replace(|letter| !is_plain(letter), "_")
            );
            if !is_inert(&safe) {
                safe.push_str(".out");
            }
            let effect =
                format!("you have not accepted the file name {name}, so the file is named {safe}");
            // Replace `*` in the permission that the warning suggests. A `*` is a wildcard, so the plugin could otherwise trick the user
            // into allowing more file names.
            let permission = format!("{FILE_PERMISSION}{}", name.replace('*', "_"));
            report
                .notes
                .push(warning(self.plugin, permission, &effect).1.into());
            file.name
                .replace_range(file.name.len() - name.len().., &safe);
        }
        report
    }

    fn is_granted(&self, name: &str) -> bool {
        let granted = self.granted.into_iter().flatten();
        let mut patterns =
            granted.filter_map(|permission| permission.strip_prefix(FILE_PERMISSION));
        // Reject backslashes, which separate path components on Windows.
        !name.contains('\\')
            && patterns.any(|pattern| {
                pattern
                    .strip_suffix('*')
                    .map_or(name == pattern, |start| name.starts_with(start))
            })
    }
}

fn is_plain(letter: char) -> bool {
    letter.is_alphanumeric() || "._-@".contains(letter)
}

fn is_inert(name: &str) -> bool {
    name.starts_with(char::is_alphanumeric)
        && name.chars().all(is_plain)
        && name
            .rsplit_once('.')
            .is_some_and(|(_, extension)| INERT.split(' ').any(|known| known == extension))
}

#[cfg(test)]
mod tests {
    use chain_runtime::contract::Blob;

    use super::*;

    fn restricted(name: &str, has_folders: bool) -> Report {
        let descriptor = r#"{"name": "brook", "stack": "brook"}"#;
        let mut plugin = Plugin::built_in(descriptor, "d", &[]).unwrap();
        plugin.origin = "installed".to_owned();
        let granted = ["file:genesis.json", "file:keys/*"]
            .map(str::to_owned)
            .into();
        let names = FileNames {
            plugin: &plugin,
            granted: Some(&granted),
            typed: vec!["deploy.sh".to_owned()],
            has_folders,
        };
        names.restrict(Report {
            text: String::new(),
            table: String::new(),
            notes: Vec::new(),
            files: vec![Blob {
                name: name.to_owned(),
                bytes: Vec::new(),
            }],
        })
    }

    #[test]
    fn inert_typed_and_granted_names_stay() {
        for (name, has_folders) in [
            ("certs/a.pem", false),
            ("deploy.sh", false),
            ("genesis.json", false),
            ("keys/a/b", true),
        ] {
            let report = restricted(name, has_folders);
            assert_eq!(
                (report.files[0].name.as_str(), report.notes.len()),
                (name, 0)
            );
        }
    }

    #[test]
    fn other_names_need_a_grant() {
        for (name, has_folders, safe) in [
            ("package.json", false, "chain-plugin-package.json.out"),
            ("CMakeLists.txt", true, "chain-plugin-CMakeLists.txt.out"),
            (".github/a.yml", true, "chain-plugin-.github_a.yml.out"),
            ("certs/ca.pem", true, "chain-plugin-certs_ca.pem"),
            ("keys/Makefile", false, "keys/chain-plugin-Makefile.out"),
            ("Makefile/.", false, "Makefile/chain-plugin-..out"),
            ("Makefile:a.pem", false, "chain-plugin-Makefile_a.pem"),
            ("optional/optional/a.pb", false, "a.pb"),
            ("-f.pem", false, "chain-plugin--f.pem"),
        ] {
            assert_eq!(restricted(name, has_folders).files[0].name, safe);
        }
        let hint = restricted("package.json", false)
            .notes
            .remove(0)
            .hint
            .unwrap();
        assert!(
            hint.contains("plugin grant brook file:package.json"),
            "{hint}"
        );
    }
}
