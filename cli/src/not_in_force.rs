//! `bellwether report not-in-force`: lists what is declared but has no effect.

use api_types::not_in_force::{NotInForceListView, NotInForceView};

use crate::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::decode,
    table::TableView,
};

const PATH: [&str; 4] = ["api", "v1", "analysis", "not-in-force"];

/// Lists what is declared but not in force.
pub async fn run(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let json = client.get(&PATH, &[], &Query::new()).await?.body;
    let list: NotInForceListView = decode(&json)?;
    let names = |_: &_| list.items.iter().map(|one| one.name.clone()).collect();
    output.show(&json, names, |output| {
        if list.items.is_empty() {
            return "Nothing was found that is declared but not in force.\n".to_owned();
        }
        // A reason that is cut off at the edge of the terminal would lose its remedy.
        table(&list.items).render(output.colour, None)
    })?;
    if list.is_partial {
        note("a node did not respond, so the list may be incomplete");
    }
    if list.is_truncated {
        note("there are more entries than are listed");
    }
    Ok(Verdict::Good)
}

fn table(entries: &[NotInForceView]) -> TableView {
    let mut table = TableView::new(&["KIND", "NAME", "TEAM", "REASON"]);
    for NotInForceView { kind, name, reason, has_previous, owner, .. } in entries {
        let team = owner.get("team").map_or("-", String::as_str);
        let previous = if *has_previous { "; its last valid version applies" } else { "" };
        table.row([kind, name, team, &format!("{reason}{previous}")]);
    }
    table
}
