//! Finds the Maven or Gradle project that a folder belongs to, and the module to build.
//!
//! A project that builds its own folder is packed like any other folder, so its digest does not depend on files outside that folder.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cap_std::fs::Dir;

use super::PackError;
use super::project::{manifest, prefix, steps, text_of};
use super::walk::Entry;

/// The file that describes a packed project with several modules. Its four lines are the folder that the user named, the folder in which
/// the build tool runs, the module to build, and `maven` or `gradle`. Each folder is empty or ends with `/`.
pub(super) const LAYOUT: &str = ".chain-java";
const POM: &str = "pom.xml";
const SCRIPTS: [&str; 2] = ["build.gradle", "build.gradle.kts"];
const SETTINGS: [&str; 2] = ["settings.gradle", "settings.gradle.kts"];
/// The folders to which build tools and editors copy a module's resources.
const OUTPUTS: [&str; 4] = ["bin", "build", "out", "target"];

/// A folder with Java code, and the local files that it needs. All paths are absolute.
pub(super) struct Project {
    /// The folder that contains all other paths.
    pub root: PathBuf,
    /// The files and folders to pack.
    pub parts: BTreeSet<PathBuf>,
    named: PathBuf,
    /// The folder in which the build tool runs.
    top: PathBuf,
    tool: &'static str,
}

impl Project {
    /// Returns `None` if `folder` is not part of a Maven or Gradle project.
    pub(super) fn locate(folder: &Path) -> Result<Option<Self>, PackError> {
        let named = folder.canonicalize()?;
        if has(&named, &["go.mod", "package.json"]) {
            return Ok(None);
        }
        let is_gradle = has(&named, &SCRIPTS) || has(&named, &SETTINGS);
        let (tool, (top, mut parts)) = if !is_gradle && has(&named, &[POM]) {
            ("maven", maven_project(&named))
        } else if let Some(top) = gradle_root(&named).or(is_gradle.then_some(&named)) {
            ("gradle", (top.to_owned(), gradle_siblings(top)))
        } else {
            return Ok(None);
        };
        parts.extend([top.clone(), named.clone()]);
        let mut root = top.clone();
        while !parts.iter().all(|part| part.starts_with(&root)) && root.pop() {}
        Ok(Some(Self {
            root,
            parts,
            named,
            top,
            tool,
        }))
    }

    /// Returns the folders in which the plugin reads files, and the text of [`LAYOUT`] if the build needs that file.
    ///
    /// The named folder is the module to build, unless only a module inside it has a chaincode. Fails if several such modules have one.
    pub(super) fn select(
        &self,
        root: &Dir,
        entries: &[Entry],
    ) -> Result<(BTreeSet<String>, Option<String>), PackError> {
        let (named, top) = (
            prefix(&self.root, &self.named),
            prefix(&self.root, &self.top),
        );
        let inside = || {
            entries
                .iter()
                .filter_map(|entry| entry.name.strip_prefix(&named))
        };
        let mut modules: BTreeSet<&str> = inside()
            .filter_map(|name| {
                let (module, _) = name.split_once("src/main/")?;
                let is_code = matches!(name.rsplit('.').next(), Some("java" | "kt"));
                (is_code && is_chaincode(&text_of(root, &format!("{named}{name}"))))
                    .then_some(module)
            })
            .collect();
        if modules.len() > 1 && !modules.contains("") {
            return Err(PackError::JavaModules(Vec::from_iter(modules).join("`, `")));
        }
        let module = format!("{named}{}", modules.pop_first().unwrap_or_default());
        let mut bases: BTreeSet<String> = inside()
            .filter_map(|name| Some(name.split_once("META-INF/")?.0))
            .filter(|base| {
                let is_copy = base.split('/').any(|name| OUTPUTS.contains(&name));
                !is_copy
                    && !base.contains("src/test/")
                    && !modules.iter().any(|other| base.starts_with(other))
            })
            .map(|base| format!("{named}{base}"))
            .collect();
        let layout =
            (!module.is_empty()).then(|| format!("{named}\n{top}\n{module}\n{}\n", self.tool));
        bases.extend([named, top, module]);
        Ok((bases, layout))
    }
}

/// Whether a Java or Kotlin file defines a contract or a chaincode class.
fn is_chaincode(code: &str) -> bool {
    let lines = code
        .lines()
        .filter(|line| !line.trim_start().starts_with(['/', '*']));
    let words: Vec<&str> = lines.flat_map(words).collect();
    let has_pair = |pair: [&str; 2]| words.windows(2).any(|found| found == pair);
    let is_subclass = has_pair(["extends", "ChaincodeBase"])
        || has_pair(["implements", "ContractInterface"])
        || code.contains("ChaincodeBase()");
    // JetBrains has an annotation with the same name.
    (words.contains(&"@Contract") && !code.contains("jetbrains.annotations"))
        || (is_subclass && !has_pair(["abstract", "class"]))
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !"@_-".contains(letter))
        .filter(|word| !word.is_empty())
}

fn has(folder: &Path, names: &[&str]) -> bool {
    names.iter().any(|name| folder.join(name).is_file())
}

