//! Lists the files that accompany a file being converted, such as a folder of certificates. The plugin's descriptor names the folders
//! to list. The plugin receives only file names and sizes. The host reads a file's contents only if an option refers to the file.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::io::{Error, ErrorKind, Result};
use std::path::{Component, Path};

use chain_plugin_sdk::companion_files::{LISTING_NAME, LocationListing};
use chain_plugin_sdk::descriptor::Descriptor;
use plugin_yaml::Node;

use super::{RawFile, Reader, SpecError};
use chain_runtime::contract::Blob;

/// The maximum number of files to list for one folder.
const MOST: usize = 50_000;
/// The maximum folder depth to search.
const DEEPEST: usize = 5;
/// The prefix that marks a location as a search pattern, `**/PARENT/NAME`. The search runs only if no other location has files.
const SEARCH: &str = "**/";

/// Lists the names and sizes of the files that accompany the file being converted, which is the first of `files`. The plugin's
/// descriptor names the folders to list, relative to the parent of `path`. Returns the listing as an extra input file for the plugin,
/// or `None` if the descriptor names no folders. Fails if a folder exists but cannot be read.
pub fn listing(
    (plugin, format): Reader<'_>,
    path: &Path,
    files: &[RawFile],
) -> std::result::Result<Option<Blob>, SpecError> {
    let sources: Vec<_> = files
        .iter()
        .map(|file| (file.path.as_path(), file.text.as_str()))
        .collect();
    let listing = of(&plugin.descriptor, &format.name, path, &sources);
    listing.map_err(|source| SpecError::Read {
        path: path.display().to_string(),
        source,
    })
}

fn of(
    descriptor: &Descriptor,
    format: &str,
    file: &Path,
    sources: &[(&Path, &str)],
) -> Result<Option<Blob>> {
    let text = sources.first().map_or("", |source| source.1);
    let places = descriptor
        .beside
        .iter()
        .filter(|place| place.format == format);
    let places: Vec<_> = places.collect();
    if places.is_empty() {
        return Ok(None);
    }
    let has_pointers = places.iter().any(|place| !place.named.is_empty());
    let tree = has_pointers.then(|| Node::parse(text).ok()).flatten();
    let folder = file.parent().unwrap_or(Path::new(""));
    let mut found = Vec::with_capacity(places.len());
    for place in places
        .iter()
        .filter(|place| !place.usual.starts_with(SEARCH))
    {
        let said = place
            .named
            .iter()
            .find_map(|pointer| at(tree.as_ref()?, pointer));
        let path = said.unwrap_or(&place.usual);
        // A path in the user's file may point anywhere, but a plugin's default path must stay inside the file's folder.
        let files = match path.strip_suffix('*') {
            Some(prefix) if said.is_none() => list_folders(folder, prefix)?,
            _ if said.is_some() || below(Path::new(path)) => list_files(&folder.join(path))?,
            _ => None,
        };
        found.push(LocationListing {
            path: path.to_owned(),
            named: said.is_some(),
            files,
        });
    }
    if found
        .iter()
        .all(|listing| listing.files.as_ref().is_none_or(BTreeMap::is_empty))
    {
        for path in places
            .iter()
            .filter_map(|place| search(&place.usual, sources))
        {
            let files = list_files(Path::new(&path))?;
            found.push(LocationListing {
                path,
                named: true,
                files,
            });
        }
    }
    Ok(Some(Blob {
        name: LISTING_NAME.to_owned(),
        bytes: serde_json::to_vec(&found).map_err(Error::other)?,
    }))
}

