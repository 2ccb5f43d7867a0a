//! The archive of a report. Every file passes through the redactor.

use anyhow::Context as _;
use chain_diagnostic::with_causes;
use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use serde_json::Value;

use crate::ui::sanitize;
use chain_commands::backup::target_file::TargetFile;
use chain_model::redact::{self, Redactor};
use chain_process::log_target::STEP;
use chain_render::manifest::yaml;

/// A report that is being written.
pub(super) struct Archive {
    tar: tar::Builder<GzEncoder<TargetFile>>,
    /// The directory that contains all files.
    root: String,
    secrets: Redactor,
    /// The parts that could not be collected, each with the reason.
    problems: Vec<String>,
    /// The uncompressed size of the files so far.
    size: usize,
}

impl Archive {
    pub(super) fn new(
        file: TargetFile,
        chain: &str,
        secrets: Redactor,
        problems: Vec<String>,
    ) -> Self {
        Self {
            tar: tar::Builder::new(GzEncoder::new(file, Compression::default())),
            root: format!("{chain}-report"),
            secrets,
            problems,
            size: 0,
        }
    }

    /// Returns the uncompressed size of the files so far.
    pub(super) fn size(&self) -> usize {
        self.size
    }

    /// Records that a part is missing.
    pub(super) fn add_problem(&mut self, problem: String) {
        self.problems.push(problem);
    }

    /// Returns the content of a part, or records why the part is missing.
    pub(super) fn check<T>(&mut self, part: &str, result: anyhow::Result<T>) -> Option<T> {
        result
            .map_err(|error| {
                self.add_problem(format!("{part}: {}", with_causes(error.as_ref())));
            })
            .ok()
    }

    /// Adds a text file, without secrets and without terminal control sequences.
    pub(super) fn add(&mut self, path: &str, content: &[u8]) -> anyhow::Result<()> {
        tracing::info!(target: STEP, "adding {path} to the report");
        // Redact secrets both before and after the control sequences are removed. A control sequence can split a secret, so that the first
        // pass misses it.
        let mut text = self.secrets.redact(content);
        if let std::borrow::Cow::Owned(plain) = sanitize::text(&text) {
            text = self.secrets.redact(plain.as_bytes());
        }
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(Timestamp::now().as_second().unsigned_abs());
        self.size += text.len();
        self.tar
            .append_data(
                &mut header,
                format!("{}/{path}", self.root),
                text.as_bytes(),
            )
            .with_context(|| format!("cannot write {path} to the report"))
    }

    /// Adds a YAML file. `kind` is the Kubernetes kind of the object or list, or empty.
    pub(super) fn add_yaml(
        &mut self,
        path: &str,
        kind: &str,
        mut value: Value,
    ) -> anyhow::Result<()> {
        redact::object(kind, &mut value);
        self.add(path, yaml::value(&value)?.as_bytes())
    }

    /// Adds `problems.txt` and ends the archive. Returns the file and the redacted problems.
    pub(super) fn finish(mut self) -> anyhow::Result<(TargetFile, Vec<String>)> {
        let redacted = |problem: &String| self.secrets.redact(problem.as_bytes());
        let problems: Vec<String> = self.problems.iter().map(redacted).collect();
        let lines: String = problems
            .iter()
            .map(|problem| format!("{problem}\n"))
            .collect();
        self.add("problems.txt", lines.as_bytes())?;
        let file = self.tar.into_inner().and_then(GzEncoder::finish);
        Ok((file.context("cannot write the report")?, problems))
    }
}
