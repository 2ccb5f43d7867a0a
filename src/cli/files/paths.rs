//! Expands the values of `-f` into files: comma-separated lists, folders and glob patterns.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::pattern::matches_pattern;
use super::refused;
use chain_diagnostic::suggestion::quote;
use chain_diagnostic::{diagnostic, suggest, text};
use chain_model::spec::SpecError;
use chain_render::convert::{layout, readers};
use chain_render::file_kind::endings;
use chain_runtime::Catalog;

/// The maximum number of input files per command.
const MOST_FILES: usize = 1000;

/// A file to read.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    /// The path, or `-` for standard input.
    pub(super) path: PathBuf,
    /// `true` if the user named the file, directly or with a pattern. `false` if it was found in a folder.
    pub(super) named: bool,
}

/// Expands `files` in the given order, without duplicates. The files of a folder are sorted by name.
pub(super) fn places(files: &[PathBuf], catalog: &Catalog) -> Result<Vec<Place>, SpecError> {
    let mut all: Vec<Place> = Vec::new();
    let mut seen = BTreeSet::new();
    for path in files.iter().flat_map(|path| split_at_commas(path)) {
        for place in expand(&path, catalog)? {
            if seen.insert(place.path.clone()) {
                all.push(place);
            }
        }
        if all.len() > MOST_FILES {
            return Err(refused(&path, format!("more than {MOST_FILES} files")));
        }
    }
    Ok(all)
}

/// Splits `a.yaml,b.yaml` into two paths, unless a file with that exact name exists.
fn split_at_commas(path: &Path) -> Vec<PathBuf> {
    match path.to_str() {
        Some(text) if text.contains(',') && !path.exists() => {
            let parts = text.split(',').filter(|part| !part.is_empty());
            parts.map(PathBuf::from).collect()
        }
        _ => vec![path.to_path_buf()],
    }
}

/// Expands one path, which may be a file, a folder or a glob pattern.
fn expand(path: &Path, catalog: &Catalog) -> Result<Vec<Place>, SpecError> {
    let place = |named: bool| move |path| Place { path, named };
    let text = path.to_string_lossy();
    if path == Path::new("-") {
        return Ok(vec![place(true)(path.to_path_buf())]);
    }
    if path.is_dir() {
        let files = folder_files(path, catalog)?;
        return Ok(files.into_iter().map(place(false)).collect());
    }
    if path.exists() {
        // Another tool may have written this file at the top of its output folder. In that case, also read the related files in the
        // subfolders.
        let is_named = |name: &String| path.file_name().is_some_and(|file| file == name.as_str());
        let folder = path.parent().unwrap_or(Path::new(""));
        let nested = readers(catalog)
            .filter(|(_, format)| format.detect.iter().any(is_named))
            .flat_map(|reader| layout::nested_files(reader, folder));
        let mut all = vec![place(true)(path.to_path_buf())];
        all.extend(nested.map(place(false)));
        return Ok(all);
    }
    if text.starts_with("http://") || text.starts_with("https://") {
        let cause = diagnostic!("URLs are not supported").hint(text!(
            "to read the file from standard input, run: curl -fsSL {} | {}",
            quote(&text),
            suggest!("create", "-f", "-")
        ));
        return Err(refused(path, &cause));
    }
    let name = path
        .file_name()
        .and_then(|name| name.to_str())
        .unwrap_or_default();
    if name.contains(['*', '?']) {
        let folder = path
            .parent()
            .filter(|folder| !folder.as_os_str().is_empty());
        let files = files_in(folder.unwrap_or(Path::new(".")), |file| {
            matches_pattern(name, file)
        })?;
        if files.is_empty() {
            return Err(refused(path, "no file matches this pattern"));
        }
        // Remove the `./` that was added above, so that the paths match what the user typed.
        let files = files
            .into_iter()
            .map(|file| match (folder, file.file_name()) {
                (None, Some(name)) => PathBuf::from(name),
                _ => file,
            });
        return Ok(files.map(place(true)).collect());
    }
    // The path does not exist. Reading it later reports the error.
    Ok(vec![place(true)(path.to_path_buf())])
}

/// Lists the files in a folder that may describe a chain. Also lists files in subfolders if another tool's format stores them there.
fn folder_files(folder: &Path, catalog: &Catalog) -> Result<Vec<PathBuf>, SpecError> {
    let endings = endings(catalog);
    let known = |name: &str| {
        let ending = name
            .rsplit_once('.')
            .map(|(_, ending)| ending.to_ascii_lowercase());
        ending.is_some_and(|ending| endings.contains(&ending))
    };
    let nested = |root: &Path| -> Vec<PathBuf> {
        readers(catalog)
            .flat_map(|reader| layout::nested_files(reader, root))
            .collect()
    };
    let mut files = files_in(folder, known)?;
    files.extend(nested(folder));
    if !files.is_empty() {
        return Ok(files);
    }
    // Look in the subfolders, because some tools create a new output subfolder each time they run.
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let subfolders = entries.map(|entry| entry.path());
    let runs: BTreeSet<PathBuf> = subfolders
        .filter(|subfolder| !nested(subfolder).is_empty())
        .collect();
    let cause = match runs.last() {
        Some(run) if runs.len() == 1 => return Ok(nested(run)),
        Some(run) => diagnostic!("the directory has {} networks", runs.len())
            .hint(text!("pass one of them, such as {}", run.display())),
        None => {
            let all: Vec<String> = endings.iter().map(|ending| format!("*.{ending}")).collect();
            diagnostic!("the directory has no files that match {}", all.join(", "))
        }
    };
    Err(refused(folder, &cause))
}

/// Lists the files in `folder`, sorted by name. Skips hidden files, and files whose name the filter `wanted` rejects.
fn files_in(folder: &Path, wanted: impl Fn(&str) -> bool) -> Result<Vec<PathBuf>, SpecError> {
    let read = |source| SpecError::Read {
        path: folder.display().to_string(),
        source,
    };
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder).map_err(read)? {
        let entry = entry.map_err(read)?;
        let name = entry.file_name();
        let name = name.to_string_lossy();
        if !name.starts_with('.') && wanted(&name) && entry.path().is_file() {
            files.push(entry.path());
        }
    }
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_found_as_kubectl_finds_them() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        for name in ["b.yml", "a.yaml", "notes.txt", ".hidden.yaml", "c,d.json"] {
            std::fs::write(path(name), "").unwrap();
        }
        std::fs::create_dir(path("below.yaml")).unwrap();
        let names = |given: &str| -> Vec<(String, bool)> {
            let all = places(&[PathBuf::from(given)], &Catalog::default()).unwrap();
            let name = |path: &Path| path.file_name().unwrap().to_string_lossy().into_owned();
            all.iter()
                .map(|place| (name(&place.path), place.named))
                .collect()
        };
        let show = |name: &str| path(name).display().to_string();
        let of = |names: &[&str], named| -> Vec<(String, bool)> {
            names
                .iter()
                .map(|name| ((*name).to_owned(), named))
                .collect()
        };
        let all = folder.path().display().to_string();
        assert_eq!(names(&all), of(&["a.yaml", "b.yml", "c,d.json"], false));
        assert_eq!(names(&show("c,d.json")), of(&["c,d.json"], true));
        let two = format!("{},{}", show("b.yml"), show("a.yaml"));
        assert_eq!(names(&two), of(&["b.yml", "a.yaml"], true));
        assert_eq!(names(&show("*.y*ml")), of(&["a.yaml", "b.yml"], true));
        assert_eq!(names("-"), of(&["-"], true));
    }
}
