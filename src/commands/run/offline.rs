//! `kubectl chain run OPERATION --stack STACK`: an operation that needs neither a chain nor a cluster, such as one that makes an
//! account for later.

use std::path::Path;

use anyhow::{Context as _, bail};
use chain_plugin_sdk::descriptor::Operation;

use super::{Output, Run, input_files};
use crate::commands::Context;
use crate::commands::shared::arguments::arguments;
use crate::commands::shared::run_inputs::draw;
use crate::ui::{Printer, Table, program, sanitize};
use chain_model::spec::{ChainFile, ChainSpec, LoadedSpec};
use chain_process::suggestion::suggest;
use chain_render::offline::run_offline;
use chain_render::operate::OperationCall;
use chain_render::output_dir::{OutputDir, OutputFile};
use chain_render::secrets::Secrets;
use chain_render::{Inputs, ResolvedService, resolve};
use chain_runtime::contract::Blob;
use chain_runtime::contract::operate::Report;
use chain_runtime::nearest;

/// Runs it, or lists those that there are.
pub(super) async fn run(
    asked: &Run,
    stack: &str,
    output: &Output,
    context: &mut Context,
) -> anyhow::Result<bool> {
    let spec = ChainSpec {
        stack: Some(stack.to_owned()),
        release: asked.release.clone(),
        ..ChainSpec::default()
    };
    let file = ChainFile {
        spec,
        ..ChainFile::default()
    };
    let inputs = Inputs {
        loaded: LoadedSpec {
            file,
            ..LoadedSpec::default()
        },
        namespace: "default".to_owned(),
    };
    let resolved = resolve(inputs, &mut context.engine.catalog)?;
    let services: Vec<ResolvedService> = resolved.all().cloned().collect();
    let all: Vec<(&ResolvedService, &Operation)> = services
        .iter()
        .flat_map(|service| {
            let operations = &service.plugin.descriptor.operations;
            operations.iter().map(move |it| (service, it))
        })
        .filter(|(_, operation)| operation.offline)
        .collect();
    let Some(name) = &asked.operation else {
        if output.operations(all.iter().copied())? {
            return Ok(true);
        }
        return list(&all, &context.printer);
    };
    // A name of two words may be typed as such: `account create` is `account-create`.
    let first = asked.args.first().map_or("", String::as_str);
    let dashed = format!("{name}-{first}");
    let find = |name: &str| all.iter().copied().find(|(_, it)| it.name == name);
    let (found, words) = match (find(name), asked.args.split_first()) {
        (None, Some((_, rest))) => (find(&dashed), rest),
        (one, _) => (one, asked.args.as_slice()),
    };
    let Some((service, operation)) = found else {
        let near = nearest(name, all.iter().map(|(_, it)| it.name.as_str()));
        let hint = near.map_or_else(
            || {
                format!(
                    "to list the operations, run: {}",
                    suggest!("run", "--stack", stack)
                )
            },
            |near| format!("did you mean `{near}`?"),
        );
        bail!("stack `{stack}` has no offline operation `{name}`\nhint: {hint}");
    };
    let drawn = draw()?;
    let call = OperationCall {
        service,
        services: &services,
        operation,
        subject: "chain",
        args: arguments(&operation.args, words)?,
        files: input_files(&asked.files)?,
        seed: drawn.seed,
        secrets: Secrets::default(),
    };
    let runtime = context.engine.runtime()?;
    let report = run_offline(call, &resolved, drawn.now_ms, &runtime).await?;
    output.report(operation, "chain", report)
}

/// Prints a report, and writes its files.
pub fn show(report: &Report, printer: &Printer) -> anyhow::Result<bool> {
    for note in &report.notes {
        printer.note(&sanitize::one_line(&note.message));
    }
    if !report.text.is_empty() {
        printer.line(&program::localized(&sanitize::text(report.text.trim_end())))?;
    }
    write(&report.files, printer)
}

fn list(all: &[(&ResolvedService, &Operation)], printer: &Printer) -> anyhow::Result<bool> {
    let mut table = Table::new(["OPERATION", "PLUGIN", "SUMMARY"]);
    for (service, operation) in all {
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

/// Writes files below the current folder, readable for their owner alone: there may be keys among them. None is written over.
fn write(files: &[Blob], printer: &Printer) -> anyhow::Result<bool> {
    for file in files {
        let path = Path::new(&file.name);
        if path.symlink_metadata().is_ok() {
            bail!(
                "{} already exists\nhint: move it, or run the command in another directory",
                sanitize::one_line(&file.name)
            );
        }
    }
    let files: Vec<OutputFile> = files
        .iter()
        .map(|file| OutputFile {
            path: file.name.clone(),
            bytes: Some(file.bytes.clone()),
            secret: true,
            link: None,
        })
        .collect();
    let written = OutputDir::new(Path::new("."), false)
        .write(&files)
        .context("cannot write the files of the operation")?;
    for path in written {
        let path = path.strip_prefix(".").unwrap_or(&path);
        let path = path.display().to_string();
        printer.line(&format!("{} written", sanitize::one_line(&path)))?;
    }
    Ok(true)
}
