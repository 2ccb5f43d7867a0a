//! Reads the inputs of `-f`: files, folders, glob patterns and standard input, as in kubectl. Together they describe one chain.

mod paths;
mod pattern;

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context as _, bail};

use self::paths::{Place, places};
use crate::ui::{Printer, plugin_notes};
use chain_diagnostic::{Diagnostic, diagnostic, suggest, text};
use chain_engine::Engine;
use chain_model::spec::chain_spec::API_VERSION;
use chain_model::spec::{LoadedSpec, RawFile, SpecError};
use chain_model::state::bundle::Bundle;
use chain_render::chain_update::Verb;
use chain_render::convert::{self, ConvertedFile, Reader, layout};
use chain_render::file_kind::{FileKind, list_reader, recognise};
use chain_runtime::Catalog;

/// Reads the chain that the files describe. `stack` is the value of `--stack`.
///
/// Fails if the files describe no chain or several chains, or if they are an export from another party.
pub fn chain(
    files: &[PathBuf],
    stack: Option<&str>,
    engine: &Engine,
    printer: &Printer,
) -> anyhow::Result<LoadedSpec> {
    chain_for(Verb::Create, files, stack, engine, printer)
}

/// Like [`chain`], but also checks the file against the command (`verb`). `apply` refuses a partial file, because applying it would reset
/// all other settings.
pub(crate) fn chain_for(
    verb: Verb,
    files: &[PathBuf],
    stack: Option<&str>,
    engine: &Engine,
    printer: &Printer,
) -> anyhow::Result<LoadedSpec> {
    let mut sorted = sort(files, None, stack, engine, printer)?;
    sorted.needs_whole_chain = verb == Verb::Apply;
    match sorted.into_chain_or_bundle(engine, printer)? {
        ConvertedFile::Chain(loaded) => Ok(*loaded),
        ConvertedFile::Bundle(_) => {
            let file = typed(files);
            bail!(
                diagnostic!("{file} describes another party's nodes, not a chain").hint(text!(
                    "to add them to a chain, run: {}",
                    suggest!("join").with(file_flags(files))
                ))
            )
        }
    }
}

/// Reads a bundle that another party exported. Fails if the files contain something else, such as a chain.
pub fn bundle(files: &[PathBuf], engine: &Engine, printer: &Printer) -> anyhow::Result<Bundle> {
    into_bundle(read(files, None, None, engine, printer)?, files)
}

/// The input files of `join`.
pub(crate) struct PartyFiles {
    /// The bundle that another party exported.
    pub bundle: Bundle,
    /// The chain file that describes this party's nodes.
    pub own: Option<LoadedSpec>,
    /// The files that the user passed together with a list of nodes, such as a genesis file.
    pub companions: Vec<RawFile>,
}

/// Reads another party's bundle, and this party's chain file if the files include one.
pub(crate) fn party_files(
    files: &[PathBuf],
    stack: Option<&str>,
    engine: &Engine,
    printer: &Printer,
) -> anyhow::Result<PartyFiles> {
    let mut sorted = sort(files, None, stack, engine, printer)?;
    let companions = sorted.select_node_list(&engine.catalog);
    let has_party = !(sorted.bundles.is_empty() && sorted.others.is_empty());
    let own = sorted.chains.pop_if(|_| has_party);
    if !sorted.chains.is_empty() && own.is_some() {
        sorted.chains.extend(own);
        return Err(sorted.too_many());
    }
    Ok(PartyFiles {
        bundle: into_bundle(sorted.into_chain_or_bundle(engine, printer)?, files)?,
        own: own.map(LoadedSpec::parse).transpose()?,
        companions,
    })
}

fn into_bundle(read: ConvertedFile, files: &[PathBuf]) -> anyhow::Result<Bundle> {
    match read {
        ConvertedFile::Bundle(bundle) => Ok(*bundle),
        ConvertedFile::Chain(_) => bail!(
            diagnostic!(
                "{} describes a chain, not another party's nodes",
                typed(files)
            )
            .hint(text!(
                "to create the chain, run: {}",
                suggest!("create").with(file_flags(files))
            ))
        ),
    }
}

