//! Limits the names of the files that a third-party operation leaves in the user's working directory.
//!
//! Programs run files such as `GNUmakefile`, `.envrc` and `conftest.py` only because of their names.

use std::path::Path;

use chain_runtime::contract::operate::Report;
use serde_json::Value;

use super::Request;

/// The extensions of data files.
const DATA: &str =
    "bin block crt csr csv der gz json key log md out pb pem pub sig tar tgz tx txt yaml yml zip";

/// The names that the user has typed as arguments, or `None` for a built-in plugin.
pub(super) struct FileNames(Option<Vec<String>>);

impl FileNames {
    pub(super) fn of(request: &Request<'_>) -> Self {
        let (service, operation) = request.operation;
        let default = |name: &str| {
            chain_model::object::get(&operation.args, &["properties", name, "default"])
        };
        let arguments = request.args.as_object().into_iter().flatten();
        let typed = arguments.filter(|(name, value)| default(name) != Some(*value));
        let typed = typed.filter_map(|(_, value)| Value::as_str(value).map(str::to_owned));
        Self((!service.plugin.is_built_in()).then(|| typed.collect()))
    }

    /// Appends `.out` to each name that is not allowed.
    pub(super) fn restrict(&self, mut report: Report) -> Report {
        for file in report
            .files
            .iter_mut()
            .filter(|file| !self.allows(&file.name))
        {
            file.name.push_str(".out");
        }
        report
    }

    fn allows(&self, path: &str) -> bool {
        let name = Path::new(path)
            .file_name()
            .unwrap_or_default()
            .to_string_lossy();
        let is_data = name
            .rsplit_once('.')
            .is_some_and(|(_, extension)| DATA.split(' ').any(|known| known == extension));
        (is_data && !name.starts_with('.'))
            || self
                .0
                .as_ref()
                .is_none_or(|typed| typed.iter().any(|word| word == path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_user_can_name_a_script_or_a_hidden_file() {
        let names = FileNames(Some(vec!["deploy.sh".to_owned()]));
        for name in ["genesis.json", "optional/a.pem", "deploy.sh"] {
            assert!(names.allows(name), "{name}");
        }
        for name in [
            "GNUmakefile",
            ".envrc",
            "conftest.py",
            "a/.mocharc.json",
            "a.json/Makefile/.",
        ] {
            assert!(
                !names.allows(name) && FileNames(None).allows(name),
                "{name}"
            );
        }
    }
}
