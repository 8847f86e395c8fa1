//! Draws series as line charts with Braille characters, each of which has 2 x 4 dots.

use std::fmt::Write;

use anstyle::{AnsiColor, Style};
use model::WallTime;
use serde_json::Value;

use super::selector;
use crate::{output::Output, rows::items, text::printable, time::local};

const ROWS: usize = 12;
/// The width of the axis labels, in characters.
const AXIS: usize = 10;
const COLOURS: [AnsiColor; 6] = [
    AnsiColor::Cyan,
    AnsiColor::Yellow,
    AnsiColor::Green,
    AnsiColor::Magenta,
    AnsiColor::Blue,
    AnsiColor::Red,
];
/// The maximum number of series drawn. Those with the highest values are chosen.
const MAX_SERIES: usize = 12;

fn columns(width: usize) -> usize {
    width.clamp(64, 200) - AXIS - 2
}

/// Returns the number of points that fill a terminal of this width.
pub(super) fn points(width: usize) -> u64 {
    2 * columns(width) as u64
}

struct Line {
    name: String,
    /// Unix timestamps in seconds, each with a finite value.
    points: Vec<(f64, f64)>,
    range: (f64, f64),
}

pub(super) struct Chart {
    lines: Vec<Line>,
    /// The labels that all series share.
    title: String,
    span: (f64, f64),
}

fn extent(values: impl Iterator<Item = f64>) -> (f64, f64) {
    values.fold((f64::INFINITY, f64::NEG_INFINITY), |(low, high), value| {
        (low.min(value), high.max(value))
    })
}