/// Joins the paths with ` -f `, as the user typed them.
fn typed(files: &[PathBuf]) -> String {
    let names: Vec<String> = files
        .iter()
        .map(|file| file.display().to_string())
        .collect();
    names.join(" -f ")
}

/// Returns the `-f` flags that name these files.
fn file_flags(files: &[PathBuf]) -> impl Iterator<Item = String> {
    let flag = |file: &PathBuf| ["-f".to_owned(), file.display().to_string()];
    files.iter().flat_map(flag)
}

/// The input documents, grouped by kind.
#[derive(Default)]
struct SortedDocuments<'a> {
    chains: Vec<RawFile>,
    bundles: Vec<RawFile>,
    /// The files in other tools' formats. Each is paired with the plugin that can read it.
    others: Vec<(Reader<'a>, RawFile)>,
    /// The files in other tools' formats that were found by listing a folder. The user did not name them explicitly.
    found: Vec<(Reader<'a>, RawFile)>,
    /// Unrecognized files, each with whether the user named it explicitly.
    unknown: Vec<(RawFile, bool)>,
    needs_whole_chain: bool,
}

/// Reads the files as a chain or a bundle. `format` overrides format detection. If several stacks can read a format, the argument `stack`
/// selects which stack to use.
///
/// Fails if a file cannot be read or the files do not belong together.
pub fn read(
    files: &[PathBuf],
    format: Option<&str>,
    stack: Option<&str>,
    engine: &Engine,
    printer: &Printer,
) -> anyhow::Result<ConvertedFile> {
    sort(files, format, stack, engine, printer)?.into_chain_or_bundle(engine, printer)
}

fn sort<'a>(
    files: &[PathBuf],
    format: Option<&str>,
    stack: Option<&str>,
    engine: &'a Engine,
    printer: &Printer,
) -> anyhow::Result<SortedDocuments<'a>> {
    let catalog = &engine.catalog;
    let mut sorted = SortedDocuments::default();
    let stack = stack.map(|typed| super::spec_flags::stack_name(typed, catalog));
    let stack = stack.as_deref();
    let preferred =
        |reader| stack.map_or(reader, |name| convert::prefer_stack(reader, name, catalog));
    for Place { path, named } in places(files, catalog)? {
        let raw = RawFile::read(&path)?;
        // Skip an empty file that was found in a folder. With `convert DIR > DIR/chain.yaml`, the shell creates the empty output file
        // before this command reads the folder.
        if !named && raw.text.is_empty() {
            continue;
        }
        if let Some(format) = format {
            let reader = preferred(convert::reader(format, &path, catalog)?);
            let documents = raw.documents()?.into_iter();
            sorted.others.extend(documents.map(|raw| (reader, raw)));
            continue;
        }
        if named && is_damaged_bundle(&raw, catalog) {
            bail!(diagnostic!("{} is a bundle that was changed on its way, as when a mail program wraps lines, cuts the text or adds a signature", raw.path.display()).hint("ask the other party for a new copy, as an attachment in a .zip or .gz archive"));
        }
        for raw in raw.documents()? {
            match recognise(&raw, catalog) {
                FileKind::Chain => sorted.chains.push(raw),
                FileKind::Bundle => sorted.bundles.push(raw),
                FileKind::Other(reader) if named => sorted.others.push((preferred(reader), raw)),
                FileKind::Other(reader) => sorted.found.push((preferred(reader), raw)),
                FileKind::Faulty(error) if list_reader(&raw, catalog).is_none() => {
                    return Err(error.into());
                }
                FileKind::Faulty(_) | FileKind::Unknown => sorted.unknown.push((raw, named)),
            }
        }
    }
    sorted.select_found(catalog, printer);
    Ok(sorted)
}

