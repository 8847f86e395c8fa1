//! Reads billing files in CSV format, as providers write them and as spreadsheets save them.

use std::io::{BufRead, Cursor, Read};

use csv::{ByteRecord, ReaderBuilder, Trim};

use super::{
    CostSheet,
    focus::{self, COLUMNS, invalid},
    text,
};
use crate::{CallError, ErrorClass};

/// Maximum row size in bytes. Bounds the memory used by an unclosed quote.
const MAX_ROW_BYTES: u64 = 1 << 20;
/// Number of lines searched for the header.
const MAX_HEADER_LINE: usize = 20;

/// File layout, derived from the header.
struct Layout {
    separator: u8,
    /// Index of each of [`COLUMNS`].
    indexes: focus::Indexes,
    fields: usize,
    lines: u64,
}

/// Adds the rows of a file to a sheet.
pub(super) fn read(
    bytes: impl Read,
    owner_tag: &str,
    cost_sheet: &mut CostSheet,
) -> Result<(), CallError> {
    let broken = |error: &(dyn std::error::Error + 'static)| {
        CallError::from_error(ErrorClass::Transient, "cannot be read", error)
    };
    let mut bytes = text::decode(bytes).map_err(|error| broken(&error))?;
    // AWS truncates the parts that a later delivery does not need.
    let Some(layout) = header(&mut bytes)? else { return Ok(()) };
    let mut rows = reader(layout.separator).from_reader(bytes.take(MAX_ROW_BYTES));
    let mut row = ByteRecord::new();
    while rows.read_byte_record(&mut row).map_err(|error| broken(&error))? {
        let line = layout.lines + row.position().map_or(0, csv::Position::line);
        let here = |trouble: CallError| trouble.context(format_args!("line {line}"));
        if rows.get_ref().limit() == 0 {
            return Err(here(invalid("the row exceeds 1 MiB; check for an unclosed quote")));
        }
        rows.get_mut().set_limit(MAX_ROW_BYTES);
        if row.iter().any(|field| !field.is_empty()) {
            add(&row, &layout, owner_tag, cost_sheet).map_err(here)?;
        }
    }
    Ok(())
}

fn reader(separator: u8) -> ReaderBuilder {
    let mut builder = ReaderBuilder::new();
    builder.delimiter(separator).has_headers(false).flexible(true).trim(Trim::All);
    builder
}

/// Finds and parses the header. Returns `None` if the file is empty.
fn header(bytes: &mut Box<dyn BufRead + '_>) -> Result<Option<Layout>, CallError> {
    let mut has_text = false;
    for lines in (1..).take(MAX_HEADER_LINE) {
        let line = line(bytes).map_err(|error| {
            CallError::from_error(ErrorClass::Transient, "cannot be read", &error)
        })?;
        has_text |= !line.trim_ascii().is_empty();
        let layouts =
            b",;\t|".iter().copied().filter_map(|separator| layout(&line, separator, lines));
        if let Some(layout) = layouts
            .max_by_key(|layout| layout.indexes.iter().flatten().count())
            .filter(|layout| layout.indexes[0].is_some())
        {
            return focus::check_columns(&layout.indexes).map(|()| Some(layout));
        }
    }
    if has_text { focus::check_columns(&[None; COLUMNS.len()]).map(|()| None) } else { Ok(None) }
}

/// Reads one line, terminated by LF, CR or CRLF.
fn line(bytes: &mut Box<dyn BufRead + '_>) -> std::io::Result<Vec<u8>> {
    let mut line = Vec::new();
    for byte in bytes.by_ref().take(MAX_ROW_BYTES).bytes() {
        match byte? {
            b'\n' => return Ok(line),
            b'\r' => break,
            byte => line.push(byte),
        }
    }
    if bytes.fill_buf()?.first() == Some(&b'\n') {
        bytes.consume(1);
    }
    Ok(line)
}

fn layout(line: &[u8], separator: u8, lines: u64) -> Option<Layout> {
    let names =
        reader(separator).from_reader(Cursor::new(line)).into_byte_records().next()?.ok()?;
    let indexes = focus::find_columns(&names.iter().collect::<Vec<_>>());
    Some(Layout { separator, indexes, fields: names.len(), lines })
}

fn add(
    row: &ByteRecord,
    layout: &Layout,
    owner_tag: &str,
    cost_sheet: &mut CostSheet,
) -> Result<(), CallError> {
    // Spreadsheets drop or add trailing empty fields.
    if row.iter().skip(layout.fields).any(|field| !field.is_empty()) {
        return Err(invalid(format!(
            "the row has {} fields, but the header has {}",
            row.len(),
            layout.fields
        )));
    }
    let field = |index: Option<usize>| {
        text::field(index.and_then(|index| row.get(index)).unwrap_or_default())
    };
    let fields = layout.indexes.map(field);
    focus::add(&fields, layout.separator == b';', owner_tag, cost_sheet)
}