/// Formats a number with four digits and an SI prefix.
fn short(value: f64) -> String {
    let prefixes = [(1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k")].into_iter();
    let (scale, prefix) =
        prefixes.into_iter().find(|(scale, _)| value.abs() >= *scale).unwrap_or((1.0, ""));
    match (value / scale).abs() {
        0.0 => "0".to_owned(),
        size if !(1e-4..1e4).contains(&size) => format!("{value:.1e}"),
        size => {
            let digits = format!(
                "{:.*}",
                (3.0 - size.log10().floor()).clamp(1.0, 6.0) as usize,
                value / scale
            );
            format!("{}{prefix}", digits.trim_end_matches('0').trim_end_matches('.'))
        }
    }
}

impl Chart {
    /// Builds a chart from a range query result. Without `span`, the time range is that of the samples.
    pub(super) fn of(all: &[Value], span: Option<(WallTime, WallTime)>) -> Self {
        let is_shared =
            |name: &str, value: &Value| all.iter().all(|series| series["metric"][name] == *value);
        let line = |series: &Value| {
            let point = |point: &Value| {
                Some((
                    point[0].as_f64()?,
                    point[1].as_str()?.parse().ok().filter(|value: &f64| value.is_finite())?,
                ))
            };
            let points: Vec<_> = items(&series["values"]).iter().filter_map(point).collect();
            let name = selector(series, |name, value| !is_shared(name, value));
            (!points.is_empty()).then(|| Line {
                name,
                range: extent(points.iter().map(|point| point.1)),
                points,
            })
        };
        let mut lines: Vec<Line> = all.iter().filter_map(line).collect();
        lines.sort_by(|one, other| other.range.1.total_cmp(&one.range.1));
        let own = || extent(lines.iter().flat_map(|line| &line.points).map(|point| point.0));
        let span =
            span.map_or_else(own, |(from, to)| (from.0 as f64 / 1_000.0, to.0 as f64 / 1_000.0));
        Self {
            title: all.first().map(|first| selector(first, is_shared)).unwrap_or_default(),
            lines,
            span,
        }
    }

    pub(super) fn draw(&self, output: &Output, width: usize) -> String {
        if self.lines.is_empty() {
            return "There are no finite values to draw. For a histogram, use histogram_quantile(0.9, …).\n".to_owned();
        }
        let (lines, columns) = (&self.lines[..self.lines.len().min(MAX_SERIES)], columns(width));
        let (low, high) = extent(lines.iter().flat_map(|line| [line.range.0, line.range.1]));
        let (low, high) = if low < high {
            (low, high)
        } else {
            (low.min(0.0), if high > 0.0 { 2.0 * high } else { 1.0 })
        };
        let colour =
            |line: usize| Style::new().fg_color(Some(COLOURS[line % COLOURS.len()].into()));
        let mut out =
            if self.title == "{}" { String::new() } else { printable(&self.title) + "\n" };
        for (row, cells) in self.dots(lines, (low, high), columns).chunks(columns).enumerate() {
            // Exact at both ends, so that an axis from 0 does not show a rounding error.
            let share = row as f64 / (ROWS - 1) as f64;
            let value = high * (1.0 - share) + low * share;
            let (label, tick) = if row % 4 == 3 || row == 0 {
                (short(value), '┤')
            } else {
                (String::new(), '│')
            };
            let cell = |(dots, line): &(u32, usize)| match char::from_u32(0x2800 + dots) {
                Some(braille) if *dots > 0 => output.styled(&braille.to_string(), colour(*line)),
                _ => " ".to_owned(),
            };
            let _ = writeln!(
                out,
                "{label:>0$} {tick}{1}",
                AXIS - 1,
                cells.iter().map(cell).collect::<String>().trim_end()
            );
        }
        let [from, to] =
            [self.span.0, self.span.1].map(|time| local(WallTime((time * 1_000.0) as i64)));
        let _ = writeln!(
            out,
            "{:AXIS$}└{}\n{:AXIS$} {from}{to:>3$}\n",
            "",
            "─".repeat(columns),
            "",
            columns.saturating_sub(from.len())
        );
        let _ = writeln!(out, "  {:>9} {:>9} {:>9}", "MIN", "MAX", "LAST");
        for (number, line) in lines.iter().enumerate() {
            let [min, max, last] =
                [line.range.0, line.range.1, line.points[line.points.len() - 1].1].map(short);
            let name = if line.name == "{}" {
                String::new()
            } else {
                format!("  {}", printable(&line.name))
            };
            let _ = writeln!(
                out,
                "{} {min:>9} {max:>9} {last:>9}{name}",
                output.styled("●", colour(number))
            );
        }
        if self.lines.len() > MAX_SERIES {
            let _ = writeln!(
                out,
                "{} series with lower values are not shown; -o json has all of them.",
                self.lines.len() - MAX_SERIES
            );
        }
        out
    }

    /// Returns the dots of each character, row by row, and the index of the line that colours it.
    fn dots(&self, lines: &[Line], (low, high): (f64, f64), columns: usize) -> Vec<(u32, usize)> {
        let mut cells = vec![(0, 0); columns * ROWS];
        let place = |value: f64, (from, to): (f64, f64), dots: usize| {
            ((value - from) / (to - from)).clamp(0.0, 1.0) * (dots - 1) as f64
        };
        for (number, line) in lines.iter().enumerate().rev() {
            let sample_step =
                line.points.windows(2).map(|two| two[1].0 - two[0].0).fold(f64::INFINITY, f64::min);
            for (index, to) in line.points.iter().enumerate() {
                // A gap in the samples is drawn as a gap in the line.
                let from = line.points[..index]
                    .last()
                    .filter(|before| to.0 - before.0 < 1.5 * sample_step)
                    .unwrap_or(to);
                let [from, to] = [from, to].map(|(time, value)| {
                    (place(*time, self.span, 2 * columns), place(*value, (high, low), 4 * ROWS))
                });
                let length = (to.0 - from.0).abs().max((to.1 - from.1).abs()).ceil().max(1.0);
                for share in (0..=length as usize).map(|dot| dot as f64 / length) {
                    let [x, y] =
                        [from.0 + (to.0 - from.0) * share, from.1 + (to.1 - from.1) * share]
                            .map(|at| at.round() as usize);
                    let cell = &mut cells[y / 4 * columns + x / 2];
                    *cell = (
                        cell.0 | [[0x01, 0x02, 0x04, 0x40], [0x08, 0x10, 0x20, 0x80]][x % 2][y % 4],
                        number,
                    );
                }
            }
        }
        cells
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::args::Format;

    #[test]
    fn a_rising_line_goes_from_corner_to_corner_and_a_gap_stays_empty() {
        let values: Vec<Value> = (0..=100)
            .filter(|step| !(30..70).contains(step))
            .map(|step| json!([step, (step * 20).to_string()]))
            .collect();
        let series = [json!({"metric": {"__name__": "m", "a": "\u{1b}[31m"}, "values": values})];
        let drawn = Chart::of(&series, None)
            .draw(&Output { format: Format::Table, colour: false, width: None }, 64);
        let rows: Vec<&str> = drawn.lines().collect();
        assert!(
            rows[1].starts_with("       2k ┤") && rows[1].chars().count() == AXIS + 1 + 52,
            "{drawn}"
        );
        assert!(
            rows[6].ends_with('│')
                && rows[12].chars().count() < AXIS + 8
                && !drawn.contains('\u{1b}'),
            "{drawn}"
        );
    }

    #[test]
    fn numbers_have_four_digits() {
        assert_eq!(
            [0.0, 0.012_345_6, 100.0, -1_234_567.0, 3e-9].map(short),
            ["0", "0.01235", "100", "-1.235M", "3.0e-9"]
        );
    }
}
