//! The schema of a panel's style and of its overrides.

use api_types::dashboards::style::{COLORS, Mapping, Override, Style, Threshold};
use model::decode::{Fields, boolean, integer, number, word};
use serde_json::Value;

use super::{text, variant};

const MAX_OVERRIDES: usize = 100;
const MAX_THRESHOLDS: usize = 20;
const MAX_MAPPINGS: usize = 100;

pub(super) fn read_style(fields: &mut Fields<'_>) -> Style {
    let style = Style {
        name: fields.optional("name", text(200)),
        hidden: fields.optional("hidden", boolean),
        hide_in_legend: fields.optional("hide_in_legend", boolean),
        unit: fields.optional("unit", text(40)),
        decimals: fields.optional("decimals", integer(0, 10)),
        min: fields.optional("min", number),
        max: fields.optional("max", number),
        color: fields.optional("color", color),
        thresholds: optional_list(fields, "thresholds", MAX_THRESHOLDS, read_threshold),
        mappings: optional_list(fields, "mappings", MAX_MAPPINGS, |one| Some(read_mapping(one))),
        no_value: fields.optional("no_value", text(200)),
        draw: fields.optional("draw", variant),
        fill: fields.optional("fill", integer(0, 100)),
        line_width: fields.optional("line_width", integer(0, 10)),
        dashed: fields.optional("dashed", boolean),
        connect_gaps: fields.optional("connect_gaps", boolean),
        stack: fields.optional("stack", variant),
        stack_group: fields.optional("stack_group", text(40)),
        negative: fields.optional("negative", boolean),
        axis: fields.optional("axis", variant),
        axis_label: fields.optional("axis_label", text(200)),
        log: fields.optional("log", boolean),
    };
    if style.min.zip(style.max).is_some_and(|(min, max)| min >= max) {
        fields.problem("max", "must be greater than `min`");
    }
    style
}

pub(super) fn read_overrides(panel: &mut Fields<'_>) -> Vec<Override> {
    panel.each("overrides", MAX_OVERRIDES, |fields| {
        fields.required("style", |_| Ok(()));
        Some(Override {
            name: fields.optional("name", text(200)),
            regex: fields.optional("regex", text(1_000)),
            query: fields.optional("query", text(40)),
            style: fields.within("style", read_style)?,
        })
    })
}

/// Distinguishes an absent list from an empty one, with which an override removes the panel's list.
fn optional_list<T>(
    fields: &mut Fields<'_>,
    key: &'static str,
    max: usize,
    read: fn(&mut Fields<'_>) -> Option<T>,
) -> Option<Vec<T>> {
    fields.raw(key)?;
    Some(fields.each(key, max, read))
}

fn read_threshold(fields: &mut Fields<'_>) -> Option<Threshold> {
    let value = fields.optional("value", number);
    Some(Threshold { value, color: fields.required("color", color)? })
}

fn read_mapping(fields: &mut Fields<'_>) -> Mapping {
    let mapping = Mapping {
        value: fields.optional("value", |value| text(200)(&Value::String(word(value)?))),
        from: fields.optional("from", number),
        to: fields.optional("to", number),
        text: fields.optional("text", text(200)),
        color: fields.optional("color", color),
    };
    if mapping.value.is_some() && mapping.from.or(mapping.to).is_some() {
        fields.problem("value", "cannot be combined with `from` or `to`");
    }
    mapping
}

fn color(value: &Value) -> Result<String, String> {
    let is_hex = |digits: &str| {
        [3, 6, 8].contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    match value.as_str() {
        Some(name) if COLORS.contains(&name) || name.strip_prefix('#').is_some_and(is_hex) => {
            Ok(name.to_owned())
        }
        _ => Err(format!("expected a colour such as \"#1f77b4\", or one of {}", COLORS.join(", "))),
    }
}
