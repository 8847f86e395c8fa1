//! The report on an incident, in Markdown.

use std::{collections::BTreeMap, fmt::Write};

use model::{Millis, WallTime};

use super::{Incident, Note, TimelineEntry};
use crate::format_labels;

/// The parts of a report that other services contribute.
#[derive(Debug, Default)]
pub struct Findings {
    /// The likely causes, with their evidence.
    pub likely_causes: Vec<String>,
    /// The recorded changes of its resources and their dependencies.
    pub related_changes: Vec<String>,
    /// The other changes of the same period.
    pub other_changes: Vec<String>,
    /// Earlier incidents that resemble it, by number.
    pub similar: Vec<(u64, String)>,
    /// The reasons why causes or changes may be missing.
    pub caveats: Vec<String>,
    /// Names of objectives, each with the fraction of its error budget that the incident spent.
    pub budget_spent: Vec<(String, f64)>,
    /// Recommendations for the incident's resources.
    pub recommendations: Vec<String>,
    /// Display names of those resources, by id.
    pub names: BTreeMap<String, String>,
}

impl Findings {
    fn name_of(&self, id: &str) -> String {
        self.names.get(id).map_or(id, String::as_str).to_owned()
    }
}

impl Incident {
    /// Returns a report in Markdown. `similar` are earlier incidents with the same cause.
    #[must_use]
    pub fn report(&self, similar: &[Self], findings: &Findings, now: WallTime) -> String {
        let mut out = format!("# Incident {}: {}\n\n", self.id, escape_markdown(&self.title));
        for (name, value) in self.facts(findings, now) {
            if let Some(value) = value.filter(|value| !value.is_empty()) {
                let _ = writeln!(out, "- **{name}:** {}", escape_markdown(&value));
            }
        }
        let notes = |is_follow_up: bool| {
            self.notes.iter().filter(move |note| note.is_follow_up == is_follow_up).map(note_line)
        };
        let causes = self.outside_cause.iter().chain(&findings.likely_causes);
        let budgets = findings.budget_spent.iter().map(|(objective, fraction)| {
            format!("{objective}: {:.1}% of the error budget", fraction * 100.0)
        });
        let recommended = findings.recommendations.iter().map(|one| format!("Recommended: {one}"));
        let more = self.impact.saturating_sub(self.affected.len());
        let more = (more > 0).then(|| format!("and {more} more"));
        let earlier = similar.iter().map(|one| {
            format!("{} at {}, for {}: {}", one.id, one.started, one.duration(now), one.title)
        });
        let resembling =
            findings.similar.iter().filter(|(id, _)| similar.iter().all(|one| one.id != *id));
        let sections: [(&str, Vec<String>); 12] = [
            ("Likely cause", causes.cloned().collect()),
            ("Related changes", findings.related_changes.clone()),
            ("Other changes", findings.other_changes.clone()),
            ("Error budget spent", budgets.collect()),
            ("Follow-ups", notes(true).chain(recommended).collect()),
            ("Notes", notes(false).collect()),
            ("Timeline", self.timeline.iter().map(timeline_line).collect()),
            ("Alerts", self.alerts.iter().map(|alert| format_labels(&alert.labels)).collect()),
            ("Affected", self.affected.iter().map(|id| findings.name_of(id)).chain(more).collect()),
            ("Earlier incidents of this cause", earlier.collect()),
            ("Similar incidents", resembling.map(|(_, line)| line.clone()).collect()),
            ("Limits of the analysis", findings.caveats.clone()),
        ];
        for (heading, lines) in sections {
            if !lines.is_empty() {
                let _ = write!(out, "\n## {heading}\n\n");
                out.extend(lines.iter().map(|line| format!("- {}\n", escape_markdown(line))));
            }
        }
        out
    }

    fn facts(&self, findings: &Findings, now: WallTime) -> [(&'static str, Option<String>); 10] {
        let acknowledged = self.taken_by.as_ref().zip(self.taken_at);
        [
            ("State", Some(self.state().to_owned())),
            ("Cause", Some(findings.name_of(&self.cause))),
            ("Severity", Some(self.severity.clone())),
            ("Began", Some(self.started.readable())),
            ("Ended", self.ended.map(|ended| ended.wall.readable())),
            ("Duration", Some(self.duration(now).to_string())),
            ("Notified", Some(Vec::from_iter(self.notified.iter().cloned()).join(", "))),
            (
                "Acknowledged by",
                acknowledged.map(|(by, at)| format!("{by}, first at {}", at.readable())),
            ),
            ("Assignee", self.assignee.clone()),
            ("Runbook", self.runbook.clone()),
        ]
    }

    /// Returns its duration so far, in whole seconds.
    fn duration(&self, now: WallTime) -> Millis {
        Millis(self.ended.map_or(now, |ended| ended.wall).since(self.started).0 / 1_000 * 1_000)
    }
}

fn note_line(note: &Note) -> String {
    format!("{} {}: {}", note.at.readable(), note.by, note.text)
}

fn timeline_line(entry: &TimelineEntry) -> String {
    let times = if entry.times > 1 { format!(" ({} times)", entry.times) } else { String::new() };
    format!("{} {}{times}", entry.at.readable(), entry.text)
}

/// Escapes text for Markdown. An underscore inside a word needs no escaping.
fn escape_markdown(text: &str) -> String {
    let (mut out, mut is_in_word) = (String::new(), false);
    for found in text.chars() {
        if "\\`*<&#~".contains(found)
            || found == '_' && !is_in_word
            || found == '(' && out.ends_with(']')
        {
            out.push('\\');
        }
        out.push(if found.is_control() { ' ' } else { found });
        is_in_word = found.is_alphanumeric();
    }
    out
}
