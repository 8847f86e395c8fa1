//! `bellwether schedule`: the verbs for shifts and overrides.

use api_types::{
    alerting::ShiftView,
    on_call::{OverrideRequest, OverrideView, OverridesView, ScheduleShiftsView, UncoveredView},
};
use clap::{ArgGroup, Args, Subcommand};
use model::{Millis, WallTime};
use serde_json::json;

use super::print_list;
use crate::{
    client::{Client, query_of},
    error::{CliError, Verdict},
    objects::{self, Verb, kind::SCHEDULE},
    output::{Output, note},
    rows::{dash, decode, names},
    table::TableView,
    text::{counted, now, printable},
    time::local,
};

const PATH: [&str; 3] = ["api", "v1", "schedules"];
const NO_ONE: &str = "(no one)";

/// `bellwether schedule`.
#[derive(Debug, Clone, Subcommand)]
pub enum ScheduleCommand {
    #[command(flatten)]
    Verb(Verb),
    /// Show who is on call now
    #[command(after_help = "Example:\n  bellwether schedule on-call")]
    OnCall,
    /// Create, list and delete overrides of shifts
    #[command(subcommand, alias = "overrides")]
    Override(OverrideCommand),
    #[command(flatten)]
    Shifts(ShiftsCommand),
}

/// `bellwether schedule override`.
#[derive(Debug, Clone, Subcommand)]
pub enum OverrideCommand {
    /// List the overrides of a schedule that have not ended
    #[command(after_help = "Example:\n  bellwether schedule override list duty")]
    List {
        /// Name of the schedule
        schedule: String,
    },
    /// Put another user or receiver on call for a period
    #[command(
        after_help = "Examples:\n  bellwether schedule override create duty bob --for 8h\n  bellwether schedule override create duty bob --starts '2027-01-09 09:00' --until '2027-01-11 09:00'"
    )]
    Create(OverrideArgs),
    /// Cancel an override
    #[command(after_help = "Example:\n  bellwether schedule override delete duty 3f9c01ab77e2")]
    Delete {
        /// Name of the schedule
        schedule: String,
        /// ID of the override
        id: String,
    },
}

/// `bellwether on-call`, the former name of these verbs.
#[derive(Debug, Clone, Subcommand)]
pub enum OnCallCommand {
    /// Former name of `schedule override create`
    Override(OverrideArgs),
    /// Former name of `schedule override list`
    Overrides { schedule: String },
    /// Former name of `schedule override delete`
    Cancel { schedule: String, id: String },
    #[command(flatten)]
    Shifts(ShiftsCommand),
}

/// The verbs that show the shifts of one schedule.
#[derive(Debug, Clone, Subcommand)]
pub enum ShiftsCommand {
    /// List the coming shifts of a schedule, and its uncovered hours
    #[command(after_help = "Example:\n  bellwether schedule shifts duty --days 30")]
    Shifts {
        /// Name of the schedule
        schedule: String,
        /// Number of days from now
        #[arg(long, default_value_t = 14, value_parser = clap::value_parser!(u16).range(1..=366))]
        days: u16,
    },
    /// Print the URL of a schedule's calendar feed, which works without a token
    #[command(after_help = "Example:\n  bellwether schedule calendar duty --receiver ann")]
    Calendar {
        /// Name of the schedule
        schedule: String,
        /// Only the shifts of this receiver or `user:NAME`
        #[arg(long, value_name = "NAME")]
        receiver: Option<String>,
        /// Replace the URL first; the old one stops working for everyone
        #[arg(long)]
        rotate: bool,
    },
}

/// `bellwether schedule override create`.
#[derive(Debug, Clone, Args)]
#[command(group(ArgGroup::new("end").required(true)))]
pub struct OverrideArgs {
    /// Name of the schedule
    schedule: String,
    /// The receiver or `user:NAME` that is on call instead
    receiver: String,
    /// Start, in local time ("2027-01-31 22:00") or RFC 3339 [default: now]
    #[arg(long, alias = "start", value_name = "TIME", value_parser = crate::time::parse)]
    starts: Option<WallTime>,
    /// Length of the override
    #[arg(long = "for", alias = "duration", value_name = "DURATION", group = "end")]
    lasts: Option<Millis>,
    /// End, in local time or RFC 3339
    #[arg(long, aliases = ["end", "ends"], value_name = "TIME", group = "end", value_parser = crate::time::parse)]
    until: Option<WallTime>,
}

pub(super) async fn run(
    command: Option<&OnCallCommand>,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let command = match command.cloned() {
        None => ScheduleCommand::OnCall,
        Some(OnCallCommand::Shifts(command)) => ScheduleCommand::Shifts(command),
        Some(OnCallCommand::Override(args)) => {
            ScheduleCommand::Override(OverrideCommand::Create(args))
        }
        Some(OnCallCommand::Overrides { schedule }) => {
            ScheduleCommand::Override(OverrideCommand::List { schedule })
        }
        Some(OnCallCommand::Cancel { schedule, id }) => {
            ScheduleCommand::Override(OverrideCommand::Delete { schedule, id })
        }
    };
    run_schedule(&command, client, output).await
}