/// Returns whether a file starts like a bundle that another party exported, but cannot be parsed.
fn is_damaged_bundle(raw: &RawFile, catalog: &Catalog) -> bool {
    let has_line = |wanted: &str| {
        let mut lines = raw.text.lines();
        lines.any(|line| line.trim_start_matches(['>', ' ']).trim_end() == wanted)
    };
    let is_broken = |raw: &RawFile| {
        matches!(
            recognise(raw, catalog),
            FileKind::Faulty(_) | FileKind::Unknown
        )
    };
    has_line("kind: Bundle")
        && has_line(&format!("apiVersion: {API_VERSION}"))
        && raw
            .clone()
            .documents()
            .map_or(true, |all| all.iter().any(is_broken))
}

impl<'a> SortedDocuments<'a> {
    /// Handles input that has a plain list of nodes instead of an exported bundle. The plugin that reads this list also gets all files in
    /// other tools' formats. Returns the files that accompany the list.
    fn select_node_list(&mut self, catalog: &'a Catalog) -> Vec<RawFile> {
        let mut unknown = self.unknown.iter().enumerate();
        let list = unknown.find_map(|(index, (raw, _))| Some((index, list_reader(raw, catalog)?)));
        let Some((index, reader)) = list.filter(|_| self.bundles.is_empty()) else {
            return Vec::new();
        };
        let companions: Vec<RawFile> = self.others.drain(..).map(|(_, raw)| raw).collect();
        self.others.push((reader, self.unknown.remove(index).0));
        self.others
            .extend(companions.iter().map(|raw| (reader, raw.clone())));
        let named = self.unknown.iter().filter(|(_, named)| *named);
        companions
            .into_iter()
            .chain(named.map(|(raw, _)| raw.clone()))
            .collect()
    }

    /// Decides which files to convert when a folder has files in other tools' formats. If there is also a chain file, converts none of
    /// them, because users save the chain file next to the files that they converted. Without a chain file, prefers the formats that are
    /// detected by file name. If there is no such format, uses the first format that matches.
    fn select_found(&mut self, catalog: &Catalog, printer: &Printer) {
        let candidates = self.others.iter().chain(&self.found);
        let formats: Vec<_> = candidates.map(|((_, format), _)| *format).collect();
        let by_name = formats
            .iter()
            .any(|format| layout::is_detected_by_name(format));
        let first = convert::recognizers(catalog)
            .map(|(_, format)| &format.name)
            .find(|name| formats.iter().any(|format| format.name == **name));
        let has_own_file = !(self.chains.is_empty() && self.bundles.is_empty());
        for (reader, raw) in std::mem::take(&mut self.found) {
            let is_selected = if by_name {
                layout::is_detected_by_name(reader.1)
            } else {
                Some(&reader.1.name) == first
            };
            if is_selected && !has_own_file {
                self.others.push((reader, raw));
            } else {
                let path = raw.path.display();
                printer.note(format!("ignoring {path}: another file describes the chain"));
            }
        }
    }

    fn into_chain_or_bundle(
        mut self,
        engine: &Engine,
        printer: &Printer,
    ) -> anyhow::Result<ConvertedFile> {
        // If any input was recognized, ignore the unrecognized files that were found in a folder. Keep the unrecognized files that the user
        // named explicitly, because they must be used together with the other inputs.
        let known = !(self.chains.is_empty() && self.bundles.is_empty() && self.others.is_empty());
        if known {
            for (raw, _) in self.unknown.iter().filter(|(_, named)| !named) {
                let path = raw.path.display();
                let text = format!("ignoring {path}: it does not describe a chain");
                printer.note(&text);
            }
            self.unknown.retain(|(_, named)| *named);
        }
        match (self.chains.len(), self.bundles.len(), self.others.len()) {
            (0, 0, 0) => Err(unknown(&self.unknown, &engine.catalog)),
            (0 | 1, 0, 1..) => self.converted(engine, printer),
            (1, 0, 0) | (0, 1, 0) if !self.unknown.is_empty() => {
                Err(unknown(&self.unknown, &engine.catalog))
            }
            (1, 0, 0) => {
                let raw = self.chains.remove(0);
                Ok(ConvertedFile::Chain(Box::new(LoadedSpec::parse(raw)?)))
            }
            (0, 1, 0) => {
                let raw = self.bundles.remove(0);
                let file = raw.path.display().to_string();
                let tree = raw.tree()?.read()?;
                let bundle = Bundle::read(&tree).with_context(|| format!("cannot use {file}"))?;
                Ok(ConvertedFile::Bundle(Box::new(bundle)))
            }
            _ => Err(self.too_many()),
        }
    }

