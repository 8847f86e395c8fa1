//! Compatibility with version 0.2.0, which has four calls and recognises them by their first bytes.
//!
//! A new call does not belong here: its subsystem declares the name. This file can go once clusters no longer upgrade
//! node by node from 0.2.0.

/// Runs a `host` check on the node that it names.
pub const HOST_CHECK: &str = "host-check";
/// Runs a check from the region of the node.
pub const REGION_CHECK: &str = "region-check";
/// Queries the bill of a cloud source.
pub const COST: &str = "cost";
/// Copies parts of the TSDB or of the journal.
pub const HISTORY: &str = "history";

pub(super) const NAMES: [&str; 4] = [HOST_CHECK, REGION_CHECK, COST, HISTORY];

/// FOR 0.2.0 PEERS ONLY: names a call that arrived without a name. No other code inspects a body to dispatch it.
pub(crate) fn infer_name(body: &[u8]) -> &'static str {
    let prefixes =
        [("\0history", HISTORY), (r#"{"cost":"#, COST), (r#"{"declared":"#, REGION_CHECK)];
    let found = prefixes.iter().find(|(prefix, _)| body.starts_with(prefix.as_bytes()));
    found.map_or(HOST_CHECK, |(_, name)| name)
}
