//! `bellwether action`.

mod args;
mod format;
pub(crate) mod start;

use api_types::actions::{ActionListView, ActionRunListView, ActionRunView};
pub use args::ActionsCommand;
use args::{DecisionArgs, HistoryArgs};
use model::ResourceId;
use serde_json::json;

use crate::{
    alerting::print_list,
    client::{Client, Query, query_of},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, names},
};

const ACTIONS: [&str; 3] = ["api", "v1", "actions"];
const RUNS: [&str; 3] = ["api", "v1", "action-runs"];

/// Runs a subcommand of `actions`.
pub async fn run(
    command: &ActionsCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let (verb, author, message) = match command {
        ActionsCommand::List { resource } => return list(resource.as_ref(), client, output).await,
        ActionsCommand::Run(args) => return start::run(args, client, output).await,
        ActionsCommand::Approve(args) => return decide("approve", args, client, output).await,
        ActionsCommand::Reject(args) => return decide("reject", args, client, output).await,
        ActionsCommand::History(HistoryArgs { run: Some(id), .. }) => {
            return show(*id, client, output).await;
        }
        ActionsCommand::History(args) => return history(args, client, output).await,
        ActionsCommand::Stop(author) => (
            "stop",
            author,
            "All actions are stopped until an administrator runs `bellwether action resume`.\n",
        ),
        ActionsCommand::Resume(author) => ("resume", author, "Actions are resumed.\n"),
    };
    client.create(&[&ACTIONS[..], &[verb]].concat(), &author.body()).await?;
    output.show(&json!({"stopped": verb == "stop"}), |_| Vec::new(), |_| message.to_owned())?;
    Ok(Verdict::Good)
}

async fn list(
    resource: Option<&ResourceId>,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let query = Query::from_iter(resource.map(|id| ("resource", id.to_string())));
    let json = client.get(&ACTIONS, &[], &query).await?.body;
    let ActionListView { stopped, items } = decode(&json)?;
    if let Some(stop) = &stopped {
        note(&format::stopped(stop));
    }
    let if_empty = match resource {
        Some(_) => "No action applies to this resource.",
        None => "No actions are configured; see `bellwether explain actions`.",
    };
    print_list(
        &json,
        names(&items, |action| &action.name),
        (&format::actions(&items), if_empty),
        output,
    )
}

/// Approves or rejects each run. An error for one, which may have just expired, does not skip the others.
async fn decide(
    verb: &str,
    args: &DecisionArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let (mut decided, mut verdict) = (Vec::new(), Ok(Verdict::Good));
    for id in args.runs.iter().map(u64::to_string) {
        match client.create(&[&RUNS[..], &[&id, verb]].concat(), &args.author.body()).await {
            Ok(response) => decided.push(response.body),
            Err(CliError::Api(error)) => {
                note(&format!("error: cannot {verb} run {id}: {error}"));
                verdict = Ok(Verdict::Bad);
            }
            Err(error) => {
                verdict = Err(error);
                break;
            }
        }
    }
    let json = json!({"items": decided});
    let ActionRunListView { items } = decode(&json)?;
    output.show(&json, |_| format::ids(&items), |_| format::details(&items))?;
    verdict
}

async fn show(id: u64, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let json = client.get(&RUNS, &[&id.to_string()], &Query::new()).await?.body;
    let runs: [ActionRunView; 1] = [decode(&json)?];
    output.show(&json, |_| format::ids(&runs), |_| format::details(&runs))?;
    Ok(Verdict::Good)
}

async fn history(
    args: &HistoryArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let query = query_of([
        ("action", args.action.clone()),
        ("resource", args.resource.as_ref().map(ToString::to_string)),
        ("incident", args.incident.map(|number| number.to_string())),
        ("state", args.state.clone()),
        ("limit", Some(args.limit.to_string())),
    ]);
    let json = client.get(&RUNS, &[], &query).await?.body;
    let ActionRunListView { items } = decode(&json)?;
    print_list(
        &json,
        format::ids(&items),
        (&format::runs(&items), "No stored run matches."),
        output,
    )
}
