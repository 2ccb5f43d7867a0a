//! `kubectl chain run OPERATION --stack STACK`: runs an operation that needs neither a chain nor a cluster, such as generating an
//! account.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, bail};

use super::{Output, Run, find, input_files, unknown_hint};
use crate::cli::arguments::arguments;
use crate::commands::Context;
use crate::ui::{Printer, Table, program, sanitize};
use chain_diagnostic::{diagnostic, suggest};
use chain_engine::operate::request::Request;
use chain_engine::operate::{ServiceOperation, operations};
use chain_runtime::contract::Blob;
use chain_runtime::contract::operate::Report;
use chain_workspace::output_folder::{File, write_files};

/// Runs an offline operation, or lists the offline operations if none is given.
pub(super) async fn run(
    asked: &Run,
    stack: &str,
    output: &Output,
    context: &mut Context,
) -> anyhow::Result<bool> {
    let resolved = context.engine.resolve_stack(stack, asked.release.clone())?;
    let offline = operations(resolved.all())
        .filter(|(_, operation)| operation.offline && operation.hook.is_empty());
    let known: Vec<ServiceOperation<'_>> = offline.collect();
    let Some(name) = &asked.operation else {
        return Ok(output.operations(&known)? || list(&known, &context.printer)?);
    };
    let Some(((service, operation), words)) = find(&known, name, &asked.args, false) else {
        let hint = unknown_hint(&known, name, &suggest!("run", "--stack", stack));
        bail!(diagnostic!("stack `{stack}` has no offline operation `{name}`").hint(&hint));
    };
    let request = Request {
        files: input_files(&asked.files)?,
        ..Request::new(
            (service, operation),
            "chain",
            arguments(&operation.args, words)?,
        )
    };
    let report = context.engine.operate_offline(&resolved, request).await?;
    output.report(operation, "chain", report)
}

/// Prints a report, and writes its files.
pub fn show(report: &Report, printer: &Printer) -> anyhow::Result<bool> {
    super::show_notes(report, printer);
    if !report.text.is_empty() {
        printer.document(&program::localized(&sanitize::text(report.text.trim_end())))?;
    }
    write(&report.files, printer)
}

fn list(known: &[ServiceOperation<'_>], printer: &Printer) -> anyhow::Result<bool> {
    let mut table = Table::new(["OPERATION", "PLUGIN", "SUMMARY"]);
    for (service, operation) in known {
        table.row([
            operation.name.as_str(),
            service.plugin.name(),
            &operation.summary,
        ]);
    }
    if table.is_empty() {
        printer.note("this stack has no offline operations");
    } else {
        printer.data(table.render(false, true).as_bytes())?;
    }
    Ok(true)
}

/// Writes files under the current folder, and never overwrites a file. Only the owner can read them, because they may contain keys.
fn write(files: &[Blob], printer: &Printer) -> anyhow::Result<bool> {
    for file in files {
        let path = Path::new(&file.name);
        if path.symlink_metadata().is_ok() {
            bail!(
                diagnostic!("{} already exists", sanitize::one_line(&file.name))
                    .hint("move it, or run the command in another directory")
            );
        }
    }
    let files: Vec<File<'_>> = files
        .iter()
        .map(|file| File::regular(&file.name, &file.bytes, true))
        .collect();
    let written = write_files(Path::new("."), &files, &BTreeSet::new())
        .context("cannot write the files of the operation")?;
    for path in written {
        let path = path.strip_prefix(".").unwrap_or(&path);
        let path = path.display().to_string();
        printer.line(format!("{} written", sanitize::one_line(&path)))?;
    }
    Ok(true)
}
