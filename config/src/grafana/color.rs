//! Grafana's colours, and the thresholds that select one by value.

use serde_json::{Value, json};

use super::settings::{Notes, Settings};

const MAX_THRESHOLDS: usize = 20;

const SHADES: [&str; 4] = ["super-light-", "light-", "semi-dark-", "dark-"];
/// Each hue of Grafana's palette, in the order of [`SHADES`].
const HUES: [(&str, [&str; 4]); 6] = [
    ("green", ["#c8f2c2", "#96d98d", "#56a64b", "#37872d"]),
    ("yellow", ["#fff899", "#ffee52", "#f2cc0c", "#e0b400"]),
    ("orange", ["#ffcb7d", "#ffb357", "#ff780a", "#fa6400"]),
    ("red", ["#ffa6b0", "#ff7383", "#e02f44", "#c4162a"]),
    ("blue", ["#c0d8ff", "#8ab8ff", "#3274d9", "#1f60c4"]),
    ("purple", ["#deb6f2", "#ca95e5", "#a352cc", "#8f3bb8"]),
];

/// What a colour is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Usage {
    /// Shades tell the series of a chart apart.
    Series,
    /// Text must stay legible in both themes, so it is opaque, and has the theme's own shade.
    Text,
}

pub(super) fn color(value: &Value, usage: Usage) -> Option<String> {
    let written = value.as_str()?.trim().to_ascii_lowercase();
    let shade = SHADES.iter().position(|shade| written.starts_with(*shade));
    let name = &written[shade.map_or(0, |index| SHADES[index].len())..];
    if let Some((hue, shades)) = HUES.iter().find(|(hue, _)| *hue == name) {
        let exact = shade.filter(|_| usage == Usage::Series).map(|index| shades[index]);
        return Some(exact.unwrap_or(*hue).to_owned());
    }
    let hex = match name {
        "text" | "white" | "black" => return Some("text".to_owned()),
        "gray" | "grey" => return Some("gray".to_owned()),
        "transparent" => "00000000".to_owned(),
        _ => name.strip_prefix('#').map(str::to_owned).or_else(|| rgb_as_hex(name))?,
    };
    if ![3, 6, 8].contains(&hex.len()) || !hex.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    Some(match (usage, hex.split_at_checked(6)) {
        (Usage::Text, Some((_, "00"))) => "text".to_owned(),
        (Usage::Text, Some((opaque, _))) => format!("#{opaque}"),
        _ => format!("#{hex}"),
    })
}

/// Converts `rgb(1, 2, 3)` or `rgba(1, 2, 3, 0.5)`.
fn rgb_as_hex(written: &str) -> Option<String> {
    let arguments = written.strip_prefix("rgba(").or(written.strip_prefix("rgb("))?;
    let mut hex = String::new();
    for (index, part) in arguments.strip_suffix(')')?.split(',').enumerate() {
        let scale = if index == 3 { 255.0 } else { 1.0 };
        let channel = (part.trim().parse::<f64>().ok()? * scale).round() as u8;
        hex += &format!("{channel:02x}");
    }
    Some(hex)
}

/// Colours by value.
pub(super) struct Thresholds {
    /// The lower limit of each colour. The first has none.
    steps: Vec<(Option<f64>, String)>,
    /// True if the limits are percentages of the range from `min` to `max`.
    pub(super) is_relative: bool,
}

impl Thresholds {
    pub(super) fn read(field: &mut Settings, usage: Usage, notes: &mut Notes) -> Option<Self> {
        let is_relative =
            field.choice("thresholds.mode", &[("absolute", false), ("percentage", true)]);
        let written = field.list("thresholds.steps");
        if written.len() > MAX_THRESHOLDS {
            notes.add(format!("Only the first {MAX_THRESHOLDS} thresholds were imported."));
        }
        let mut steps = Vec::new();
        for (index, step) in written.into_iter().take(MAX_THRESHOLDS).enumerate() {
            let mut step = Settings::at("thresholds.steps", step);
            // The first step is the base colour, although Grafana 12 saves it with the value 0.
            let value = step.number("value").filter(|_| index > 0);
            let shown = step.read("color", |value| color(value, usage));
            if index == 0 || value.is_some() {
                steps.push((value, shown.unwrap_or_else(|| "text".to_owned())));
            }
            step.ignore(&["index"]);
            step.finish(notes);
        }
        (!steps.is_empty()).then_some(Self { steps, is_relative: is_relative == Some(true) })
    }

    /// Returns the thresholds in the unit of the query.
    pub(super) fn resolve(&self, range: Option<(f64, f64)>, notes: &mut Notes) -> Vec<Value> {
        if self.is_relative && range.is_none() && self.steps.len() > 1 {
            notes.add("Thresholds in percent were not converted, because the panel has no fixed min and max.");
            return Vec::new();
        }
        let absolute = |value: f64| match range {
            Some((min, max)) if self.is_relative => min + (max - min) * value / 100.0,
            _ => value,
        };
        let steps = self.steps.iter();
        steps.map(|(value, color)| json!({"value": value.map(absolute), "color": color})).collect()
    }
}
