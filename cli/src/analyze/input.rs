//! Reads the files of `bellwether analyze`.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use analysis::{
    Point, baseline,
    csv::{self, CsvError, DateOrder, Selection, Table},
};
use jiff::tz::TimeZone;

use crate::{
    error::CliError,
    output::note,
    text::{ellipsize, printable},
};

/// The arguments that select one series from a file.
#[derive(Debug, clap::Args)]
pub struct SeriesArgs {
    /// CSV file with a time and a value in each row, at most 64 MiB; - reads standard input
    file: PathBuf,
    /// Value column to use, if the file has several; without a header, its position from 1
    #[arg(long, value_name = "NAME")]
    column: Option<String>,
    /// Use only the rows with this text in this column, if the file has a row for each series and time; repeatable
    #[arg(long = "where", value_name = "NAME=VALUE", value_parser = parse_filter)]
    filters: Vec<(String, String)>,
    /// Order in dates such as 01/02/2024, if no date in the file decides it: dmy or mdy
    #[arg(long, value_name = "ORDER", value_parser = parse_date_order)]
    date_order: Option<DateOrder>,
    /// Time zone of the daily pattern and of times without an offset, such as Europe/Berlin
    #[arg(long, aliases = ["timezone", "tz"], value_name = "ZONE", default_value = "UTC", value_parser = parse_zone)]
    pub(super) time_zone: TimeZone,
    /// Treat the values as a counter, and analyze its rate per second
    #[arg(long)]
    counter: bool,
}

impl SeriesArgs {
    /// Returns the file's table, and one point for each of its rows, reversed if the newest row is first.
    ///
    /// A row without a value or rate has NaN.
    pub(super) fn read(&self) -> Result<(Table, Vec<Point>), CliError> {
        let (column, date_order) = (self.column.as_deref(), self.date_order);
        let selection = Selection { column, filters: &self.filters, date_order };
        let table = load(&self.file, |bytes| csv::read_series(bytes, &self.time_zone, selection))?;
        let column = self.select(&table)?;
        if !table.units[column].is_empty() {
            note(&format!("the values are read as {}", table.units[column]));
        }
        let mut points: Vec<_> = table.points(column).collect();
        if table.is_newest_first() {
            points.reverse();
        }
        Ok((table, if self.counter { rates(&points) } else { points }))
    }

    fn select(&self, table: &Table) -> Result<usize, CliError> {
        let is_wanted = |at: &usize| match &self.column {
            Some(name) => *name == table.names[*at],
            None => table.points(*at).any(|point| point.1.is_finite()),
        };
        let wanted: Vec<_> = (0..table.names.len()).filter(is_wanted).collect();
        let problem = match (wanted.as_slice(), &self.column) {
            (&[column], _) => return Ok(column),
            ([], None) => return Ok(0),
            (_, None) => "the file has several value columns; choose one with --column".to_owned(),
            ([], Some(name)) => format!("the file has no value column {name:?}; choose one of"),
            (_, Some(name)) => format!("several columns are named {name:?}; rename one of"),
        };
        Err(CliError::Usage(format!("{problem}: {}", listed(&table.names))))
    }
}

/// Returns a counter's rate at each of its points.
fn rates(points: &[Point]) -> Vec<Point> {
    let mut rates = baseline::rates(points.iter().copied()).peekable();
    let rate = |&(time, value): &Point| {
        rates.next_if(|rate| rate.0 == time && value.is_finite()).unwrap_or((time, f64::NAN))
    };
    points.iter().map(rate).collect()
}

/// Reads a CSV file, or standard input for `-`. Times without an offset are in `zone`.
pub(super) fn read_table(path: &Path, zone: &TimeZone) -> Result<Table, CliError> {
    load(path, |bytes| csv::read(bytes, zone))
}

fn load(path: &Path, parse: impl Fn(&[u8]) -> Result<Table, CsvError>) -> Result<Table, CliError> {
    let is_stdin = path == Path::new("-");
    let name = if is_stdin { "standard input".into() } else { path.to_string_lossy() };
    let bytes =
        if is_stdin { read_bounded(io::stdin()) } else { File::open(path).and_then(read_bounded) };
    let bytes = bytes.map_err(|error| CliError::Failed(format!("cannot read {name}: {error}")))?;
    let table = parse(&bytes).map_err(|error| CliError::Failed(format!("{name}: {error}")))?;
    if !table.ignored.is_empty() {
        note(&format!("{name}: ignored the columns without numbers: {}", listed(&table.ignored)));
    }
    Ok(table)
}

/// Reads one byte more than the limit, so that the parser rejects a file that is too large.
fn read_bounded(source: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.take(csv::MAX_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

fn parse_zone(name: &str) -> Result<TimeZone, &'static str> {
    TimeZone::get(name).map_err(|_| "expected a time zone such as UTC or Europe/Berlin")
}

fn parse_filter(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) =
        text.split_once('=').ok_or("expected a column and a text, such as host=web-1")?;
    Ok((name.to_owned(), value.to_owned()))
}

fn parse_date_order(text: &str) -> Result<DateOrder, &'static str> {
    match text {
        "dmy" => Ok(DateOrder::DayFirst),
        "mdy" => Ok(DateOrder::MonthFirst),
        _ => Err("expected dmy for the day first, or mdy for the month first"),
    }
}

fn listed(names: &[String]) -> String {
    ellipsize(&printable(&names.join(", ")), 1000)
}
