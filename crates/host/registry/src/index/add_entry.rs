//! Adds a version of a plugin to the folder of an index. Existing text, including comments, is kept.

use std::path::{Path, PathBuf};

use cap_std::ambient_authority;
use cap_std::fs::Dir;
use chain_diagnostic::{Diagnostic, diagnostic};
use chain_runtime::recorded::Direction;
use serde_json::json;
use url::Url;

use super::{IndexEntry, PluginIndex, component_file};
use crate::error::RegistryError;
use crate::signatures::SignaturePlace;
use crate::source::is_name;
use crate::{FetchedPlugin, is_web};

/// The endings of signature files beside a component.
const SIGNATURES: [&str; 3] = [".minisig", ".sig", ".sigstore.json"];
/// The header of each version in an entry.
const HEADER: &str = "[[versions]]";

/// Writes the entry of a plugin, and returns the files that changed. A plugin from a local file is copied into the index,
/// with its signatures. `signature` is the URL of a signature that is not beside the plugin.
///
/// Fails if the entry has another build with the same version, or belongs to another plugin.
pub fn add_entry(
    folder: &Path,
    fetched: &FetchedPlugin,
    signature: Option<&str>,
) -> Result<Vec<PathBuf>, RegistryError> {
    let (plugin, about) = (&fetched.plugin, &fetched.plugin.descriptor);
    let refuse = |message: Diagnostic| Err(RegistryError::Index(message));
    if !is_name(&about.name) || about.version.is_empty() {
        return refuse("the plugin's descriptor needs a valid name and a version".into());
    }
    if signature.is_some_and(|url| !Url::parse(url).is_ok_and(|url| is_web(&url))) {
        return refuse("invalid --signature: expected an HTTP or HTTPS URL".into());
    }
    let cannot = |path: PathBuf| move |source| RegistryError::File { path, source };
    let dir = Dir::open_ambient_dir(folder, ambient_authority());
    let dir = dir.map_err(cannot(folder.to_owned()))?;
    let mut files = Vec::new();
    if let SignaturePlace::File(path) = &fetched.signature {
        let file = component_file(&plugin.digest);
        for ending in SIGNATURES {
            let signature = format!("{}{ending}", path.display());
            if let Ok(bytes) = std::fs::read(&signature) {
                // Only the signer's key could verify the signature, and the command has none.
                let modified = |path: &Path| path.metadata().and_then(|file| file.modified()).ok();
                if modified(Path::new(&signature)) < modified(path) {
                    return refuse(
                        diagnostic!("{signature} is older than the plugin")
                            .hint("sign the plugin again, or delete that file"),
                    );
                }
                files.push((format!("{file}{ending}"), bytes));
            }
        }
        files.push((file, plugin.component()?.unwrap_or_default().into_owned()));
    } else if fetched.address.is_empty() {
        return refuse(
            diagnostic!("the URL has a query, which may be private").hint("use a URL without `?`"),
        );
    }
    let index = PluginIndex {
        name: String::new(),
        path: folder.to_owned(),
    };
    let file = format!("{}.toml", about.name);
    let (entry, text) = if let Some(entry) = index.entry(&about.name)? {
        let text = dir.read_to_string(&file);
        (entry, text.map_err(cannot(folder.join(&file)))?)
    } else {
        let keys = [
            ("summary", &*about.summary),
            ("stack", &about.stack),
            ("role", &about.role),
        ];
        (IndexEntry::default(), lines(&keys))
    };
    let (name, version) = (&about.name, &about.version);
    if !entry.stack.is_empty() && (&entry.stack, &entry.role) != (&about.stack, &about.role) {
        return refuse(
            diagnostic!("{file} describes a plugin with another stack or role")
                .hint("give the new plugin another name"),
        );
    }
    match entry
        .versions
        .iter()
        .find(|listed| listed.version == *version)
    {
        Some(listed) if listed.digest == plugin.digest => {}
        Some(listed) => {
            return refuse(
                diagnostic!(
                    "{name} {version} is already in the index with the digest {}",
                    listed.digest
                )
                .hint("increase the version of the plugin"),
            );
        }
        None => {
            let table = lines(&[
                ("version", version),
                ("digest", &plugin.digest),
                ("source", &fetched.address),
                ("signature", signature.unwrap_or_default()),
            ]);
            let text = with_version(&text, &entry, version, &table);
            if let Err(error) = toml::from_str::<IndexEntry>(&text) {
                let why = error.message();
                return refuse(diagnostic!(
                    "cannot add a `{HEADER}` table to {file}: {why}"
                ));
            }
            // The entry is written last, so that it never names a missing file.
            files.push((file, text.into_bytes()));
        }
    }
    files.retain(|(file, bytes)| dir.read(file).ok().as_ref() != Some(bytes));
    let write = |(file, bytes): (String, Vec<u8>)| {
        let path = folder.join(&file);
        dir.write(file, bytes).map_err(cannot(path.clone()))?;
        Ok(path)
    };
    files.into_iter().map(write).collect()
}

