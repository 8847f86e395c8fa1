//! Renders the evidence report with the tables and the quoting of the uptime report.

use std::collections::BTreeMap;

use api_types::{
    evidence::{EvidenceRecord, EvidenceReport, EvidenceTopic},
    findings::{Finding, FindingException, State},
};
use status::{escape_html, uptime::report::table};

use crate::csv_fields;

/// About 20 printed pages. The CSV has all findings.
const MAX_FINDINGS_ON_PAGE: usize = 300;
/// A long detail would otherwise squeeze the other columns until their words break.
const STYLE: &str = "<style>table { font-size: .85rem } th { overflow-wrap: normal } \
                     section td { min-width: 6em } section td:first-child { width: 30% }</style>";

/// Renders a row for each pair of control and evidence, followed by the records behind them.
#[must_use]
pub fn csv(report: &EvidenceReport) -> String {
    let mut text = String::new();
    let mut row = |fields: [&str; 7]| text += &(csv_fields(fields) + "\r\n");
    row(["section", "framework", "control", "evidence", "subject", "result", "detail"]);
    for note in &report.notes {
        row(["note", "", "", "", "", "", note]);
    }
    for ((framework, control), topics) in by_control(report) {
        for one in topics.iter().flat_map(|topic| &topic.evidence) {
            row([
                "control",
                framework,
                control,
                &one.id,
                &format!("Looked for: {}", one.title),
                one.result.as_str(),
                &one.detail,
            ]);
        }
    }
    for one in &report.findings {
        row(["finding", "", "", &one.rule, &subject(one), one.state.as_str(), &describe(one)]);
    }
    for one in &report.exceptions {
        row([
            "exception",
            "",
            "",
            &one.rule,
            one.name.as_deref().unwrap_or_default(),
            "",
            &justify(one),
        ]);
    }
    for one in &report.accounts {
        row(["account", "", "", "access", &one.name, "", &one.detail]);
    }
    for one in &report.audit_logs {
        row(["audit_log", "", "", "audit-chain", &one.name, "", &one.detail]);
    }
    text
}

/// Renders the body of the HTML page, with that of the uptime report as an appendix.
#[must_use]
pub fn page(report: &EvidenceReport, uptime: &str) -> String {
    let mut html = format!("{STYLE}<section>");
    for note in &report.notes {
        html += &format!("<p>{}</p>\n", escape_html(note));
    }
    let controls = by_control(report).into_iter().map(|((framework, control), topics)| {
        let titles: Vec<_> = topics.iter().map(|topic| topic.title.as_str()).collect();
        let evidence = || topics.iter().flat_map(|topic| &topic.evidence);
        let counts = State::ALL
            .map(|state| evidence().filter(|one| one.result == state).count().to_string());
        [format!("{framework} {control}"), titles.join(", ")].into_iter().chain(counts).collect()
    });
    html +=
        &table("Evidence by control", &[&["Control", "Topics"], &State::ALL.map(label)], controls);
    for topic in &report.topics {
        let rows = topic.evidence.iter().map(|one| {
            vec![
                format!("{} ({})", one.title, one.id),
                label(one.result).to_owned(),
                one.detail.clone(),
            ]
        });
        html += &table(&escape_html(&topic.title), &[&["Looked for", "Result", "Detail"]], rows);
    }
    let title = match report.findings.len() {
        ..=MAX_FINDINGS_ON_PAGE => "Current findings".to_owned(),
        all => {
            format!("Current findings: the first {MAX_FINDINGS_ON_PAGE} of the {all} in the CSV")
        }
    };
    let findings = report.findings.iter().take(MAX_FINDINGS_ON_PAGE);
    let rows = findings.map(|one| {
        vec![subject(one), one.rule.clone(), label(one.state).to_owned(), describe(one)]
    });
    html += &table(&title, &[&["Resource", "Rule", "Result", "Detail"]], rows);
    let exceptions = report.exceptions.iter();
    let rows = exceptions
        .map(|one| vec![one.name.clone().unwrap_or_default(), one.rule.clone(), justify(one)]);
    html += &table("Exceptions", &[&["Name", "Rule", "Detail"]], rows);
    let cells = |one: &EvidenceRecord| vec![one.name.clone(), one.detail.clone()];
    html += &table("Accounts", &[&["Name", "Detail"]], report.accounts.iter().map(cells));
    html +=
        &table("Verified audit logs", &[&["Log", "Detail"]], report.audit_logs.iter().map(cells));
    html + "</section><h1>Uptime</h1>" + uptime
}

/// Groups the topics by framework and control number.
fn by_control(report: &EvidenceReport) -> BTreeMap<(&str, &str), Vec<&EvidenceTopic>> {
    let mut controls = BTreeMap::<_, Vec<_>>::new();
    for topic in &report.topics {
        for (framework, numbers) in &topic.controls {
            for number in numbers {
                controls.entry((framework.as_str(), number.as_str())).or_default().push(topic);
            }
        }
    }
    controls
}

const fn label(state: State) -> &'static str {
    match state {
        State::Fail => "Fail",
        State::NotAssessed => "Not assessed",
        State::Excepted => "Excepted",
        State::Pass => "Pass",
    }
}

fn subject(finding: &Finding) -> String {
    format!("{} {}", finding.resource_id, finding.subject).trim_end().to_owned()
}

fn describe(finding: &Finding) -> String {
    let mut parts = vec![format!("{}: {}", finding.severity.as_str(), finding.evidence)];
    parts.extend(finding.first_seen.as_ref().map(|time| format!("since {time}")));
    parts.extend(finding.stale.as_ref().map(|reason| format!("not assessed again: {reason}")));
    parts.extend(finding.exception.as_ref().map(justify));
    parts.join("; ")
}

fn justify(exception: &FindingException) -> String {
    let until = exception.expires.as_deref().unwrap_or("further notice");
    format!("accepted by {} until {until}: {}", exception.owner, exception.reason)
}