pub(crate) async fn run_schedule(
    command: &ScheduleCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        ScheduleCommand::Verb(verb) => objects::run_verb(&SCHEDULE, verb, client, output).await,
        ScheduleCommand::OnCall => current(client, output).await,
        ScheduleCommand::Override(command) => match command {
            OverrideCommand::List { schedule } => overrides(schedule, client, output).await,
            OverrideCommand::Create(args) => add_override(args, client, output).await,
            OverrideCommand::Delete { schedule, id } => {
                client.delete(&PATH, &[schedule.as_str(), "overrides", id.as_str()]).await?;
                note("Cancelled the override.");
                Ok(Verdict::Good)
            }
        },
        ScheduleCommand::Shifts(ShiftsCommand::Shifts { schedule, days }) => {
            shifts(schedule, *days, client, output).await
        }
        ScheduleCommand::Shifts(ShiftsCommand::Calendar { schedule, receiver, rotate }) => {
            if *rotate {
                client.post(&PATH, &[schedule.as_str(), "calendar", "rotate"], &Vec::new()).await?;
            }
            calendar(schedule, receiver.as_deref(), client, output).await
        }
    }
}

async fn current(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let all = client.get(&["api", "v1", "on-call"], &[], &Vec::new()).await?.body;
    let mut table = TableView::new(&["SCHEDULE", "ON CALL", "UNTIL", "NEXT"]);
    let shifts: Vec<ShiftView> = decode(&all)?;
    for shift in &shifts {
        let receiver = if shift.receiver.is_empty() { NO_ONE } else { shift.receiver.as_str() };
        table.row([shift.schedule.as_str(), receiver, &shift.until_local, &shift.next]);
        warn_of_gaps(&shift.schedule, &shift.uncovered, 7);
    }
    print_list(
        &all,
        names(&shifts, |shift| &shift.receiver),
        (&table, "No on-call schedule is configured; see `bellwether schedule create --help`."),
        output,
    )
}

fn warn_of_gaps(schedule: &str, gaps: &[UncoveredView], days: u16) {
    let Some(first) = gaps.first() else { return };
    note(&printable(&format!(
        "warning: {schedule} has {} in the next {}, first from {} to {}",
        counted(gaps.len(), "uncovered period"),
        counted(days.into(), "day"),
        local(&first.from),
        local(&first.to)
    )));
}

async fn shifts(
    schedule: &str,
    days: u16,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let query = query_of([("days", Some(days.to_string()))]);
    let body = client.get(&PATH, &[schedule, "shifts"], &query).await?.body;
    let ScheduleShiftsView { items, uncovered, .. } = decode(&body)?;
    let mut table = TableView::new(&["FROM", "TO", "ON CALL", "OVERRIDE"]);
    for shift in &items {
        let receiver = shift.receiver.as_deref().unwrap_or(NO_ONE);
        let (from, to) = (local(&shift.from), local(&shift.to));
        table.row([from.as_str(), &to, receiver, if shift.is_override { "yes" } else { "-" }]);
    }
    let receivers = items.into_iter().filter_map(|shift| shift.receiver).collect();
    output.show_table(&body, receivers, &table)?;
    warn_of_gaps(schedule, &uncovered, days);
    Ok(Verdict::Good)
}

async fn add_override(
    args: &OverrideArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let starts = args.starts.unwrap_or_else(now);
    let ends = args.lasts.map(|span| starts.plus(span)).or(args.until).unwrap_or(starts);
    let request = OverrideRequest {
        // Without `from`, the override starts when the node accepts it, regardless of this machine's clock.
        from: args.starts.map(|starts| starts.to_string()),
        to: ends.to_string(),
        receiver: args.receiver.clone(),
    };
    let path = [&PATH[..], &[args.schedule.as_str(), "overrides"][..]].concat();
    let body = client.create(&path, &json!(request)).await?.body;
    let OverrideView { id, from, to, receiver, .. } = decode(&body)?;
    let line = printable(&format!(
        "{receiver} is on call for {} from {} to {} (override {id})",
        args.schedule,
        local(&from),
        local(&to)
    ));
    output.show(&body, |_| vec![id], |_| line + "\n")?;
    Ok(Verdict::Good)
}

async fn overrides(schedule: &str, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let body = client.get(&PATH, &[schedule, "overrides"], &Vec::new()).await?.body;
    let OverridesView { items } = decode(&body)?;
    let mut table = TableView::new(&["ID", "FROM", "TO", "ON CALL", "BY"]);
    for one in &items {
        table.row([&one.id, &local(&one.from), &local(&one.to), &one.receiver, &dash(&one.by)]);
    }
    print_list(&body, names(&items, |one| &one.id), (&table, "There are no overrides."), output)
}

async fn calendar(
    schedule: &str,
    receiver: Option<&str>,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let body = client.get(&PATH, &[schedule, "shifts"], &Vec::new()).await?.body;
    let ScheduleShiftsView { calendar_url, .. } = decode(&body)?;
    let Some(mut url) = calendar_url.and_then(|url| reqwest::Url::parse(&url).ok()) else {
        let reason = "the node cannot create the URL; check `bellwether cluster status` and retry";
        return Err(CliError::Failed(reason.to_owned()));
    };
    if let Some(receiver) = receiver {
        url.query_pairs_mut().append_pair("receiver", receiver);
    }
    let url = url.to_string();
    output.show(&json!({"calendar_url": url}), |_| vec![url.clone()], |_| format!("{url}\n"))?;
    Ok(Verdict::Good)
}
