//! Wraps long lines at word boundaries, if standard output is a terminal. A pipe gets whole lines.

use super::Printer;
use super::definitions::wrap_at;

/// The minimum width of a table's last column. If less space is left, the text of that column moves to separate lines.
const MIN_COLUMN: usize = 24;

fn terminal_width(printer: &Printer) -> Option<usize> {
    #[cfg(unix)]
    let width =
        rustix::termios::tcgetwinsize(std::io::stdout()).map_or(0, |size| usize::from(size.ws_col));
    #[cfg(not(unix))]
    let width = 80;
    (printer.out_is_terminal() && width > MIN_COLUMN).then_some(width)
}

/// Wraps the last column of a rendered table.
pub(crate) fn table(text: &str, printer: &Printer) -> String {
    terminal_width(printer).map_or_else(|| text.to_owned(), |width| table_at(text, width))
}

/// Wraps each line of `text`. A command stays on one line, so that the user can paste it.
pub(crate) fn lines(text: &str, printer: &Printer) -> String {
    terminal_width(printer).map_or_else(|| text.to_owned(), |width| lines_at(text, width))
}

fn table_at(text: &str, width: usize) -> String {
    let header = text.lines().next().unwrap_or_default();
    let start = header.rfind(' ').map_or(0, |space| space + 1);
    let row = |line: &str| match line.split_at_checked(start) {
        Some((cells, last)) if start + MIN_COLUMN <= width => wrap_at(cells, last, width),
        Some((cells, last)) => format!("{}\n{}", cells.trim_end(), wrap_at("    ", last, width)),
        None => format!("{line}\n"),
    };
    text.lines().map(row).collect()
}

fn lines_at(text: &str, width: usize) -> String {
    let wrap = |line: &str| {
        let (prose, command) = line.split_at(line.find("kubectl").unwrap_or(line.len()));
        let indent = " ".repeat(line.len() - line.trim_start().len());
        if line.chars().count() <= width || prose.trim().is_empty() {
            format!("{line}\n")
        } else if command.is_empty() {
            wrap_at(&indent, prose, width)
        } else {
            format!("{}{indent}{command}\n", wrap_at(&indent, prose, width))
        }
    };
    text.lines().map(wrap).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_and_commands_stay_whole() {
        assert_eq!(
            table_at(
                "NAME   SUMMARY\nadd    add a validator to the running network\n",
                32
            ),
            "NAME   SUMMARY\nadd    add a validator to the\n       running network\n"
        );
        assert_eq!(
            lines_at(
                "error: node0 is missing\n  run: kubectl chain apply demo\n",
                20
            ),
            "error: node0 is\nmissing\n  run:\n  kubectl chain apply demo\n"
        );
    }
}