    /// Converts the files of other tools. A single plugin must be able to read all of them.
    fn converted(mut self, engine: &Engine, printer: &Printer) -> anyhow::Result<ConvertedFile> {
        let unrelated = self.too_many();
        let mut others = self.others.into_iter();
        let Some((reader, first)) = others.next() else {
            bail!("no input files");
        };
        let mut files = vec![first];
        for (other, raw) in others {
            if other.0.name() != reader.0.name() {
                let (one, two) = (
                    files.first().map(|raw| raw.path.display()),
                    raw.path.display(),
                );
                bail!(diagnostic!("{} needs the converter of `{}`, but {two} needs that of `{}`", one.map(|path| path.to_string()).unwrap_or_default(), reader.0.name(), other.0.name()).hint("pass only one of them with -f; `convert` prints each as a chain file, which you can merge"));
            }
            files.push(raw);
        }
        files.extend(self.unknown.into_iter().map(|(raw, _)| raw));
        let paths: Vec<PathBuf> = files.iter().map(|raw| raw.path.clone()).collect();
        let (converted, is_partial) = convert::convert(reader, files, &engine.runtime()?)?;
        let chain = self.chains.pop();
        if chain.is_some() && !is_partial {
            return Err(unrelated);
        }
        if chain.is_none() && is_partial && self.needs_whole_chain {
            bail!(
                diagnostic!("{} has only some settings of a chain", typed(&paths))
                    .hint("save the chain with `get -o yaml`, and pass both files with -f")
            );
        }
        for note in &converted.notes {
            plugin_notes::show(&converted.plugin, note, printer);
        }
        match (chain, converted.made) {
            (Some(chain), ConvertedFile::Chain(added)) => {
                let mut chain = LoadedSpec::parse(chain)?;
                let overridden = convert::partial::merge(&mut chain.file.spec, added.file.spec);
                if !overridden.is_empty() {
                    let (names, file) = (overridden.join(", "), typed(&paths));
                    printer.warning(format!(
                        "the chain file overrides these settings of {file}: {names}"
                    ));
                }
                Ok(ConvertedFile::Chain(Box::new(chain)))
            }
            (_, made) => Ok(made),
        }
    }

    /// Returns the error for input files that describe too much for one command, such as several chains.
    fn too_many(&self) -> anyhow::Error {
        let others = self.others.iter().map(|(_, raw)| raw);
        let documents: Vec<&RawFile> = self
            .chains
            .iter()
            .chain(&self.bundles)
            .chain(others)
            .collect();
        let place = |raw: &&RawFile| {
            let first = raw.text.lines().position(|line| !line.trim().is_empty());
            let line = first.map_or(1, |line| line.saturating_add(1));
            format!("{}:{line}", raw.path.display())
        };
        let places: Vec<String> = documents.iter().map(place).collect();
        let files: BTreeSet<&PathBuf> = documents.iter().map(|raw| &raw.path).collect();
        let hint = if self.chains.len() == 1 && self.bundles.len() == 1 {
            let files: Vec<PathBuf> = files.into_iter().cloned().collect();
            let join = suggest!("join").with(file_flags(&files));
            format!("to join the other party with the nodes of your chain file, run: {join}")
        } else if files.len() < documents.len() {
            "put each in its own file, and pass one file at a time".to_owned()
        } else {
            "pass one file at a time with -f".to_owned()
        };
        let what = match (self.chains.len(), self.bundles.len()) {
            (1, 1) => "a chain file and another party's bundle",
            (0, 1..) => "exports of several parties, or an export and a chain",
            (2.., 0) if self.others.is_empty() => "several chains",
            _ => "a chain file and unrelated files",
        };
        anyhow::anyhow!(
            diagnostic!(
                "expected one chain, but the files contain {what}: {}",
                places.join(", ")
            )
            .hint(&hint)
        )
    }
}

