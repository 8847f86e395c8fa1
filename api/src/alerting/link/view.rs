//! The HTML of the page. Its links are relative, so that they also work below the path prefix of a proxy.

use std::collections::BTreeSet;

use alerts::{Alert, Level, human_duration};
use model::WallTime;
use status::escape_html;

use super::{background::Background, chart::Chart};

const NAME_FIELD: &str =
    r#"<label>Your name (optional)<input name="by" maxlength="100" autocomplete="name"></label>"#;
const OPTIONS: &str = r#"<details><summary>Add a comment or a reminder</summary>
<label>Comment<input name="comment" maxlength="300"></label>
<label>Notify again<select name="for"><option value="">never</option><option value="1h">in an hour</option>
<option value="4h">in four hours</option><option value="1d">in a day</option></select></label></details>"#;

/// Everything that the page shows.
#[derive(Debug, Default)]
pub(super) struct Page {
    /// The alerts as they were sent, the most urgent first.
    pub(super) alerts: Vec<Alert>,
    /// Number of further alerts that the button acknowledges.
    pub(super) unlisted: usize,
    pub(super) is_acknowledged: bool,
    /// The reader, if known.
    pub(super) name: Option<String>,
    pub(super) may_sign_in: bool,
    pub(super) background: Option<Background>,
    pub(super) warning: Option<String>,
    pub(super) now: WallTime,
}

pub(super) fn nothing_to_acknowledge() -> String {
    let body = r#"<header><h1>Nothing to acknowledge</h1>
<p>The alerts of this message are resolved or have moved to another route, or the link is incomplete.</p>
<p>The problem may have returned since. If so, use the link in the latest message.</p></header>
<a class="more" href="../ui/alerts">Show all incidents</a>"#;
    document("Nothing to acknowledge", "", body)
}

