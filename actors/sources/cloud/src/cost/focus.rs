//! Parses CSV files in the FOCUS format (FinOps Open Cost and Usage Specification 1.x).
//!
//! Invariant: one invalid row fails the whole file, because a bill with missing rows would look correct.

use std::{
    borrow::Cow,
    io::{BufRead, Cursor, Read},
};

use csv::{ByteRecord, ReaderBuilder, Trim};
use model::cost::Day;
use serde_json::Value;

use super::{Charge, CostSheet, text};
use crate::{CallError, ErrorClass, json};

/// Maximum row size in bytes. Bounds the memory used by an unclosed quote.
const MAX_ROW_BYTES: u64 = 1 << 20;
/// Number of lines searched for the header.
const MAX_HEADER_LINE: usize = 20;
const COLUMNS: [&str; 9] = [
    "ChargePeriodStart",
    "BillingCurrency",
    "EffectiveCost",
    "BilledCost",
    "BillingPeriodStart",
    "ResourceId",
    "SubAccountId",
    "ServiceName",
    "Tags",
];

/// File layout, derived from the header.
struct Layout {
    separator: u8,
    /// Index of each of [`COLUMNS`].
    indexes: [Option<usize>; COLUMNS.len()],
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
        let layouts = [b',', b';', b'\t', b'|']
            .into_iter()
            .filter_map(|separator| layout(&line, separator, lines));
        if let Some(layout) = layouts
            .max_by_key(|layout| layout.indexes.iter().flatten().count())
            .filter(|layout| layout.indexes[0].is_some())
        {
            return match layout.indexes {
                [_, None, ..] => Err(invalid("missing column BillingCurrency")),
                [_, _, None, None, ..] => {
                    Err(invalid("missing column EffectiveCost or BilledCost"))
                }
                _ => Ok(Some(layout)),
            };
        }
    }
    if has_text {
        Err(invalid("missing column ChargePeriodStart; export the bill in the FOCUS format"))
    } else {
        Ok(None)
    }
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
    let letters = |name: &[u8]| {
        name.iter()
            .filter(|c| c.is_ascii_alphanumeric())
            .map(u8::to_ascii_lowercase)
            .collect::<Vec<_>>()
    };
    let indexes = COLUMNS
        .map(|column| names.iter().position(|name| letters(name) == letters(column.as_bytes())));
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
        let field = text::field(index.and_then(|index| row.get(index)).unwrap_or_default());
        if field.eq_ignore_ascii_case("null") { Cow::Borrowed("") } else { field }
    };
    let [start, currency, effective, billed, period, resource, account, service, tags] =
        layout.indexes.map(field);
    let (effective, billed) = (amount(&effective, layout)?, amount(&billed, layout)?);
    cost_sheet.add(Charge {
        period: (!period.is_empty()).then(|| day(&period)).transpose()?,
        day: day(&start)?,
        resource: &resource,
        owner: &owner(&tags, owner_tag)?,
        // Azure writes `/subscriptions/ID`.
        account: json::last_segment(&account),
        service: &service,
        currency: &currency,
        effective: effective.or(billed).ok_or_else(|| invalid("the row has no cost"))?,
        billed: billed.or(effective).unwrap_or_default(),
    })
}

fn day(raw: &str) -> Result<Day, CallError> {
    let read = raw.get(..10).and_then(|day| day.replace('/', "-").parse().ok());
    read.ok_or_else(|| {
        invalid(format!(
            "{:?} is not a valid date; expected the year first, as in 2026-12-01T00:00:00Z",
            truncate(raw)
        ))
    })
}

fn amount(raw: &str, layout: &Layout) -> Result<Option<f64>, CallError> {
    if raw.is_empty() {
        return Ok(None);
    }
    // In a comma-separated file, `1,234` is ambiguous. Files with other separators may use decimal commas.
    let is_grouped = raw.rsplit_once(',').is_some_and(|(whole, rest)| {
        rest.len() == 3 && !whole.trim_start_matches('-').starts_with('0')
    });
    let plain = if layout.separator == b';' || !is_grouped {
        raw.replacen(',', ".", 1)
    } else {
        raw.to_owned()
    };
    let read = plain.parse::<f64>().ok().filter(|amount| amount.abs() < 1e15);
    read.map(Some).ok_or_else(|| {
        invalid(format!(
            "{:?} is not a valid amount; expected a number without thousands separators or currency, such as 1234.5",
            truncate(raw)
        ))
    })
}

/// Extracts the owner tag. Tags are either a JSON object, in which AWS prefixes keys with `user:` or `user_`, or a list
/// of key-value pairs.
fn owner(tags: &str, wanted: &str) -> Result<String, CallError> {
    if tags.is_empty() {
        return Ok(String::new());
    }
    let read: Value = serde_json::from_str(tags)
        .map_err(|_| invalid(format!("the tags {:?} are not valid JSON", truncate(tags))))?;
    let listed = json::items(&read).iter().map(|tag| (json::text(&tag["key"]), &tag["value"]));
    let mut all = read
        .as_object()
        .into_iter()
        .flatten()
        .map(|(key, value)| (key.as_str(), value))
        .chain(listed);
    let is_wanted = |key: &str| {
        let key = key.strip_prefix("resourceTags/").unwrap_or(key);
        [Some(key), key.strip_prefix("user:"), key.strip_prefix("user_")]
            .into_iter()
            .flatten()
            .any(|key| key.eq_ignore_ascii_case(wanted))
    };
    Ok(all
        .find(|(key, _)| is_wanted(key))
        .map(|(_, value)| json::text(value).trim().to_owned())
        .unwrap_or_default())
}

fn truncate(text: &str) -> String {
    text.chars().take(40).collect()
}

fn invalid(text: impl AsRef<str>) -> CallError {
    CallError::new(ErrorClass::Permanent, text)
}
