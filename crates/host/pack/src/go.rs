//! Finds the files outside a Go package's folder that are needed to build the package. These are the rest of its module, local
//! `replace` targets, and workspace modules.
//!
//! A self-contained module is packed like any other folder, so its digest does not depend on files outside the module.

mod syntax;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use cap_std::ambient_authority;
use cap_std::fs::Dir;

use self::syntax::{directives, replacement, values};
use super::PackError;
use super::ignore::IgnoreRules;
use super::project::{manifest, prefix, steps, text_of};
use super::walk::{Entry, walk};

const GO_MOD: &str = "go.mod";
const GO_WORK: &str = "go.work";
const VENDOR_LIST: &str = "vendor/modules.txt";
/// The dummy version suffixes that `go.mod` files use to require a module that was never published.
const PLACEHOLDERS: [&str; 2] = ["v0.0.0", ".0.0-00010101000000-000000000000"];

/// A Go package and the local files that it needs. All paths are absolute.
pub(super) struct Project {
    /// The folder that contains all other paths.
    pub root: PathBuf,
    pub(super) package: PathBuf,
    pub(super) module: PathBuf,
    workspace: Option<PathBuf>,
    /// The files and folders to pack.
    pub(super) parts: BTreeSet<PathBuf>,
}

impl Project {
    /// Finds the local files that are needed to build the Go package in `folder`. Returns `None` if the folder is not a Go package, or
    /// is a self-contained module.
    pub(super) fn locate(folder: &Path) -> Result<Option<Self>, PackError> {
        let package = folder.canonicalize()?;
        let Some(module) = enclosing(&package, GO_MOD) else {
            return Ok(None);
        };
        let mut children = package.read_dir()?.flatten();
        let has_code = children.any(|child| is_go(&child.path()));
        if module != package && (!has_code || package.join("package.json").is_file()) {
            return Ok(None);
        }
        let mut project = Self {
            root: module.clone(),
            parts: BTreeSet::from([module.clone(), package.clone()]),
            package,
            module,
            workspace: None,
        };
        if !project.module.join(VENDOR_LIST).is_file() {
            let mut manifests = project.add_workspace()?;
            if manifests.is_empty() {
                manifests.push((project.module.clone(), manifest(&project.module, GO_MOD)));
            }
            project.add_replacements(&manifests)?;
        }
        Ok((project.root != project.package || project.workspace.is_some()).then_some(project))
    }

    /// Returns a path relative to the root, with `/` after each name.
    pub(super) fn prefix(&self, path: &Path) -> String {
        prefix(&self.root, path)
    }

    /// Returns the contents of the file [`chain_plugin_sdk::folder::GO_LAYOUT`]. Its three lines are the package's path, the path of
    /// the workspace or module, and the workspace mode (`auto` or `off`).
    pub(super) fn layout(&self) -> String {
        let (top, mode) = match &self.workspace {
            Some(workspace) => (workspace, "auto"),
            None => (&self.module, "off"),
        };
        format!(
            "{}\n{}\n{mode}\n",
            self.prefix(&self.package),
            self.prefix(top)
        )
    }

    /// Adds the Go workspace to the project, if the module cannot build without the workspace. Returns the folder and the text of `go.work`
    /// and of each `go.mod`.
    fn add_workspace(&mut self) -> Result<Vec<(PathBuf, String)>, PackError> {
        let Some(workspace) = enclosing(&self.module, GO_WORK) else {
            return Ok(Vec::new());
        };
        let work = manifest(&workspace, GO_WORK);
        let mut members = BTreeMap::new();
        for target in values(&work, "use") {
            let folder = steps(&workspace, target).pop().unwrap_or_default();
            if let Some(name) = values(&manifest(&folder, GO_MOD), "module").pop() {
                members.insert(name.to_owned(), folder);
            }
        }
        if !members.values().any(|folder| *folder == self.module)
            || !needs_workspace(&self.module, &work, &members)?
        {
            return Ok(Vec::new());
        }
        let mut manifests = vec![(workspace.clone(), work.clone())];
        // Add `go.mod` and `go.sum` of every workspace module, because Go uses them all to select dependency versions. Source code is
        // added later, only for imported modules.
        for target in values(&work, "use") {
            let folder = self.follow(&workspace, target)?;
            self.parts
                .extend([GO_MOD, "go.sum"].map(|name| folder.join(name)));
            let text = manifest(&folder, GO_MOD);
            manifests.push((folder, text));
        }
        let mut pending = vec![self.module.clone()];
        while let Some(module) = pending.pop() {
            for folder in imported(&module, &members)?.into_values() {
                if self.parts.insert(folder.clone()) {
                    pending.push(folder);
                }
            }
        }
        self.parts
            .extend([GO_WORK, "go.work.sum", "vendor"].map(|name| workspace.join(name)));
        self.workspace = Some(workspace);
        Ok(manifests)
    }

