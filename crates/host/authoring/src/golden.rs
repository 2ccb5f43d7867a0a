//! Golden tests: renders sample chains, and compares the output of one plugin with stored files.

use std::path::{Path, PathBuf};

use chain_model::spec::{LoadedSpec, RawFile};
use chain_render::manifest::yaml;
use chain_runtime::{Catalog, Runtime, SharedPlugin, is_file_name, template};

use crate::error::{Error, Result, cannot};
use crate::plugin_output;
use crate::sample_chain::{SEED, SampleChain};

/// The name of the chain file in a test case's folder.
pub(crate) const CHAIN: &str = "chain.yaml";
/// The name of the file that holds a test case's flags for the `create` command. A test case needs this file, a chain file, or both.
pub(crate) const FLAGS: &str = "flags";
/// The name of the golden file, which holds a test case's expected output.
const RENDERED: &str = "rendered.yaml";

/// One test case.
pub struct Case<'a> {
    /// The chain spec of this test case. The spec uses the plugin under test.
    pub spec: LoadedSpec,
    /// The command-line arguments from the test case's `flags` file, if that file exists. The caller applies them to `spec`.
    pub flags: Option<Vec<String>>,
    folder: &'a Path,
    plugin: &'a SharedPlugin,
    catalog: &'a Catalog,
}

/// The result of a case.
pub enum Outcome {
    /// The output equals the golden file.
    Passed,
    /// The golden file was written.
    Written,
    /// The golden file differs or is missing.
    Failed {
        /// The path of the golden file.
        path: PathBuf,
        /// The content of the golden file, if it exists.
        expected: Option<String>,
        /// The output of the plugin.
        actual: String,
    },
}

impl<'a> Case<'a> {
    /// Reads the case in `folder`.
    pub fn read(folder: &'a Path, plugin: &'a SharedPlugin, catalog: &'a Catalog) -> Result<Self> {
        let (file, flags) = (folder.join(CHAIN), folder.join(FLAGS));
        let mut spec = if file.exists() {
            LoadedSpec::parse(RawFile::read(&file)?)?
        } else if flags.exists() {
            LoadedSpec::default()
        } else {
            return Err(Error::EmptyCase);
        };
        SampleChain::fill_in(plugin, catalog, &mut spec);
        let flags = read_optional(&flags)?.map(|text| {
            let lines = text
                .lines()
                .filter(|line| !line.trim_start().starts_with('#'));
            lines
                .flat_map(str::split_whitespace)
                .map(str::to_owned)
                .collect()
        });
        Ok(Self {
            spec,
            flags,
            folder,
            plugin,
            catalog,
        })
    }

    /// Renders the chain, and compares the plugin's output with the golden file. If `bless` is true, overwrites the golden file instead of
    /// reporting a difference.
    pub async fn run(self, runtime: &Runtime, bless: bool) -> Result<Outcome> {
        let chain = SampleChain::make(self.spec, self.catalog, SEED, runtime)?;
        chain.check_objects(runtime).await?;
        let actual = yaml::value(&plugin_output::of_plugin(
            &chain.outcome,
            self.plugin.name(),
        ))?;
        let path = self.folder.join(RENDERED);
        let expected = read_optional(&path)?;
        if expected.as_ref() == Some(&actual) {
            return Ok(Outcome::Passed);
        }
        if bless {
            std::fs::write(&path, &actual).map_err(cannot("write", &path))?;
            return Ok(Outcome::Written);
        }
        Ok(Outcome::Failed {
            path,
            expected,
            actual,
        })
    }
}

/// Returns the path of the only plugin in a folder. For a template plugin, this is the folder itself. Otherwise, it is the `.wasm` file in
/// the folder. Fails if the folder has no plugin or several plugins.
pub fn only_plugin(folder: &Path) -> Result<PathBuf> {
    if template::is_folder(folder) {
        return Ok(folder.to_owned());
    }
    let mut found = entries(folder)?;
    found.retain(|path| path.is_file() && path.to_str().is_some_and(is_file_name));
    if found.len() > 1 {
        return Err(Error::SeveralPlugins);
    }
    found.pop().ok_or(Error::NoPlugin)
}

/// Returns the folders of the cases, sorted by name. Fails if there are none.
pub fn case_folders(dir: &Path) -> Result<Vec<PathBuf>> {
    let mut folders = entries(dir)?;
    folders.retain(|path| path.is_dir());
    if folders.is_empty() {
        return Err(Error::NoCases(dir.to_owned()));
    }
    Ok(folders)
}

fn entries(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut paths: Vec<PathBuf> = std::fs::read_dir(folder)
        .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect())
        .map_err(cannot("read directory", folder))?;
    paths.sort();
    Ok(paths)
}

fn read_optional(path: &Path) -> Result<Option<String>> {
    match std::fs::read_to_string(path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        text => text.map(Some).map_err(cannot("read", path)),
    }
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use super::*;

    #[test]
    fn the_only_plugin_in_a_folder_is_the_default() {
        let folder = tempfile::tempdir().unwrap();
        let refusal = || only_plugin(folder.path()).unwrap_err().with_hints();
        assert!(refusal().contains("kubectl chain plugin build"));
        let write = |name: &str| std::fs::write(folder.path().join(name), "").unwrap();
        write("Cargo.toml");
        write("one.wasm");
        assert!(only_plugin(folder.path()).unwrap().ends_with("one.wasm"));
        write("two.wasm");
        assert!(refusal().contains("several"));
    }
}
