//! **N**: if a node can see an outage and reach the receiver, the receiver is notified. While there is a quorum, one
//! node's bad network is never paged as the target's outage. After healing, no alert stays open at the receiver.

mod reachability;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use crate::history::{History, LinkPlan, LinkRound, Notification, Site};

pub(crate) use reachability::must_page;

/// Time limit in ms from the start of an outage to its notification, and from healing to the last resolved one.
pub(crate) const DEADLINE_MS: u64 = 120_000;

pub(super) fn violations(history: &History) -> Vec<String> {
    let mut problems = Vec::new();
    for round in &history.link_rounds {
        problems.extend(missing_pages(round, &history.notifications));
        problems.extend(false_pages(&round.plan, &history.notifications));
    }
    problems.extend(open_alerts(&history.notifications));
    problems
}

/// Describes the outages that had to be paged, but were not paged in time and while the links were still cut.
pub(crate) fn missing_pages(round: &LinkRound, notifications: &[Notification]) -> Vec<String> {
    let deadline = round.healed_at.min(round.outages_at + DEADLINE_MS);
    let mut problems = Vec::new();
    for (index, site) in round.plan.sites.iter().enumerate() {
        let is_paged = pages(site, notifications).any(|page| page.at <= deadline);
        if must_page(&round.plan, index) && !is_paged {
            problems.push(format!(
                "{} was down from {} ms, and not paged by {deadline} ms",
                site.id, round.outages_at
            ));
        }
    }
    problems
}

/// Describes the pages for healthy sites that the cut links do not justify.
pub(crate) fn false_pages(plan: &LinkPlan, notifications: &[Notification]) -> Vec<String> {
    let mut problems = Vec::new();
    for (index, site) in plan.sites.iter().enumerate() {
        let is_false = |page: &&Notification| !reachability::may_page(plan, index, page);
        if let Some(page) = pages(site, notifications).find(is_false) {
            problems.push(format!(
                "{} was healthy and reachable, but paged at {} ms: {}",
                site.id, page.at, page.summary
            ));
        }
    }
    problems
}

/// Describes the alerts whose last notification is a firing one, including those about the monitor itself.
pub(crate) fn open_alerts(notifications: &[Notification]) -> Vec<String> {
    let mut latest = BTreeMap::new();
    for notification in notifications {
        latest.insert(&notification.key, notification);
    }
    let open = latest.into_values().filter(|alert| alert.firing);
    open.map(|alert| format!("sent at {} ms and never resolved: {}", alert.at, alert.summary))
        .collect()
}

fn pages<'a>(
    site: &'a Site,
    notifications: &'a [Notification],
) -> impl Iterator<Item = &'a Notification> {
    let critical = notifications.iter().filter(|alert| alert.firing && alert.critical);
    critical.filter(|alert| alert.resource.as_ref() == Some(&site.id))
}
