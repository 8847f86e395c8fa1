//! `bellwether incidents`.

use clap::Subcommand;
use model::{Millis, WallTime};
use serde_json::{Value, json};

use super::{lines, listed, texts};
use crate::cli::{
    client::Client,
    error::{CliError, Verdict},
    output::Output,
    rows::{items, text},
    table::TableView,
    text::{age_of, now, printable_lines},
};

const PATH: [&str; 3] = ["api", "v1", "incidents"];

/// What is done with one incident.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum IncidentsCommand {
    /// Show its timeline, impact, runbook and earlier incidents of its cause
    #[command(after_help = "Example:\n  bellwether incidents show 12")]
    Show {
        /// Its number
        id: u64,
    },
    /// Print a report in Markdown
    #[command(after_help = "Example:\n  bellwether incidents report 12 > incident-12.md")]
    Report {
        /// Its number
        id: u64,
    },
    /// Take it: its alerts are neither repeated nor escalated
    #[command(
        visible_alias = "acknowledge",
        after_help = "Example:\n  bellwether incidents ack 12 --for 2h --comment 'replacing the disk'"
    )]
    Ack {
        /// Its number
        id: u64,
        /// What you say of it
        #[arg(long, value_name = "TEXT")]
        comment: Option<String>,
        /// Tell everybody again after this span
        #[arg(long = "for", value_name = "SPAN")]
        lasts: Option<Millis>,
        /// Your name, if the node asks for no credentials
        #[arg(long, env = "USER", value_name = "NAME")]
        by: Option<String>,
    },
    /// Give it back: all who were told of it are told again
    #[command(after_help = "Example:\n  bellwether incidents release 12")]
    Release {
        /// Its number
        id: u64,
    },
}

fn lasted(incident: &Value) -> String {
    age_of(
        text(incident, "started_at"),
        WallTime::parse_rfc3339(text(incident, "ended_at")).unwrap_or_else(now),
    )
}

pub(super) async fn list(
    open: bool,
    limit: u16,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let all = client
        .get(&PATH, &[], &vec![("open", open.to_string()), ("limit", limit.to_string())])
        .await?
        .body;
    let mut table =
        TableView::new(&["ID", "STATE", "SEVERITY", "AGE", "LASTED", "TAKEN BY", "TITLE"]);
    for row in items(&all) {
        let [state, severity, by, title] =
            ["state", "severity", "acknowledged_by", "title"].map(|key| text(row, key));
        table.row([
            &row["id"].to_string(),
            state,
            severity,
            &age_of(text(row, "started_at"), now()),
            &lasted(row),
            by,
            title,
        ]);
    }
    listed(
        &all,
        "id",
        (&table, if open { "No incident is open." } else { "There has been no incident." }),
        output,
    )
}

pub(super) async fn run(
    command: &IncidentsCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let change = async |id: &u64, body: Option<&Value>| {
        client.write(&[&PATH[..], &[&id.to_string()]].concat(), "acknowledgement", body).await
    };
    let answer = match command {
        IncidentsCommand::Show { id } => client.get(&PATH, &[&id.to_string()], &Vec::new()).await?,
        IncidentsCommand::Release { id } => change(id, None).await?,
        IncidentsCommand::Ack { id, comment, lasts, by } => {
            let [by, comment] =
                [by, comment].map(|text| text.as_ref().filter(|text| !text.is_empty()));
            change(id, Some(&json!({"by": by, "comment": comment, "for_seconds": lasts.map(|lasts| lasts.0.div_ceil(1_000))}))).await?
        }
        IncidentsCommand::Report { id } => {
            let report = client
                .text(&[&PATH[..], &[&id.to_string(), "report"]].concat(), &Vec::new())
                .await?;
            return output.print(&printable_lines(&report)).map(|()| Verdict::Good);
        }
    };
    output.show(
        &answer.body,
        |incident| vec![incident["id"].to_string()],
        |_| shown(&answer.body),
    )?;
    Ok(Verdict::Good)
}

fn shown(incident: &Value) -> String {
    let (impact, named) = (
        incident["impact"].as_u64().unwrap_or_default() as usize,
        texts(&incident["affected"], ""),
    );
    let more = if impact > named.len() {
        format!(" and {} more", impact - named.len())
    } else {
        String::new()
    };
    let facts = [
        ("State", format!("{}, for {}", text(incident, "state"), lasted(incident))),
        ("Taken by", text(incident, "acknowledged_by").to_owned()),
        ("Cause", text(incident, "cause").to_owned()),
        ("Affected", named.join(", ") + &more),
        (
            "Notified",
            Some(texts(&incident["notified"], "").join(", "))
                .filter(|all| !all.is_empty())
                .unwrap_or_else(|| "nobody".to_owned()),
        ),
        ("Runbook", text(incident, "runbook").to_owned()),
        (
            "Earlier",
            items(&incident["similar"])
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(", "),
        ),
    ];
    let facts = facts
        .into_iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| format!("{:10}{value}", format!("{name}:")));
    let head = format!("Incident {}: {}", incident["id"], text(incident, "title"));
    lines(
        &[head]
            .into_iter()
            .chain(facts)
            .chain([String::new()])
            .chain(timeline(incident))
            .collect::<Vec<_>>(),
    )
}

pub(super) fn timeline(incident: &Value) -> impl Iterator<Item = String> {
    items(&incident["timeline"]).iter().map(|moment| {
        let times = if moment["times"] == 1 {
            String::new()
        } else {
            format!(" ({} times)", moment["times"])
        };
        format!("  {:.19}Z  {}{times}", text(moment, "at"), text(moment, "text"))
    })
}
