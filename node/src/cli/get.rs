//! `bellwether get`.

mod listed;
mod none;
mod wanted;

use model::{ResourceId, decode::nearest};
use reqwest::StatusCode;
use serde_json::{Value, json};

use super::{
    args::{Format, GetArgs},
    client::{Client, Query, RESOURCES},
    error::{CliError, Refusal, Verdict},
    follow::follow,
    output::{Output, note},
    rows::{Resource, decode, decode_each, names},
    text::{cut, printable},
};
use wanted::Wanted;

/// The maximum number of rows per page.
const PAGE: &str = "5000";

/// The parsed `TYPE|ID` argument.
enum What {
    All,
    Type(Wanted),
    One(ResourceId),
}

impl What {
    /// Returns true if the selection includes this id.
    fn has(&self, id: &str) -> bool {
        match self {
            Self::All => true,
            Self::Type(wanted) => wanted.has(id),
            Self::One(one) => one.as_str() == id,
        }
    }
}

/// Lists resources.
pub(super) async fn run(
    args: &GetArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let what = what(args.what.as_deref())?;
    let filtered = args.selector.is_some() || args.namespace.is_some() || args.status.is_some();
    if let What::One(id) = &what
        && filtered
    {
        return Err(CliError::Usage(not_filtered(id)));
    }
    if args.watch {
        return watch(args, &what, client, output).await;
    }
    let (rows, value): (Vec<Resource>, _) = match &what {
        What::One(id) => {
            let one = one(id, client).await?;
            (vec![decode(&one)?], one)
        }
        What::All | What::Type(_) => {
            let (rows, json) = list(args, &what, client).await?.into_iter().unzip();
            (rows, Value::Array(json))
        }
    };
    if rows.is_empty() && output.format == Format::Table {
        note(&none::told(args, &what, client).await?);
    } else {
        let table = match what {
            What::Type(_) => listed::of_type(&rows),
            What::All | What::One(_) => listed::table(&rows),
        };
        output.show(
            &value,
            |_| names(&rows, |row| &row.resource_id),
            |output| output.table(&table),
        )?;
    }
    // An empty selection is probably a mistake, so it does not count as healthy.
    let healthy = !rows.is_empty()
        && rows.iter().all(|row| row.health_status == "HEALTHY" && row.stale_since.is_none());
    Ok(if args.exit_status && !healthy { Verdict::Bad } else { Verdict::Good })
}

/// Fetches all pages of the selected resources.
async fn list(
    args: &GetArgs,
    what: &What,
    client: &Client,
) -> Result<Vec<(Resource, Value)>, CliError> {
    let mut query = filters(args, what);
    query.push(("limit", PAGE.to_owned()));
    let mut rows =
        decode_each::<Resource>(client.list(&RESOURCES, &[], &query, usize::MAX).await?)?;
    rows.retain(|(row, _)| what.has(&row.resource_id));
    Ok(rows)
}

/// Returns the error for an id that is combined with a filter. The id may be a misspelt type.
fn not_filtered(id: &ResourceId) -> String {
    let known: Vec<&str> = wanted::known().collect();
    match nearest(id.as_str(), &known) {
        hint if hint.starts_with(", did") && !id.as_str().contains(':') => {
            format!("there is no type `{id}`{hint}")
        }
        _ => "an id selects one resource; omit --selector, --namespace and --status".to_owned(),
    }
}

/// Fetches one resource. If it does not exist, the error suggests the nearest id.
pub(super) async fn one(id: &ResourceId, client: &Client) -> Result<Value, CliError> {
    match client.get(&RESOURCES, &[id.as_str()], &Query::new()).await {
        Ok(answer) => Ok(answer.body),
        Err(CliError::Refused(refusal)) if refusal.status == StatusCode::NOT_FOUND => {
            Err(CliError::Refused(with_hint(id, refusal, client).await))
        }
        Err(error) => Err(error),
    }
}

