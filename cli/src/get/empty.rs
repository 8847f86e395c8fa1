//! The message for an empty result.

use std::collections::BTreeMap;

use super::{Selection, list};
use crate::{args::GetArgs, client::Client, error::CliError, text::grouped};

/// Explains an empty result. With `--status`, it summarises the health of the other resources.
pub(super) async fn message(
    args: &GetArgs,
    selection: &Selection,
    client: &Client,
) -> Result<String, CliError> {
    let Some(wanted) = args.status else { return Ok(no_match_message(args, selection)) };
    let rows = match list(&GetArgs { status: None, ..args.clone() }, selection, client).await {
        Ok(rows) => rows,
        Err(CliError::Api(_)) => return Ok(no_match_message(args, selection)),
        Err(error) => return Err(error),
    };
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for (row, _) in &rows {
        *counts.entry(&row.health_status).or_default() += 1;
    }
    let all = rows.len();
    Ok(match (all, counts.get("HEALTHY").copied().unwrap_or(0)) {
        (0, _) => no_match_message(args, selection),
        (1, 1) => format!("none is {wanted}: the only resource is HEALTHY"),
        (_, healthy) if healthy == all => {
            format!("none is {wanted}: all {} are HEALTHY", grouped(all as u64))
        }
        _ => {
            let others: Vec<String> = counts
                .iter()
                .map(|(status, n)| format!("{} {status}", grouped(*n as u64)))
                .collect();
            format!("none is {wanted}: there are {}", others.join(", "))
        }
    })
}

fn no_match_message(args: &GetArgs, selection: &Selection) -> String {
    let is_narrow = args.selector.is_some() || args.namespace.is_some() || args.status.is_some();
    if is_narrow || matches!(selection, Selection::Type(_)) {
        return "no resource matches; `bellwether get` lists all".to_owned();
    }
    "there are no resources yet; add one with `bellwether add URL`".to_owned()
}
