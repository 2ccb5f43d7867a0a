//! Prints the result of writing a chain's manifests to a folder.

use std::io;
use std::path::Path;

use chain_commands::local::Written;

use crate::ui::{Level, Message, Printer};

/// Prints the files that changed.
pub(crate) fn print_written(folder: &Path, written: &Written, printer: &Printer) -> io::Result<()> {
    if let Some(path) = written.gitignore.as_deref().map(Path::display) {
        printer.line(format!("{path} written"))?;
        printer.note(format!(
            "{path} excludes the private keys in its directory from Git"
        ));
    }
    for path in &written.paths {
        printer.line(format!("{} written", path.display()))?;
    }
    for path in &written.removed {
        printer.line(format!("{} removed", path.display()))?;
    }
    for path in &written.modified {
        let text = format!(
            "{} is obsolete, but was kept because you have modified it",
            path.display()
        );
        let hint = "delete the file, so that kubectl, Argo CD and Flux no longer apply it";
        printer.message(&Message::new(Level::Warning, text).hint(hint));
    }
    if let Some(owner) = &written.gitops_owner {
        let path = folder.join("gitops");
        let text = format!(
            "{} describes chain `{owner}`, and is unchanged",
            path.display()
        );
        let hint = "to manage both chains with Argo CD or Flux, give each its own --output-dir";
        printer.message(&Message::new(Level::Warning, text).hint(hint));
    }
    if written.paths.is_empty() && written.removed.is_empty() {
        printer.line(format!("{} unchanged", folder.display()))?;
    }
    Ok(())
}