/// Finds the absolute path that a pattern `**/PARENT/NAME` refers to. Uses two clues from the user's files (`sources`). A file's text
/// may mention a path that contains `NAME`. Or the file itself may be in `PARENT` or in a direct subfolder of `PARENT`.
fn search(location: &str, sources: &[(&Path, &str)]) -> Option<String> {
    let (parent, name) = location.strip_prefix(SEARCH)?.split_once('/')?;
    let (mut named, mut enclosing) = (Vec::new(), Vec::new());
    for (file, text) in sources {
        let folder = file.parent()?.join(".").canonicalize().ok()?;
        let lines = text.lines().filter_map(|line| line.split('#').next());
        let values = lines
            .flat_map(|line| line.split(": "))
            .flat_map(|part| part.split(['"', '\'', ',', '}']));
        named.extend(values.filter_map(|value| {
            let path = Path::new(value.trim())
                .ancestors()
                .find(|path| path.ends_with(name))?;
            Some(folder.join(path.parent()?))
        }));
        let above = folder
            .ancestors()
            .take(2)
            .find(|path| path.file_name() == Some(OsStr::new(parent)));
        enclosing.extend(above.map(Path::to_path_buf));
    }
    let is_name = Path::new(name).file_name() == Some(OsStr::new(name));
    let root = named
        .iter()
        .chain(&enclosing)
        .find(|root| is_name && root.join(name).is_dir())?;
    // Plugins split paths at `/`, also on Windows.
    let path = dunce::canonicalize(root).ok()?.join(name);
    Some(path.to_str()?.replace(std::path::MAIN_SEPARATOR, "/"))
}

/// Returns the string at `pointer`, unless it is missing or blank.
fn at<'a>(tree: &'a Node, pointer: &str) -> Option<&'a str> {
    let mut parts = pointer.split('/').skip(1);
    let text = parts.try_fold(tree, |node, part| node.get(part))?.text()?;
    Some(text).filter(|text| !text.trim().is_empty())
}

/// Returns whether the relative path `usual` exists in `folder`. If the path ends with `*`, any subfolder with that prefix matches.
pub fn exists(folder: &Path, usual: &str) -> bool {
    match usual.strip_suffix('*') {
        Some(prefix) => subfolders(folder, prefix).is_ok_and(|names| !names.is_empty()),
        None => folder.join(usual).exists(),
    }
}

/// The names of the subfolders that start with `prefix`.
fn subfolders(folder: &Path, prefix: &str) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder.join("."))? {
        let entry = entry?;
        if let Ok(name) = entry.file_name().into_string()
            && name.starts_with(prefix)
            && entry.path().is_dir()
        {
            names.push(name);
        }
    }
    Ok(names)
}

/// Lists the files in each subfolder whose name starts with `prefix`. Returns the file sizes by path, relative to `folder`. Returns `None`
/// if there is no such subfolder.
fn list_folders(folder: &Path, prefix: &str) -> Result<Option<BTreeMap<String, u64>>> {
    let names = subfolders(folder, prefix)?;
    let mut files = BTreeMap::new();
    for name in &names {
        // List only the top level of each folder. The subfolders hold databases, which running nodes may be using.
        walk(&folder.join(name), &format!("{name}/"), 0, &mut files)
            .map_err(|fault| Error::new(fault.kind(), format!("{name}: {fault}")))?;
    }
    Ok((!names.is_empty()).then_some(files))
}

/// Returns whether `path` is relative and has no `..`, so that it cannot point outside its base folder.
pub fn below(path: &Path) -> bool {
    path.components()
        .all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
}

/// Returns the size of each file in a folder, by relative path. Returns `None` if the folder does not exist.
fn list_files(place: &Path) -> Result<Option<BTreeMap<String, u64>>> {
    let named = |fault: Error| Error::new(fault.kind(), format!("{}: {fault}", place.display()));
    let about = match fs::metadata(place) {
        Ok(about) => about,
        Err(fault) if matches!(fault.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            return Ok(None);
        }
        Err(fault) => return Err(named(fault)),
    };
    let mut files = BTreeMap::new();
    if about.is_dir() {
        walk(place, "", DEEPEST, &mut files).map_err(named)?;
    } else {
        files.insert(String::new(), about.len());
    }
    Ok(Some(files))
}