async fn with_hint(id: &ResourceId, refusal: Refusal, client: &Client) -> Refusal {
    let query = vec![("limit", PAGE.to_owned())];
    let first_page = client.get(&RESOURCES, &[], &query).await;
    let rows: Vec<Resource> = first_page.and_then(|page| decode(&page.body)).unwrap_or_default();
    let mut known: Vec<&str> = wanted::known().collect();
    known.splice(0..0, rows.iter().map(|row| &*row.resource_id));
    let hint = nearest(id.as_str(), &known);
    let hint = if hint.starts_with(", did") { hint } else { "; `bellwether get` lists all".into() };
    Refusal { detail: format!("there is no resource `{id}`{hint}"), ..refusal }
}

fn what(argument: Option<&str>) -> Result<What, CliError> {
    let Some(argument) = argument.filter(|argument| *argument != "all") else {
        return Ok(What::All);
    };
    if let Some(wanted) = Wanted::named(argument) {
        return Ok(What::Type(wanted));
    }
    argument.parse().map(What::One).map_err(|e: model::ids::InvalidId| {
        CliError::Usage(format!("{argument:?} is neither a resource type nor an id: {e}"))
    })
}

fn filters(args: &GetArgs, what: &What) -> Query {
    let mut query = Query::new();
    if let What::Type(wanted) = what {
        query.push(("resource_type", wanted.resource_type.to_string()));
    }
    let flags = [("labels", args.selector.clone()), ("namespace", args.namespace.clone())];
    query.extend(flags.into_iter().filter_map(|(name, value)| Some((name, value?))));
    query.extend(args.status.map(|status| ("health_status", status.to_string())));
    query
}

async fn watch(
    args: &GetArgs,
    what: &What,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    if let What::One(id) = what {
        one(id, client).await?;
    }
    follow(client, &filters(args, what), None, |change| {
        let resource: Resource = decode(&change.data)?;
        let id = &resource.resource_id;
        // The watch has no filter by id.
        if !what.has(id) {
            return Ok(());
        }
        let mut row = change.data;
        // Add the event kind, so that scripts can detect removals.
        if let Some(row) = row.as_object_mut() {
            row.insert("event".to_owned(), json!(change.kind));
        }
        output.show_one(&row, id, |output| line(output, &change.kind, &resource))
    })
    .await?;
    Ok(Verdict::Good)
}

fn line(output: &Output, kind: &str, row: &Resource) -> String {
    // For a row that was removed or no longer matches the filter, this is the last known health.
    let health = output.status(&row.health_status, 11);
    let id = printable(&row.resource_id);
    let time = row.last_updated.to_string();
    let start = format!("{time:24}  {kind:10}  ");
    let reason = printable(&row.reason);
    let used = start.chars().count() + 11 + 2 + id.chars().count().max(32) + 2;
    let room = output.width.map_or(usize::MAX, |width| width.saturating_sub(used).max(10));
    format!("{start}{health}  {id:32}  {}\n", cut(&reason, room)).trim_end().to_owned() + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::rows::fixture;

    #[test]
    fn what_names_no_type_is_an_id_or_a_mistake() {
        assert!(matches!(what(Some("pods")), Ok(What::Type(_))));
        assert!(matches!(what(Some("host:n1")), Ok(What::One(_))));
        assert!(matches!(what(Some("a b")), Err(CliError::Usage(_))));
        let told = |id: &str| not_filtered(&id.parse().unwrap());
        assert_eq!(told("deploymnt"), "there is no type `deploymnt`, did you mean `deployment`?");
        assert!(told("host:n1").starts_with("an id selects one resource"));
    }

    #[test]
    fn a_line_of_a_watch_fits_the_terminal() {
        let row = json!({"resource_id": "host:n1", "health_status": "WARNING",
            "last_updated": "2026-11-21T10:00:00.000Z", "reason": "r".repeat(200)});
        let output = Output { format: Format::Table, colour: false, width: Some(100) };
        let line = line(&output, "transition", &fixture(&row));
        assert!(line.chars().count() <= 101, "{line}");
        assert!(line.contains("WARNING      host:n1 "), "{line}");
    }
}
