//! Borderless tables with aligned columns. The last column is truncated to the terminal width.

use anstyle::AnsiColor;
use comfy_table::{Cell, Color, ContentArrangement, Table, presets::NOTHING};

use crate::{
    output::status_colour,
    text::{ellipsize, printable},
};

/// Spaces between columns.
const GAP: u16 = 2;
/// The minimum width of the last column on a narrow terminal.
const MIN_LAST_COLUMN_WIDTH: usize = 10;

/// A table of strings. The `STATUS` column is coloured.
#[derive(Debug, Clone, Default)]
pub struct TableView {
    headings: Vec<String>,
    rows: Vec<Vec<String>>,
}

impl TableView {
    /// Creates an empty table.
    pub fn new(headings: &[&'static str]) -> Self {
        Self::with_headings(headings)
    }

    /// Creates an empty table whose columns are only known at run time.
    pub(crate) fn with_headings(headings: impl IntoIterator<Item: AsRef<str>>) -> Self {
        let headings = headings.into_iter().map(|heading| printable(heading.as_ref())).collect();
        Self { headings, rows: Vec::new() }
    }

    /// Adds a row, which must have one cell per heading.
    pub fn row<const N: usize>(&mut self, cells: [&str; N]) {
        self.push(cells);
    }

    /// Like [`TableView::row`], for any number of cells.
    pub fn push(&mut self, cells: impl IntoIterator<Item: AsRef<str>>) {
        let cells: Vec<_> = cells.into_iter().map(|cell| printable(cell.as_ref())).collect();
        debug_assert_eq!(cells.len(), self.headings.len(), "a row fits its headings");
        self.rows.push(cells);
    }

    /// Removes a column.
    pub(crate) fn remove_column(&mut self, heading: &str) {
        if let Some(column) = self.headings.iter().position(|known| known == heading) {
            self.headings.remove(column);
            self.rows.iter_mut().for_each(|row| drop(row.remove(column)));
        }
    }

    /// Renders the table. Every line ends in a newline.
    pub fn render(&self, colour: bool, width: Option<usize>) -> String {
        let last = self.headings.len().saturating_sub(1);
        let max_width = width.map_or(usize::MAX, |width| self.last_column_width(width));
        let mut table = Table::new();
        table.load_style(NOTHING).set_content_arrangement(ContentArrangement::Disabled);
        if colour {
            table.enforce_styling()
        } else {
            table.force_no_tty()
        };
        table.set_header(self.headings.clone());
        for row in &self.rows {
            let cells = row.iter().enumerate().map(|(n, text)| {
                let displayed = if n == last { ellipsize(text, max_width) } else { text.clone() };
                self.cell(n, displayed)
            });
            table.add_row(cells.collect::<Vec<_>>());
        }
        for column in table.column_iter_mut() {
            column.set_padding((0, GAP));
        }
        table.lines().map(|line| line.trim_end().to_owned() + "\n").collect()
    }

    fn last_column_width(&self, width: usize) -> usize {
        let last = self.headings.len().saturating_sub(1);
        let widest = |n: usize| {
            let texts = self.rows.iter().map(|row| row[n].chars().count());
            texts.max().unwrap_or(0).max(self.headings[n].len())
        };
        let before: usize = (0..last).map(|n| widest(n) + usize::from(GAP)).sum();
        width.saturating_sub(before).max(MIN_LAST_COLUMN_WIDTH)
    }

    fn cell(&self, column: usize, text: String) -> Cell {
        let colour = (self.headings[column] == "STATUS").then(|| status_colour(&text)).flatten();
        let cell = Cell::new(text);
        match colour {
            Some(colour) => cell.fg(table_colour(colour)),
            None => cell,
        }
    }
}

fn table_colour(colour: AnsiColor) -> Color {
    match colour {
        AnsiColor::Green => Color::DarkGreen,
        AnsiColor::Yellow => Color::DarkYellow,
        AnsiColor::Red => Color::DarkRed,
        AnsiColor::Magenta => Color::DarkMagenta,
        AnsiColor::Cyan => Color::DarkCyan,
        _ => Color::Reset,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{args::Format, output::Output, text::sanitize_output};

    fn table() -> TableView {
        let mut table = TableView::new(&["ID", "STATUS", "REASON"]);
        table.row(["host:n1", "WARNING", "cpu_usage_percent 91.2 above 85 for 30s"]);
        table.row(["endpoint:shop", "HEALTHY", "\u{1b}[2J"]);
        table
    }

    #[test]
    fn columns_are_aligned_and_nothing_is_cut_without_a_terminal() {
        assert_eq!(
            table().render(false, None),
            "ID             STATUS   REASON\n\
             host:n1        WARNING  cpu_usage_percent 91.2 above 85 for 30s\n\
             endpoint:shop  HEALTHY   [2J\n"
        );
    }

    #[test]
    fn the_last_column_is_cut_to_the_terminal() {
        let text = table().render(false, Some(40));
        let line = text.lines().nth(1).unwrap();
        assert_eq!(line, "host:n1        WARNING  cpu_usage_perce…");
        assert_eq!(line.chars().count(), 40);
    }

    #[test]
    fn the_status_is_coloured_where_colour_may_be_used() {
        let text = table().render(true, None);
        assert!(text.contains("\u{1b}[38;5;3mWARNING"), "{text:?}");
        assert!(!table().render(false, None).contains('\u{1b}'));
        let output = Output { format: Format::Table, colour: true, width: None };
        for text in [text, output.status("CRITICAL", 0)] {
            assert_eq!(sanitize_output(&text, true), text, "sanitising preserves our own styles");
        }
    }
}