    /// Adds the local folders that `replace` directives point to. As in Go, the `replace` directives inside those folders are ignored.
    fn add_replacements(&mut self, manifests: &[(PathBuf, String)]) -> Result<(), PackError> {
        let replaces: Vec<_> = manifests
            .iter()
            .map(|(base, text)| (base, directives(text, "replace")))
            .collect();
        let mut pending: Vec<String> = manifests.iter().map(|(_, text)| text.clone()).collect();
        while let Some(text) = pending.pop() {
            for required in directives(&text, "require") {
                let found = replaces
                    .iter()
                    .find_map(|(base, lines)| Some((*base, replacement(lines, &required)?)));
                if let Some((base, [target])) = found {
                    let folder = self.follow(base, target)?;
                    if self.parts.insert(folder.clone()) {
                        pending.push(manifest(&folder, GO_MOD));
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns the folder of the Go module at the relative path `target`. If necessary, moves the project's root up, so that the same
    /// relative path also works in the archive.
    fn follow(&mut self, base: &Path, target: &str) -> Result<PathBuf, PackError> {
        let mut visited = steps(base, target);
        while !visited.iter().all(|step| step.starts_with(&self.root)) && self.root.pop() {}
        let folder = visited.pop().unwrap_or_default();
        if Path::new(target).has_root() || !folder.join(GO_MOD).is_file() {
            return Err(PackError::GoModule {
                base: base.to_owned(),
                target: target.to_owned(),
            });
        }
        Ok(folder)
    }
}

/// Whether the module needs another module that only the workspace provides. `work` is the text of `go.work`.
fn needs_workspace(
    module: &Path,
    work: &str,
    members: &BTreeMap<String, PathBuf>,
) -> Result<bool, PackError> {
    let text = manifest(module, GO_MOD);
    let (own, shared) = (directives(&text, "replace"), directives(work, "replace"));
    let mut missing = imported(module, members)?;
    for required in directives(&text, "require") {
        let [name, version] = required.as_slice() else {
            continue;
        };
        if PLACEHOLDERS.iter().any(|end| version.ends_with(*end))
            && replacement(&own, &required).is_none()
            && (members.contains_key(*name) || replacement(&shared, &required).is_some())
        {
            return Ok(true);
        }
        missing.remove(*name);
    }
    Ok(missing.values().any(|folder| folder != module))
}

/// Returns the workspace modules (`members`) that the code in `module` imports. Each import belongs to the module with the longest
/// matching path.
fn imported(
    module: &Path,
    members: &BTreeMap<String, PathBuf>,
) -> Result<BTreeMap<String, PathBuf>, PackError> {
    let root = Dir::open_ambient_dir(module, ambient_authority())?;
    let entries = walk(&root, &IgnoreRules::load(&root, &[])?)?;
    let text = manifest(module, GO_MOD);
    let required = directives(&text, "require");
    let mut names: BTreeSet<&str> = members.keys().map(String::as_str).collect();
    names.extend(required.iter().filter_map(|words| words.first().copied()));
    let mut found = BTreeMap::new();
    for (_, code) in sources(&root, &entries, "") {
        for import in values(&code, "import") {
            let mut parents = Path::new(import).ancestors().filter_map(Path::to_str);
            if let Some(name) = parents.find(|name| names.contains(name))
                && let Some(folder) = members.get(name)
            {
                found.insert(name.to_owned(), folder.clone());
            }
        }
    }
    Ok(found)
}

/// Returns the folders that contain the files of the Go program in the folder `package`. Each folder is returned as a path prefix.
///
/// The result always includes `package`. For a `main` package, it also includes the module's root, unless the root is another program.
/// For any other package, it also includes the `main` packages in subfolders.
pub(super) fn program_folders(
    root: &Dir,
    entries: &[Entry],
    module: &str,
    package: &str,
) -> BTreeSet<String> {
    let programs = sources(root, entries, module).filter(|(name, code)| {
        !name.ends_with("_test.go")
            && !has_tag(code, &["tools", "mage"])
            && values(code, "package") == ["main"]
    });
    let mut folders: BTreeSet<String> = programs
        .map(|(name, _)| name.trim_end_matches(|letter| letter != '/').to_owned())
        .collect();
    if folders.contains(package) {
        let shared = (!folders.contains(module)).then(|| module.to_owned());
        folders = shared.into_iter().collect();
    } else {
        folders.retain(|folder| folder.starts_with(package));
    }
    folders.insert(package.to_owned());
    folders
}

/// Returns the path and text of each Go file that `go build ./...` would include. `module` is the path prefix of the module's files.
fn sources<'a>(
    root: &'a Dir,
    entries: &'a [Entry],
    module: &'a str,
) -> impl Iterator<Item = (&'a str, String)> {
    entries.iter().filter_map(move |entry| {
        let name = entry.name.strip_prefix(module)?;
        let is_skipped =
            |part: &str| part.starts_with(['.', '_']) || ["vendor", "testdata"].contains(&part);
        let mut parents = name.match_indices('/').map(|(end, _)| name.split_at(end).0);
        if !is_go(Path::new(name))
            || name.split('/').any(is_skipped)
            || parents.any(|parent| root.is_file(format!("{module}{parent}/{GO_MOD}")))
        {
            return None;
        }
        let code = text_of(root, &entry.name);
        (!has_tag(&code, &["ignore"])).then_some((entry.name.as_str(), code))
    })
}

/// Whether the build constraint of a file starts with one of `tags`.
fn has_tag(code: &str, tags: &[&str]) -> bool {
    let header = code
        .lines()
        .take_while(|line| !line.starts_with("package "));
    header
        .filter_map(|line| {
            line.strip_prefix("//go:build ")
                .or_else(|| line.strip_prefix("// +build "))
        })
        .any(|line| tags.contains(&line.split_whitespace().next().unwrap_or_default()))
}

fn is_go(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "go")
}

fn enclosing(folder: &Path, file: &str) -> Option<PathBuf> {
    folder
        .ancestors()
        .find(|parent| parent.join(file).is_file())
        .map(Path::to_path_buf)
}
