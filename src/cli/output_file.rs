//! Opens an output that is not a regular file: standard output, a pipe or a device.

use std::fs::OpenOptions;
use std::io::IsTerminal as _;
use std::path::Path;

use anyhow::{Context as _, bail};
use chain_commands::backup::target_file::{Stream, is_stream};
use chain_diagnostic::diagnostic;

use crate::ui::Printer;

/// Returns whether `path` is `-`, a pipe or a device.
pub fn is_streamed(path: &Path) -> bool {
    path == "-" || is_stream(path)
}

/// Opens `path` if it [is streamed](is_streamed). A named pipe blocks until it has a reader. Refuses to send binary data to a terminal.
pub fn stream(path: &Path, is_binary: bool, printer: &Printer) -> anyhow::Result<Option<Stream>> {
    let (is_terminal, stream): (bool, Stream) = if path == "-" {
        (printer.out_is_terminal(), Box::new(printer.data_stream()))
    } else if is_stream(path) {
        let file = OpenOptions::new().write(true).open(path);
        let file = file.with_context(|| format!("cannot write {}", path.display()))?;
        (file.is_terminal(), Box::new(file))
    } else {
        return Ok(None);
    };
    if is_terminal && is_binary {
        bail!(
            diagnostic!("cannot write binary data to a terminal")
                .hint("redirect the output, or name a file")
        );
    }
    Ok(Some(stream))
}

/// Names an output in a message.
pub fn name(path: &Path) -> String {
    if path == "-" {
        return "standard output".to_owned();
    }
    path.display().to_string()
}
