//! Draws one series as SVG, because the page has no scripts. The plot stretches to any width, so its labels are HTML.

use std::fmt::Write;

use alerts::human_duration;
use model::WallTime;
use status::escape_html;

/// The width and the height of the plot, in its own coordinates.
const SIZE: f64 = 100.0;
/// The share of the height that stays free above the highest value.
const HEADROOM: f64 = 0.08;
/// The endings of metric names that are units, with their symbols.
const UNITS: [(&str, &str); 5] =
    [("_percent", " %"), ("_ms", " ms"), ("_seconds", " s"), ("_days", " days"), ("_bytes", "B")];

/// The values of one metric around the start of an alert.
#[derive(Debug, Clone, Default)]
pub(super) struct Chart {
    /// The name of a metric or a rule.
    pub(super) metric: String,
    pub(super) subject: Option<String>,
    pub(super) limit: Option<f64>,
    /// Finite values, oldest first.
    pub(super) points: Vec<(WallTime, f64)>,
    /// Milliseconds between points. The line is interrupted where points are missing.
    pub(super) step: i64,
    pub(super) since: WallTime,
    pub(super) now: WallTime,
}

impl Chart {
    /// Returns a `figure` element, or nothing if there are no points.
    pub(super) fn render(&self) -> String {
        let (Some(&(first, _)), Some(&(last, latest))) = (self.points.first(), self.points.last())
        else {
            return String::new();
        };
        let limit = self.limit.filter(|limit| limit.is_finite());
        let values = self.points.iter().map(|(_, value)| *value).chain(limit);
        let low = values.clone().fold(0.0, f64::min);
        let high = values.fold(0.0, f64::max);
        let height = if high > low { high - low } else { 1.0 };
        let y = |value: f64| SIZE - (value - low) / height * SIZE * (1.0 - HEADROOM);
        let width = (self.now.0 - first.0).max(1) as f64;
        let x = |time: WallTime| ((time.0 - first.0) as f64 / width * SIZE).clamp(0.0, SIZE);

        let mut line = String::new();
        let mut previous: Option<WallTime> = None;
        for &(time, value) in &self.points {
            let is_joined = previous.is_some_and(|previous| time.0 - previous.0 < 2 * self.step);
            // `h0` makes a single point visible.
            let (command, dot) = if is_joined { ('L', "") } else { ('M', "h0") };
            let _ = write!(line, "{command}{:.1} {:.1}{dot}", x(time), y(value));
            previous = Some(time);
        }
        let limit_line =
            limit.map(|limit| format!(r#"<path class="limit" d="M0 {:.1}H100"/>"#, y(limit)));
        let limit_text = limit.map(|limit| format!(" · limit {}", self.format(limit)));
        let age = if last < self.now {
            format!("{} ago", human_duration(self.now.since(last)))
        } else {
            "now".to_owned()
        };
        format!(
            r#"<figure><figcaption><span>{title}</span><span><b>{latest}</b> {age}{limit_text}</span></figcaption>
<div class="plot"><div class="scale"><span>{top}</span><span>{bottom}</span></div>
<svg viewBox="0 0 100 100" preserveAspectRatio="none" role="img" aria-label="{title} over time; the time of the alert is shaded">
<rect x="{onset:.1}" width="{firing:.1}" height="100"/>{limit_line}<path class="values" d="{line}"/></svg>
<div class="times"><span>{start} ago</span><span>now</span></div></div></figure>"#,
            title = escape_html(&self.title()),
            latest = self.format(latest),
            limit_text = limit_text.unwrap_or_default(),
            top = self.format(high),
            bottom = self.format(low),
            onset = x(self.since),
            firing = SIZE - x(self.since),
            limit_line = limit_line.unwrap_or_default(),
            start = human_duration(self.now.since(first)),
        )
    }

    /// Returns the metric's name without its unit, and the unit's symbol.
    fn name_and_unit(&self) -> (&str, &'static str) {
        let split = |(ending, symbol): (&str, &'static str)| {
            Some((self.metric.strip_suffix(ending)?, symbol))
        };
        UNITS.into_iter().find_map(split).unwrap_or((self.metric.as_str(), ""))
    }

    fn title(&self) -> String {
        let mut title = self.name_and_unit().0.replace('_', " ");
        if let Some(initial) = title.get_mut(..1) {
            initial.make_ascii_uppercase();
        }
        match &self.subject {
            Some(subject) => format!("{title} of {subject}"),
            None => title,
        }
    }

    fn format(&self, value: f64) -> String {
        let (_, unit) = self.name_and_unit();
        if unit != "B" {
            return format!("{}{unit}", three_digits(value));
        }
        let mut scaled = (value, "B");
        for larger in ["KiB", "MiB", "GiB", "TiB"] {
            if scaled.0.abs() >= 1_024.0 {
                scaled = (scaled.0 / 1_024.0, larger);
            }
        }
        format!("{} {}", three_digits(scaled.0), scaled.1)
    }
}

/// Rounds the fraction of a number to three significant digits.
fn three_digits(value: f64) -> String {
    let decimals = (2.0 - value.abs().log10().floor()).clamp(0.0, 6.0) as usize;
    let text = format!("{value:.decimals$}");
    if decimals == 0 { text } else { text.trim_end_matches('0').trim_end_matches('.').to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chart_has_its_limit_the_time_of_the_alert_and_a_gap_for_missing_values() {
        let points = [(0, 0.0), (10, 50.0), (40, 100.0)];
        let chart = Chart {
            metric: "disk_usage_percent".to_owned(),
            subject: Some("/<var>".to_owned()),
            limit: Some(50.0),
            points: points.map(|(seconds, value)| (WallTime(seconds * 1_000), value)).to_vec(),
            step: 10_000,
            since: WallTime(30_000),
            now: WallTime(40_000),
        };
        let figure = chart.render();
        for expected in [
            "<span>Disk usage of /&lt;var&gt;</span><span><b>100 %</b> now · limit 50 %</span>",
            r#"<rect x="75.0" width="25.0""#,
            r#"d="M0 54.0H100""#,
            r#"d="M0.0 100.0h0L25.0 54.0M100.0 8.0h0""#,
        ] {
            assert!(figure.contains(expected), "{expected} in {figure}");
        }
        assert_eq!(
            [0.0, 0.012_34, 97.26, 1_200.4].map(three_digits),
            ["0", "0.0123", "97.3", "1200"]
        );
    }
}
