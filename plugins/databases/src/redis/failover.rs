//! Finds out whether a Sentinel could replace its primaries: that needs a quorum, and a replica to promote.
//!
//! `INFO` does not show this, because its counts include the Sentinels and replicas that are down.

use client::{ProbeError, redis::Reply};

use super::{Session, info::Info, rules::SENTINEL_FAILOVER};
use crate::{collection::Collection, rows::number};

/// Each primary takes two commands.
const MAX_PRIMARIES: usize = 100;
/// Sentinel skips a replica whose link has been down for this many times `down-after-milliseconds`.
const STALE_PERIODS: f64 = 10.0;

pub(super) async fn read(
    session: &mut Session<'_>,
    info: &Info<'_>,
) -> Result<Collection, ProbeError> {
    let mut out = Collection::default();
    let primaries = info.numbered("master");
    if info.number("sentinel_masters") == Some(0.0) {
        out.condition(
            SENTINEL_FAILOVER,
            "the Sentinel monitors no primary; run SENTINEL MONITOR".to_owned(),
        );
    }
    if primaries.len() > MAX_PRIMARIES {
        out.cannot_check(SENTINEL_FAILOVER, format!("only {MAX_PRIMARIES} primaries are checked"));
    }
    for (_, primary) in primaries.into_iter().take(MAX_PRIMARIES) {
        let name = primary.text("name");
        for subcommand in ["CKQUORUM", "REPLICAS"] {
            let command = ["SENTINEL", subcommand, name].map(str::as_bytes);
            let reply = session.connection.call(&command, session.budget).await?;
            judge(name, &reply, &mut out);
        }
    }
    Ok(out)
}

/// Evaluates the reply to either command.
pub(super) fn judge(name: &str, reply: &Reply, out: &mut Collection) {
    match reply {
        Reply::Error(error) if error.starts_with("NOQUORUM") => {
            let reason = format!(
                "{name} cannot fail over, because too few Sentinels are reachable for a quorum; check the others"
            );
            out.condition(SENTINEL_FAILOVER, reason).about(name);
        }
        Reply::Error(error) if error.starts_with("NOPERM") => {
            out.cannot_check(
                SENTINEL_FAILOVER,
                "the user needs +sentinel|ckquorum +sentinel|replicas",
            );
        }
        Reply::Error(error) => out.cannot_check(SENTINEL_FAILOVER, error),
        Reply::Array(replicas) if !replicas.iter().any(is_candidate) => {
            let reason = format!(
                "{name} cannot fail over, because no replica can be promoted; check the replicas, their links and their `replica-priority`"
            );
            out.condition(SENTINEL_FAILOVER, reason).about(name);
        }
        _ => {}
    }
}

fn is_candidate(replica: &Reply) -> bool {
    let Reply::Array(fields) = replica else { return false };
    let field = |wanted: &str| {
        fields.chunks(2).find_map(|pair| match pair {
            [Reply::Bulk(name), Reply::Bulk(value)] if name == wanted => Some(value.as_str()),
            _ => None,
        })
    };
    let flags = field("flags").unwrap_or_default();
    let priority = field("slave-priority").or_else(|| field("replica-priority"));
    let link_down = field("master-link-down-time").and_then(number);
    let down_after = field("down-after-milliseconds").and_then(number);
    let is_stale = down_after.is_some_and(|period| link_down > Some(STALE_PERIODS * period));
    !flags.contains("_down")
        && !flags.contains("disconnected")
        && priority != Some("0")
        && !is_stale
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_whose_link_has_long_been_down_cannot_be_promoted() {
        for (link_down, expected) in [("0", true), ("49000", true), ("51000", false)] {
            let fields = ["down-after-milliseconds", "5000", "master-link-down-time", link_down];
            let replica = Reply::Array(fields.map(|text| Reply::Bulk(text.to_owned())).into());
            assert_eq!(is_candidate(&replica), expected);
        }
    }
}