fn walk(
    folder: &Path,
    prefix: &str,
    depth: usize,
    files: &mut BTreeMap<String, u64>,
) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let Ok(name) = entry.file_name().into_string() else {
            continue;
        };
        // Skip broken symbolic links.
        let Ok(about) = fs::metadata(entry.path()) else {
            continue;
        };
        let path = format!("{prefix}{name}");
        if about.is_file() {
            files.insert(path, about.len());
        } else if about.is_dir() && depth > 0 {
            walk(
                &entry.path(),
                &format!("{path}/"),
                depth.saturating_sub(1),
                files,
            )?;
        }
        if files.len() > MOST {
            return Err(Error::other(format!(
                "too many files (the limit is {MOST})"
            )));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::descriptor::CompanionLocation;

    use super::*;

    fn found(folder: &Path, usual: &str, text: &str) -> LocationListing {
        let descriptor = Descriptor {
            beside: vec![CompanionLocation {
                format: "old".to_owned(),
                named: vec!["/old/keys".to_owned(), "/keys".to_owned()],
                usual: usual.to_owned(),
            }],
            ..Descriptor::default()
        };
        let file = folder.join("old.yaml");
        assert!(of(&descriptor, "other", &file, &[]).unwrap().is_none());
        let blob = of(&descriptor, "old", &file, &[(file.as_path(), text)])
            .unwrap()
            .unwrap();
        assert_eq!(blob.name, LISTING_NAME);
        let mut all: Vec<LocationListing> = serde_json::from_slice(&blob.bytes).unwrap();
        all.remove(0)
    }

    #[test]
    fn files_are_told_by_name_and_size_where_the_file_says_or_where_they_usually_are() {
        let folder = tempfile::tempdir().unwrap();
        let home = folder.path();
        fs::create_dir_all(home.join("out/a")).unwrap();
        fs::write(home.join("out/a/key"), "secret").unwrap();
        fs::write(home.join("out/list"), "").unwrap();
        let files = BTreeMap::from([("a/key".to_owned(), 6), ("list".to_owned(), 0)]);
        let usual = found(home, "out", "nodes: []\n");
        assert_eq!((usual.named, &usual.files), (false, &Some(files.clone())));
        let said = found(home, "none", "keys: ./out\n");
        assert_eq!((said.path.as_str(), said.named), ("./out", true));
        assert_eq!(said.files, Some(files));
        let one = found(home, "none", "keys: out/a/key\n");
        assert_eq!(one.files, Some(BTreeMap::from([(String::new(), 6)])));
        assert_eq!(found(home, "none", "keys: gone\n").files, None);
        let direct = BTreeMap::from([("out/list".to_owned(), 0)]);
        assert_eq!(found(home, "o*", "").files, Some(direct));
        assert_eq!(found(home, "../*", "").files, None);
        assert_eq!(found(home, "none", "keys: out/list/x\n").files, None);
    }

    #[test]
    fn a_plugin_leads_nobody_out_of_the_folder_of_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let (home, other) = (folder.path().join("home"), folder.path().join("other"));
        fs::create_dir_all(&home).unwrap();
        fs::create_dir_all(&other).unwrap();
        let file = home.join("old.yaml");
        let is_found =
            |location: &str, text: &str| search(location, &[(file.as_path(), text)]).is_some();
        assert!(is_found("**/keys/other", "dir: ../other/msp"));
        for location in [
            "**/keys/other",
            "**//other",
            "**/home/../other",
            "**/home/..",
        ] {
            assert!(!is_found(location, "# dir: ../other/msp"), "{location}");
        }
        for path in ["../other", other.to_str().unwrap()] {
            assert_eq!(found(&home, path, "").files, None, "{path}");
            let said = found(&home, "none", &format!("keys: {path}\n"));
            assert_eq!(said.files, Some(BTreeMap::new()), "{path}");
        }
    }
}
