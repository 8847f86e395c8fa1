//! `bellwether report coverage`.

mod missed;

use api_types::coverage::CoverageView;

use crate::{
    args::CoverageArgs,
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, format_scalar},
    text::{grouped, percent, printable},
};

/// The API path of coverage.
pub(crate) const PATH: [&str; 3] = ["api", "v1", "coverage"];

/// Shows how many scheduled checks ran.
pub async fn run(
    args: &CoverageArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    if args.missed {
        return missed::list(args, client, output).await;
    }
    let mut query: Query = vec![("since", args.since.to_string())];
    query.extend(args.id.as_ref().map(|id| ("resource_id", id.to_string())));
    let json = client.get(&PATH, &[], &query).await?.body;
    let coverage: CoverageView = decode(&json)?;
    let of = args.id.as_ref().map_or_else(|| "all resources".to_owned(), ToString::to_string);
    output.show(
        &json,
        // In JSON notation, which keeps the decimal point of `1.0`.
        |_| vec![format_scalar(&coverage.uptime_ratio.into())],
        |_| {
            let (from, to) = (&coverage.from, &coverage.to);
            let head =
                format!("Coverage of {of}\n  from {} to {}\n", printable(from), printable(to));
            head + &summary(&coverage)
        },
    )?;
    let CoverageView { expected, ok, failed, .. } = coverage;
    let missed: u64 = coverage.missed.values().sum();
    if expected == ok + failed + missed {
        return Ok(Verdict::Good);
    }
    note(&format!(
        "error: the counts do not add up: {expected} expected, but {ok} ok + {failed} failed + {missed} missed; results were lost"
    ));
    Ok(Verdict::Bad)
}

/// Formats the counts in aligned columns, with the reasons for missed checks.
pub(crate) fn summary(counts: &CoverageView) -> String {
    if counts.expected == 0 {
        return "  no checks were scheduled\n".to_owned();
    }
    let mut lines = vec![
        ("expected".to_owned(), grouped(counts.expected)),
        ("ok".to_owned(), grouped(counts.ok)),
        ("failed".to_owned(), grouped(counts.failed)),
        ("missed".to_owned(), grouped(counts.missed.values().sum())),
    ];
    for (reason, count) in counts.missed.iter().filter(|(_, count)| **count > 0) {
        lines.push((format!("  {}", printable(reason)), grouped(*count)));
    }
    lines.push(("covered".to_owned(), percent(counts.ok + counts.failed, counts.expected)));
    let width = lines.iter().map(|(_, value)| value.len()).max().unwrap_or(0);
    lines.into_iter().map(|(name, value)| format!("  {name:14}{value:>width$}\n")).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rows::fixture;

    #[test]
    fn the_summary_names_every_reason() {
        let coverage = json!({"expected": 10_000, "ok": 9_990, "failed": 5,
            "missed": {"restart": 4, "overload": 0, "takeover": 1}, "uptime_ratio": 0.9995});
        assert_eq!(
            summary(&fixture(&coverage)),
            "  expected       10,000\n\
             \x20 ok              9,990\n\
             \x20 failed              5\n\
             \x20 missed              5\n\
             \x20   restart           4\n\
             \x20   takeover          1\n\
             \x20 covered       99.95 %\n"
        );
        assert_eq!(summary(&fixture(&json!({"expected": 0}))), "  no checks were scheduled\n");
    }
}