/// Returns the text of Gradle's files without line comments.
fn gradle_text(folder: &Path, names: [&str; 2]) -> String {
    let text = names.map(|name| manifest(folder, name)).join("\n");
    let lines = text
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"));
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns the root of the Gradle build that includes `module`. Settings are programs, so this looks only for signs of an inclusion.
fn gradle_root(module: &Path) -> Option<&Path> {
    let script = gradle_text(module, SCRIPTS);
    let needs_root = ["project(", "projects."]
        .iter()
        .any(|sign| script.contains(sign));
    if has(module, &SETTINGS) && (!needs_root || gradle_text(module, SETTINGS).contains("include"))
    {
        return None;
    }
    let top = module
        .ancestors()
        .skip(1)
        .find(|parent| has(parent, &SETTINGS))?;
    let (settings, name) = (gradle_text(top, SETTINGS), module.file_name()?.to_str()?);
    let is_named = settings
        .split(['\'', '"', ':', '/'])
        .any(|part| part == name);
    let is_computed = words(&settings)
        .any(|word| word.starts_with("each") || word.contains("Each") || word == "for");
    (needs_root || is_named || (is_computed && has(module, &SCRIPTS))).then_some(top)
}

/// Returns the modules and included builds that the settings in `top` take from outside that folder.
fn gradle_siblings(top: &Path) -> BTreeSet<PathBuf> {
    let mut found = BTreeSet::new();
    for line in gradle_text(top, SETTINGS).lines() {
        for text in line.split(['\'', '"']).skip(1).step_by(2) {
            let flat = line.contains("includeFlat").then(|| format!("../{text}"));
            let target = flat.or_else(|| Some(format!("../{}", text.split_once("../")?.1)));
            found.extend(target.and_then(|target| steps(top, &target).pop()));
        }
    }
    found.retain(|path| {
        has(path, &SCRIPTS) || has(path, &SETTINGS) || path.join("src/main").is_dir()
    });
    found
}

/// The references of a `pom.xml` to other modules. Maven reports syntax errors.
#[derive(Default)]
struct Pom {
    artifact: String,
    /// The artifacts of the parent, the dependencies and the plugins.
    uses: Vec<String>,
    /// The folder and the artifact of the parent. The folder may have another project.
    parent: Option<(PathBuf, String)>,
    modules: Vec<PathBuf>,
}

impl Pom {
    fn read(folder: &Path) -> Self {
        let (mut pom, text) = (Self::default(), manifest(folder, POM));
        let options = roxmltree::ParsingOptions {
            allow_dtd: true,
            ..Default::default()
        };
        let Ok(document) = roxmltree::Document::parse_with_options(&text, options) else {
            return pom;
        };
        let value =
            |node: roxmltree::Node<'_, '_>| node.text().unwrap_or_default().trim().to_owned();
        let resolve = |path: &str| {
            let found = steps(folder, path.trim_end_matches(POM)).pop();
            found.filter(|found| Path::new(path).is_relative() && has(found, &[POM]))
        };
        for node in document.descendants() {
            let Some(owner) = node.parent_element() else {
                continue;
            };
            match (owner.tag_name().name(), node.tag_name().name()) {
                ("modules", "module") | ("subprojects", "subproject") => {
                    pom.modules.extend(resolve(&value(node)));
                }
                ("project", "artifactId") => pom.artifact = value(node),
                ("parent", "artifactId") => {
                    let path = owner
                        .children()
                        .find(|child| child.tag_name().name() == "relativePath");
                    pom.parent =
                        resolve(&path.map_or("..".to_owned(), value)).zip(Some(value(node)));
                    pom.uses.push(value(node));
                }
                (_, "artifactId") => pom.uses.push(value(node)),
                _ => {}
            }
        }
        pom
    }

    fn local_parent(&self) -> Option<PathBuf> {
        let (folder, artifact) = self.parent.as_ref()?;
        (Self::read(folder).artifact == *artifact).then(|| folder.clone())
    }
}

/// Returns `top` and the folders of all its modules.
fn reactor(top: &Path) -> BTreeSet<PathBuf> {
    let (mut found, mut pending) = (BTreeSet::new(), vec![top.to_owned()]);
    while let Some(folder) = pending.pop() {
        if found.insert(folder.clone()) {
            pending.extend(Pom::read(&folder).modules);
        }
    }
    found
}

/// Returns the folder in which Maven builds `module`, and the modules and parents that Maven reads there.
fn maven_project(module: &Path) -> (PathBuf, BTreeSet<PathBuf>) {
    let (pom, own) = (Pom::read(module), reactor(module));
    let parent = pom.local_parent();
    let candidates = parent
        .as_deref()
        .into_iter()
        .chain(module.ancestors().skip(1));
    let outermost = candidates
        .map(|top| (top.to_owned(), reactor(top)))
        .filter(|(_, modules)| modules.contains(module))
        .max_by_key(|(_, modules)| modules.len());
    let is_needed = |other: &PathBuf| pom.uses.contains(&Pom::read(other).artifact);
    let needed = outermost
        .filter(|(_, modules)| parent.is_some() || modules.difference(&own).any(is_needed));
    let (top, mut parts) = needed.unwrap_or((module.to_owned(), own));
    let mut pending = Vec::from_iter(parts.clone());
    while let Some(folder) = pending.pop() {
        let parent = Pom::read(&folder).local_parent();
        pending.extend(
            parent.filter(|parent| !parts.contains(parent) && parts.insert(parent.join(POM))),
        );
    }
    (top, parts)
}
