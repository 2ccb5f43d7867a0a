//! Tables in the style of `kubectl get`: uppercase headers, three spaces between columns, and no borders.

use super::{program, sanitize};

/// The number of spaces between columns.
const PADDING: usize = 3;

/// A table builder. Wide columns appear only with `-o wide`.
#[derive(Debug, Clone, Default)]
pub struct Table {
    columns: Vec<Column>,
    rows: Vec<Vec<String>>,
}

#[derive(Debug, Clone)]
struct Column {
    header: String,
    wide: bool,
}

impl Table {
    /// Creates a table with columns that are always shown.
    pub fn new<H: AsRef<str>>(headers: impl IntoIterator<Item = H>) -> Self {
        let mut table = Self::default();
        for header in headers {
            table.column(header.as_ref());
        }
        table
    }

    /// Adds a column. The header is converted to uppercase.
    pub fn column(&mut self, header: &str) -> &mut Self {
        self.columns.push(Column {
            header: sanitize::one_line(header).to_uppercase(),
            wide: false,
        });
        self
    }

    /// Adds a column that only `-o wide` shows.
    pub(crate) fn wide_column(&mut self, header: &str) -> &mut Self {
        self.columns.push(Column {
            header: sanitize::one_line(header).to_uppercase(),
            wide: true,
        });
        self
    }

    /// Adds a row with one cell per column, including wide columns. An empty cell is printed as `<none>`. Control characters are
    /// removed, because cells come from clusters and plugins.
    pub fn row<C: AsRef<str>>(&mut self, cells: impl IntoIterator<Item = C>) -> &mut Self {
        let clean = |cell: C| match sanitize::one_line(cell.as_ref()).trim() {
            "" => "<none>".to_owned(),
            text => program::localized(text),
        };
        self.rows.push(cells.into_iter().map(clean).collect());
        self
    }

    /// Returns `true` if the table has no rows.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Renders the table. Every line ends with a newline and has no trailing spaces.
    pub fn render(&self, wide: bool, headers: bool) -> String {
        let shown: Vec<(usize, &Column)> = self
            .columns
            .iter()
            .enumerate()
            .filter(|(_, column)| wide || !column.wide)
            .collect();
        let header: Vec<String> = self
            .columns
            .iter()
            .map(|column| column.header.clone())
            .collect();
        let lines: Vec<&Vec<String>> = headers
            .then_some(&header)
            .into_iter()
            .chain(self.rows.iter())
            .collect();
        let widths: Vec<usize> = shown
            .iter()
            .map(|(place, _)| {
                lines
                    .iter()
                    .map(|line| width(cell(line, *place)))
                    .max()
                    .unwrap_or(0)
            })
            .collect();
        let mut out = String::new();
        for line in lines {
            let start = out.len();
            for ((place, _), width_of_column) in shown.iter().zip(&widths) {
                let text = cell(line, *place);
                out.push_str(text);
                let missing = width_of_column.saturating_sub(width(text)) + PADDING;
                out.extend(std::iter::repeat_n(' ', missing));
            }
            let end = out.trim_end_matches(' ').len().max(start);
            out.truncate(end);
            out.push('\n');
        }
        out
    }
}

fn cell(line: &[String], place: usize) -> &str {
    line.get(place).map_or("", String::as_str)
}

/// Returns the display width of a text. Counts one column per character, because chain names are ASCII.
fn width(text: &str) -> usize {
    text.chars().count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table() -> Table {
        let mut table = Table::new(["name", "Ready"]);
        table.wide_column("ip").column("age");
        table
            .row(["node0", "2/2", "10.0.0.1", "3m12s"])
            .row(["node-long", "0/2", "", "5s"]);
        table
    }

    #[test]
    fn pads_by_three_and_hides_wide_columns() {
        assert_eq!(
            table().render(false, true),
            "NAME        READY   AGE\nnode0       2/2     3m12s\nnode-long   0/2     5s\n"
        );
    }

    #[test]
    fn wide_shows_all() {
        assert_eq!(
            table().render(true, true),
            "NAME        READY   IP         AGE\nnode0       2/2     10.0.0.1   3m12s\nnode-long   0/2     <none>     5s\n"
        );
    }

    #[test]
    fn headers_can_go_and_controls_do() {
        let mut table = Table::new(["a", "b"]);
        table.row(["x\u{1b}[2J\ny", "z"]).row(["1"]);
        assert_eq!(table.render(false, false), "x y   z\n1\n");
    }
}