/// Formats the keys that have a value. A JSON string is a valid TOML string.
fn lines(keys: &[(&str, &str)]) -> String {
    let set = keys.iter().filter(|(_, value)| !value.is_empty());
    let lines = set.map(|(key, value)| format!("{key} = {}\n", json!(value)));
    lines.collect::<Vec<_>>().concat()
}

/// Inserts a version into the text of an index entry, before the first higher version. The order matters because the last listed version is
/// the default.
fn with_version(text: &str, entry: &IndexEntry, version: &str, table: &str) -> String {
    let mut listed = entry.versions.iter();
    let higher = listed
        .position(|other| Direction::between(&other.version, version) == Direction::Downgrade);
    let is_line_start =
        |at: &usize| *at == 0 || text.get(..*at).is_some_and(|before| before.ends_with('\n'));
    let mut headers = text
        .match_indices(HEADER)
        .map(|(at, _)| at)
        .filter(is_line_start);
    match higher.and_then(|index| text.split_at_checked(headers.nth(index)?)) {
        Some((before, after)) => format!("{before}{HEADER}\n{table}\n{after}"),
        None => format!("{}\n\n{HEADER}\n{table}", text.trim_end()),
    }
}

#[cfg(test)]
mod tests {
    use chain_runtime::Plugin;

    use super::*;

    fn add(folder: &Path, version: &str, digit: char) -> Result<usize, RegistryError> {
        let about =
            json!({"name": "brook", "stack": "brook", "version": version, "summary": "a \"b\"\nc"});
        let digest = format!("sha256:{}", digit.to_string().repeat(64));
        let plugin = Plugin::built_in(&about.to_string(), &digest, &[]).unwrap();
        let fetched = FetchedPlugin::new(plugin, format!("oci://registry.example/brook:{version}"));
        add_entry(folder, &fetched, None).map(|files| files.len())
    }

    #[test]
    fn versions_are_sorted_and_never_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let (folder, file) = (folder.path(), folder.path().join("brook.toml"));
        assert_eq!(add(folder, "1.1.0", 'a').unwrap(), 1);
        let text = std::fs::read_to_string(&file).unwrap();
        std::fs::write(&file, format!("# Ask the platform team.\n{text}")).unwrap();
        add(folder, "1.10.0", 'b').unwrap();
        add(folder, "1.2.0", 'c').unwrap();
        assert_eq!(add(folder, "1.2.0", 'c').unwrap(), 0);
        let refusal = add(folder, "1.2.0", 'd').unwrap_err().to_string();
        assert!(refusal.contains("already in the index"), "{refusal}");

        let text = std::fs::read_to_string(&file).unwrap();
        assert!(text.starts_with("# Ask the platform team.\n"), "{text}");
        let entry: IndexEntry = toml::from_str(&text).unwrap();
        let versions: Vec<&str> = entry
            .versions
            .iter()
            .map(|listed| &*listed.version)
            .collect();
        assert_eq!(versions, ["1.1.0", "1.2.0", "1.10.0"]);
        assert_eq!(entry.summary, "a \"b\"\nc");
        assert_eq!(
            entry.versions[1].source,
            "oci://registry.example/brook:1.2.0"
        );
    }
}
