//! `kubectl chain manual`: a hidden command for packagers that generates man pages from the `--help` texts.
//!
//! The pages have no date, so the output is reproducible for the same program and plugins.

use std::io;
use std::path::PathBuf;

use anyhow::Context as _;
use clap::{Args, Command};
use clap_mangen::Man;
use clap_mangen::roff::{Roff, roman};

use super::Context;
use crate::ui::{Printer, program};

/// The man page section for user commands.
const SECTION: &str = "1";

/// The date of a man page, as a quoted empty roff argument. An unquoted empty string would be omitted, and roff would read the next
/// argument as the date.
const NO_DATE: &str = "\"\"";

/// Write the man pages to a directory
///
/// Writes one page per command, such as kubectl-chain-create.1. The pages include
/// the flags of plugins.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  kubectl chain manual ./man1")]
pub struct Manual {
    /// Target directory; created if it does not exist
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
}

impl Manual {
    /// Writes the pages of `root`, the parser of the whole command line.
    pub fn run(self, context: &Context, root: Command) -> anyhow::Result<bool> {
        std::fs::create_dir_all(&self.dir)
            .with_context(|| format!("cannot create {}", self.dir.display()))?;
        let mut command = root.disable_help_subcommand(true);
        command.build();
        self.write(&command, &context.printer)?;
        Ok(true)
    }

    /// Writes the pages of a command and its subcommands.
    fn write(&self, command: &Command, printer: &Printer) -> anyhow::Result<()> {
        let (name, page) = page(command)?;
        let path = self.dir.join(name);
        std::fs::write(&path, page).with_context(|| format!("cannot write {}", path.display()))?;
        printer.line(format!("{} written", path.display()))?;
        visible(command).try_for_each(|below| self.write(below, printer))
    }
}

fn visible(command: &Command) -> impl Iterator<Item = &Command> {
    command
        .get_subcommands()
        .filter(|subcommand| !subcommand.is_hide_set())
}

/// Renders the page of a built clap command. Returns the file name and the content.
fn page(command: &Command) -> io::Result<(String, Vec<u8>)> {
    // Use the usage line of `--help` as the synopsis. With every flag listed, the synopsis of `create` would fill several screens.
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage: ").to_owned();
    let source = format!("{} {}", program::binary(), env!("CARGO_PKG_VERSION"));
    let man = Man::new(command.clone().override_usage(usage))
        .section(SECTION)
        .date(NO_DATE)
        .source(source)
        .manual("User Commands");
    let mut page = Vec::new();
    man.render_title(&mut page)?;
    man.render_name_section(&mut page)?;
    man.render_synopsis_section(&mut page)?;
    man.render_description_section(&mut page)?;
    man.render_options_section(&mut page)?;
    if visible(command).next().is_some() {
        man.render_subcommands_section(&mut page)?;
    }
    if let Some(text) = command.get_after_help() {
        examples(&text.to_string()).to_writer(&mut page)?;
    }
    Ok((man.get_filename(), page))
}

/// Converts the `Examples:` part of the help text to an EXAMPLES section, keeping the line breaks.
fn examples(text: &str) -> Roff {
    let mut section = Roff::new();
    section.control("SH", ["EXAMPLES"]).control("nf", []);
    for line in text.trim_start_matches("Examples:\n").lines() {
        section.text([roman(line)]);
    }
    section.control("fi", []);
    section
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_runtime::Catalog;

    #[test]
    fn a_page_has_its_name_one_line_of_synopsis_and_examples() {
        let mut command = crate::app::command(&Catalog::default()).disable_help_subcommand(true);
        command.build();
        let below = command.find_subcommand("plugin").unwrap();
        let (name, text) = page(below.find_subcommand("list").unwrap()).unwrap();
        let text = String::from_utf8(text).unwrap();
        assert_eq!(name, "kubectl-chain-plugin-list.1");
        let version = env!("CARGO_PKG_VERSION");
        let title = format!("list 1 \"\" \"kubectl-chain {version}\" \"User Commands\"\n");
        for part in [
            title.as_str(),
            ".SH SYNOPSIS\n\\fBkubectl chain plugin list\\fR [OPTIONS]\n",
            "\\fB\\-\\-stack\\fR",
            ".SH EXAMPLES\n.nf\n  # ",
            "\n  kubectl chain plugin list\n",
        ] {
            assert!(text.contains(part), "{part} in\n{text}");
        }
        assert!(!text.contains("EXTRA"), "{text}");
        let (name, text) = page(&command).unwrap();
        assert_eq!(name, "kubectl-chain.1");
        let text = String::from_utf8(text).unwrap();
        assert!(text.contains("kubectl\\-chain\\-create(1)"), "{text}");
        assert!(!text.contains("manual(1)"), "{text}");
    }
}
