//! `bellwether cost`: what clouds charge, and what for nothing.

use clap::Args;
use model::cost::{Day, money};
use serde_json::Value;

use super::{
    args::Format,
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{items, shown, text},
    table::TableView,
};

const COST: [&str; 3] = ["api", "v1", "cost"];
/// The longest bar, in characters.
const BAR: f64 = 24.0;

/// `bellwether cost`.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:\n  \
    bellwether cost                                   this month, by owner\n  \
    bellwether cost --by day --owner shop             what one owner spends each day\n  \
    bellwether cost --by resource --untagged          what nobody pays for\n  \
    bellwether cost --by service --month 2026-11      a former month\n  \
    bellwether cost --waste                           idle, unattached and oversized resources\n  \
    bellwether get budgets                            how the budgets stand\n\n\
    Amounts are effective cost: prepayments and discounts are spread over what they paid for.")]
pub(crate) struct CostArgs {
    /// What each row is about
    #[arg(long, default_value = "owner", value_parser = ["owner", "resource", "day", "service", "account"])]
    by: String,
    /// A month instead of this one, such as 2026-11
    #[arg(long, value_parser = month, conflicts_with_all = ["from", "to"])]
    month: Option<Day>,
    /// The first day, such as 2026-12-01
    #[arg(long, value_name = "DAY")]
    from: Option<Day>,
    /// The last day
    #[arg(long, value_name = "DAY")]
    to: Option<Day>,
    /// Only what this owner has spent
    #[arg(long)]
    owner: Option<String>,
    /// Only what has no owner
    #[arg(long, conflicts_with = "owner")]
    untagged: bool,
    /// Only what this resource has cost
    #[arg(long, value_name = "ID")]
    resource: Option<String>,
    /// List what costs money and does little for it
    #[arg(long, conflicts_with_all = ["by", "month", "from", "to", "owner", "untagged", "resource"])]
    waste: bool,
    /// The most rows
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=5_000))]
    limit: u16,
}

fn month(written: &str) -> Result<Day, &'static str> {
    format!("{written}-01").parse().map_err(|_| "expected a month such as 2026-11")
}

impl CostArgs {
    fn query(&self) -> Query {
        let days = [
            ("from", self.month.or(self.from)),
            ("to", self.month.map(Day::last_of_month).or(self.to)),
        ];
        let texts = [
            ("by", (!self.waste).then(|| self.by.clone())),
            ("owner", self.owner.clone().or_else(|| self.untagged.then(String::new))),
            ("resource", self.resource.clone()),
            ("limit", Some(self.limit.to_string())),
            ("partial", Some("allow".to_owned())),
        ];
        let all =
            days.map(|(name, day)| (name, day.map(|day| day.to_string()))).into_iter().chain(texts);
        all.filter_map(|(name, value)| Some((name, value?))).collect()
    }
}

/// Shows what was asked for. Exits 1 if a source is missing from it.
pub(super) async fn run(
    args: &CostArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let (path, list, key): (&[&str], _, _) =
        if args.waste { (&["waste"], "resources", "resource_id") } else { (&[], "rows", "key") };
    let answer = client.get(&COST, path, &args.query()).await?.body;
    let names = |answer: &Value| {
        items(&answer[list])
            .iter()
            .filter(|row| !row[key].is_null())
            .map(|row| shown(&row[key]))
            .collect()
    };
    let is_for_people = output.format == Format::Table;
    if !(is_for_people && items(&answer[list]).is_empty()) {
        output.show(&answer, names, |output| {
            output.table(&if args.waste { waste(&answer) } else { spent(&answer) })
        })?;
    }
    if is_for_people {
        remarks(&answer, items(&answer[list]).is_empty(), args.waste)
            .iter()
            .for_each(|remark| note(remark));
    }
    let sources = items(&answer["sources"]);
    for source in sources.iter().filter(|source| !source["error"].is_null()) {
        let how = if source["missing"] == true { "is left out" } else { "may be out of date" };
        note(&format!("warning: {} {how}: {}", text(source, "name"), text(source, "error")));
    }
    Ok(if sources.iter().any(|source| source["missing"] == true) {
        Verdict::Bad
    } else {
        Verdict::Good
    })
}