/// Returns the error for unrecognized files, which lists the supported kinds.
fn unknown(files: &[(RawFile, bool)], catalog: &Catalog) -> anyhow::Error {
    // If the file is a Kubernetes object, parse it as a chain file and return that parse error. It is more helpful, because it points at
    // the invalid line.
    for (raw, _) in files.iter().filter(|(_, named)| *named) {
        if list_reader(raw, catalog).is_some() {
            let join = suggest!("join").with(file_flags(std::slice::from_ref(&raw.path)));
            return anyhow::anyhow!(
                diagnostic!("{} lists another party's nodes", raw.path.display())
                    .hint(text!("to add them to a chain, run: {join}"))
            );
        }
        let tree = raw.tree().ok();
        let kind = tree.as_ref().and_then(|tree| tree.get("kind")?.text());
        if matches!(kind, Some("List" | "StatefulSet" | "Deployment")) {
            return without_workload(raw, catalog);
        }
        let is_object = raw
            .tree()
            .is_ok_and(|tree| tree.get("apiVersion").is_some());
        if is_object && let Err(error) = LoadedSpec::parse(raw.clone()) {
            return error.into();
        }
    }
    let names: BTreeSet<String> = files
        .iter()
        .map(|(raw, _)| raw.path.display().to_string())
        .collect();
    let names: Vec<String> = names.into_iter().collect();
    let formats = convert::readers(catalog).map(|(_, format)| match format.detect.first() {
        Some(file) => format!("{} ({file})", format.name),
        None => format.name.clone(),
    });
    let mut known: Vec<String> = formats.collect();
    known.sort();
    known.dedup();
    let message = if names.is_empty() {
        "no file describes a chain".to_owned()
    } else {
        format!("{}: unknown file format", names.join(", "))
    };
    anyhow::anyhow!(diagnostic!("{message}").hint(text!(
        "a chain file has a `spec` field; other known formats are {}; to force a format, use the \
         `convert` command with --from FORMAT",
        known.join(", ")
    )))
}

/// Returns the error for exported Kubernetes objects that no plugin recognizes. The hint lists the labels that plugins look for.
fn without_workload(raw: &RawFile, catalog: &Catalog) -> anyhow::Error {
    let labels = convert::readers(catalog).flat_map(|(_, format)| {
        let labels = format
            .keys
            .iter()
            .filter_map(|key| key.strip_prefix("/items/*/metadata/labels/"));
        labels.map(|label| format!("{} ({})", label.replace("~1", "/"), format.name))
    });
    let labels = labels.collect::<Vec<_>>().join(", ");
    anyhow::anyhow!(
        diagnostic!(
            "{} has no StatefulSet or other workload that can be taken over",
            raw.path.display()
        )
        .hint(text!(
            "check the namespace of the export; supported charts have the label {labels}"
        ))
        .hint("for other Besu networks, see docs/guides/migrate-besu.md#move-a-running-network")
    )
}

/// Returns the error for an unusable path.
fn refused(path: &std::path::Path, cause: impl Into<Diagnostic>) -> SpecError {
    SpecError::Shape {
        path: path.display().to_string(),
        cause: cause.into(),
    }
}