impl Page {
    pub(super) fn render(&self) -> String {
        let first = self.alerts.first();
        let summary = first.map_or("Other alerts of this group are firing", Alert::summary);
        let class = match first.map(|alert| alert.level.max(Level::of(alert.label("severity")))) {
            Some(level) if level > Level::WARNING => "critical",
            _ => "warning",
        };
        let warning = self
            .warning
            .as_ref()
            .map(|text| format!(r#"<p class="notice" role="alert">{}</p>"#, escape_html(text)));
        let parts = [
            warning.unwrap_or_default(),
            self.header(summary),
            self.background.as_ref().map(background).unwrap_or_default(),
            self.other_alerts(),
            first.map(|alert| self.incident_link(alert)).unwrap_or_default(),
            self.footer(),
        ];
        document(summary, class, &parts.concat())
    }

    fn header(&self, summary: &str) -> String {
        // A long summary reads better as a heading and its reason.
        let (title, reason) = summary.split_once(": ").unwrap_or((summary, ""));
        let since = self.alerts.first().map(|alert| {
            let (since, _) = alert.times();
            let clock = jiff::Timestamp::from_millisecond(since.0).unwrap_or_default();
            format!(
                r#"<p class="since"><b>Firing for {}</b> <span>since {}</span></p>"#,
                human_duration(self.now.since(since)),
                clock.strftime("%-d %b, %H:%M UTC"),
            )
        });
        let reason = (!reason.is_empty()).then(|| format!("<p>{}</p>", escape_html(reason)));
        format!(
            "<header>{}<h1>{}</h1>{}</header>",
            since.unwrap_or_default(),
            escape_html(title),
            reason.unwrap_or_default(),
        )
    }

    fn other_alerts(&self) -> String {
        let mut items: Vec<String> =
            self.alerts.iter().skip(1).map(|alert| alert.summary().to_owned()).collect();
        match self.unlisted {
            0 => {}
            1 => items.push("1 more alert of this group".to_owned()),
            count => items.push(format!("{count} more alerts of this group")),
        }
        if items.is_empty() { String::new() } else { section("Also firing", &list(&items)) }
    }

    fn incident_link(&self, alert: &Alert) -> String {
        let text = match alert.incident {
            0 => return String::new(),
            _ if self.may_sign_in => {
                "Sign in for the chart, the likely cause and who else knows".to_owned()
            }
            id => format!("Open incident {id}"),
        };
        format!(r#"<a class="more" href="../ui/incidents/{}">{text}</a>"#, alert.incident)
    }

    fn footer(&self) -> String {
        let names: BTreeSet<&str> =
            self.alerts.iter().filter_map(|alert| alert.taken_by.as_deref()).collect();
        let names = escape_html(&Vec::from_iter(names).join(", "));
        if self.is_acknowledged {
            let by = if names.is_empty() { names } else { format!(" by {names}") };
            return format!(
                r#"<footer role="status"><p class="done">Acknowledged{by}</p>
<p class="muted">Repeats and escalation have stopped. You will still be notified when it is resolved.</p></footer>"#
            );
        }
        let partly = (!names.is_empty()).then(|| {
            format!(r#"<p class="muted">Some of these alerts are acknowledged by {names}.</p>"#)
        });
        let (field, label) = match &self.name {
            Some(name) => ("", format!("Acknowledge as {}", escape_html(name))),
            None => (NAME_FIELD, "Acknowledge".to_owned()),
        };
        format!(
            r#"<footer><form method="post">{}{field}{OPTIONS}<button>{label}</button></form></footer>"#,
            partly.unwrap_or_default(),
        )
    }
}

fn background(background: &Background) -> String {
    let Background { chart, response, causes, facts, runbook, notified, assignee } = background;
    let response = response.as_ref().map(|text| {
        section("The server responded", &format!("<p><samp>{}</samp></p>", escape_html(text)))
    });
    let causes = match causes {
        Some(causes) if causes.is_empty() => r#"<p class="muted">None was found.</p>"#.to_owned(),
        Some(causes) => list(causes),
        None => r#"<p class="muted">The analysis is unavailable. Reload the page to retry.</p>"#
            .to_owned(),
    };
    let mut people = vec![match notified.as_slice() {
        [] => "No notification is confirmed yet".to_owned(),
        names => format!("Notified: {}", names.join(", ")),
    }];
    people.extend(assignee.as_ref().map(|name| format!("Assigned to {name}")));
    let mut parts = vec![
        chart.as_ref().map(Chart::render).unwrap_or_default(),
        response.unwrap_or_default(),
        section("Likely cause", &causes),
        section("Who else knows", &list(&people)),
    ];
    parts.extend(
        facts.iter().map(|(title, text)| section(title, &format!("<p>{}</p>", escape_html(text)))),
    );
    parts.extend(runbook.as_deref().map(|text| section("Runbook", &link_or_text(text))));
    parts.concat()
}

/// A runbook comes from a label and can be any text, so only HTTP(S) URLs become links.
fn link_or_text(text: &str) -> String {
    let escaped = escape_html(text);
    if text.starts_with("https://") || text.starts_with("http://") {
        format!(r#"<p><a href="{escaped}">{escaped}</a></p>"#)
    } else {
        format!("<p>{escaped}</p>")
    }
}

fn section(title: &str, html: &str) -> String {
    format!("<section><h2>{title}</h2>{html}</section>")
}

fn list(texts: &[String]) -> String {
    let items: Vec<String> = texts.iter().map(|text| escape_html(text)).collect();
    format!("<ul><li>{}</li></ul>", items.join("</li><li>"))
}

fn document(title: &str, class: &str, body: &str) -> String {
    format!(
        r#"<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<title>{}</title><style>{}</style></head><body><main class="{class}">{body}</main></body></html>
"#,
        escape_html(title),
        include_str!("page.css"),
    )
}

#[cfg(test)]
mod tests {
    use alerts::labels;

    use super::*;

    fn page() -> Page {
        let mut alert = Alert::draft(labels([("alertname", "Down")]));
        alert.annotations =
            labels([("summary", "<shop> is down: 503"), ("description", "internal")]);
        alert.outage_since = Some(WallTime(0));
        alert.incident = 7;
        Page { alerts: vec![alert], may_sign_in: true, now: WallTime(120_000), ..Page::default() }
    }

    #[test]
    fn the_key_alone_shows_the_summary_its_start_and_one_button() {
        let html = page().render();
        for expected in
            ["<h1>&lt;shop&gt; is down</h1><p>503</p>", "since 1 Jan, 00:00 UTC", r#"name="by""#]
        {
            assert!(html.contains(expected), "{expected} in {html}");
        }
        assert_eq!(html.matches("<button").count(), 1);
        assert!(!html.contains("internal") && !html.contains("<section"), "{html}");
    }

    #[test]
    fn a_known_reader_enters_no_name_and_the_background_is_escaped() {
        let background = Background {
            response: Some("<script>".to_owned()),
            causes: Some(vec!["<script>".to_owned()]),
            runbook: Some("javascript:alert(1)".to_owned()),
            notified: vec!["ann".to_owned(), "<script>".to_owned()],
            ..Background::default()
        };
        let html =
            Page { name: Some("ann".to_owned()), background: Some(background), ..page() }.render();
        assert!(html.contains("<button>Acknowledge as ann</button>"), "{html}");
        assert_eq!(html.matches("&lt;script&gt;").count(), 3);
        assert!(!html.contains(r#"name="by""#) && !html.contains(r#"href="javascript"#), "{html}");
    }
}