fn spent(answer: &Value) -> TableView {
    let (heading, nameless) = match text(answer, "by") {
        "owner" => ("OWNER", "(untagged)"),
        "resource" => ("RESOURCE", "(no resource)"),
        "day" => ("DAY", ""),
        "service" => ("SERVICE", "(no service)"),
        _ => ("ACCOUNT", "(no account)"),
    };
    let (rows, totals) = (items(&answer["rows"]), items(&answer["totals"]));
    let cost = |row: &Value| row["effective_cost"].as_f64().unwrap_or_default();
    let width =
        rows.iter().chain(totals).map(|row| money(cost(row)).len()).max().unwrap_or_default();
    let mut table = TableView::new(&[heading, "COST", ""]);
    let mut add = |name: &str, row: &Value, bar: &str| {
        table.row([name, &format!("{:>width$} {}", money(cost(row)), text(row, "currency")), bar]);
    };
    for total in totals {
        let own = || rows.iter().filter(|row| row["currency"] == total["currency"]);
        let largest = own().map(cost).fold(0.0, f64::max);
        own().for_each(|row| {
            add(row["key"].as_str().unwrap_or(nameless), row, &bar(cost(row) / largest));
        });
        add("total", total, "");
    }
    table
}

/// A share from 0 to 1, in eighths of a character.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "it is clamped, and NaN becomes 0"
)]
fn bar(share: f64) -> String {
    let eighths = (share.clamp(0.0, 1.0) * BAR * 8.0).round() as usize;
    "█".repeat(eighths / 8) + ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"][eighths % 8]
}

fn waste(answer: &Value) -> TableView {
    let mut table = TableView::new(&["ID", "NAME", "FINDING", "COST/DAY", "REASON"]);
    for one in items(&answer["resources"]) {
        table.row([
            text(one, "resource_id"),
            text(one, "name"),
            text(one, "finding"),
            &amounts(&one["cost_per_day"]),
            text(one, "reason"),
        ]);
    }
    table.row(["total", "", "", &amounts(&answer["cost_per_day"]), ""]);
    table
}

fn amounts(by_currency: &Value) -> String {
    let each = by_currency.as_object().into_iter().flatten();
    let each: Vec<_> = each
        .map(|(currency, amount)| {
            format!("{} {currency}", money(amount.as_f64().unwrap_or_default()))
        })
        .collect();
    if each.is_empty() { "-".to_owned() } else { each.join(", ") }
}

fn remarks(answer: &Value, is_empty: bool, is_waste: bool) -> Vec<String> {
    let days = format!("{} to {}", text(answer, "from"), text(answer, "to"));
    let ends = items(&answer["sources"]).iter().filter_map(|source| {
        Some(format!("{} up to {}", text(source, "name"), source["last_day"].as_str()?))
    });
    let ends = ends.collect::<Vec<_>>().join(", ");
    let first = match (is_waste, is_empty) {
        (true, true) => Some("nothing is known to be idle, unattached or oversized".to_owned()),
        _ if items(&answer["sources"]).is_empty() => {
            Some("no source reads a bill; give a cloud's source the key `cost`".to_owned())
        }
        (true, false) => None,
        (false, _) if ends.is_empty() => None,
        (false, true) => Some(format!("no charges from {days}; the exports have {ends}")),
        (false, false) if answer["provisional"] == true => {
            Some(format!("{days}, provisional until it is invoiced; the exports have {ends}"))
        }
        (false, false) => Some(days),
    };
    first
        .into_iter()
        .chain((answer["truncated"] == true).then(|| "there are more rows; see --limit".to_owned()))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn untagged_cost_is_shown_as_such_and_each_currency_has_its_own_total_and_scale() {
        let row = |key: Option<&str>, currency: &str, cost: f64| json!({"key": key, "currency": currency, "effective_cost": cost});
        let rows = [
            row(Some("shop"), "EUR", 1_200.0),
            row(None, "EUR", 75.0),
            row(Some("shop"), "USD", -3.0),
        ];
        let answer = json!({"by": "owner", "rows": rows, "totals": [row(None, "EUR", 1_275.0), row(None, "USD", -3.0)]});
        let expected = "OWNER       COST\n\
            shop        1,200.00 EUR  ████████████████████████\n\
            (untagged)     75.00 EUR  █▌\n\
            total       1,275.00 EUR\n\
            shop           -3.00 USD\n\
            total          -3.00 USD\n";
        assert_eq!(spent(&answer).render(false, None), expected);
    }
}
