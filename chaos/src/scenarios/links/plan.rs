//! Draws the cut links and the outages of a round.
//!
//! Invariant: every plan has a cut link and an outage that must be paged, so no round passes without testing anything.

use harness::cluster::name;
use rand::{RngExt, rngs::StdRng, seq::SliceRandom};

use crate::{
    history::{Cut, LinkFault, LinkPlan, Outage, Remote, Site},
    invariants::notified::must_page,
};

/// Number of sites. Every second one has an outage.
pub(super) const SITES: usize = 8;
const SITE_CUT_PROBABILITY: f64 = 0.3;
const RECEIVER_CUT_PROBABILITY: f64 = 0.4;
const FLAP_PROBABILITY: f64 = 0.25;
const FAULTS: [LinkFault; 5] = [
    LinkFault::DropBoth,
    LinkFault::DropInbound,
    LinkFault::DropOutbound,
    LinkFault::Refuse,
    LinkFault::NoRoute,
];

pub(super) fn draw(random: &mut StdRng, nodes: usize, round: u32) -> LinkPlan {
    loop {
        let sites = (0..SITES).map(|index| site(random, round, index)).collect();
        let mut cuts = cuts_between_nodes(random, nodes);
        for node in 0..nodes {
            cuts.extend(outbound_cuts(random, node));
        }
        let plan = LinkPlan { nodes, sites, cuts };
        if !plan.cuts.is_empty() && (0..SITES).any(|site| must_page(&plan, site)) {
            return plan;
        }
    }
}

/// Describes a cut for the list of faults.
pub(super) fn describe(plan: &LinkPlan, cut: &Cut) -> String {
    let remote = match cut.remote {
        Remote::Node(node) => name(node),
        Remote::Site(site) => plan.sites[site].id.clone(),
        Remote::Receiver => "the receiver".to_owned(),
    };
    let link = format!("{} to {remote}: {:?}", name(cut.node), cut.fault);
    match cut.flaps_every {
        Some(period) => format!("{link}, flapping every {period} ms"),
        None => link,
    }
}

fn site(random: &mut StdRng, round: u32, index: usize) -> Site {
    let outage = match index % 4 {
        0 => Some(Outage::ServerError),
        2 => Some(Outage::Unreachable(fault(random))),
        _ => None,
    };
    Site { id: format!("endpoint:round{round}-site{index}"), outage }
}

/// Draws the number of cuts first. With one draw per link, five nodes would hardly ever lose their quorum.
fn cuts_between_nodes(random: &mut StdRng, nodes: usize) -> Vec<Cut> {
    let mut cuts = Vec::new();
    for one in 0..nodes {
        for other in 0..one {
            let mut ends = [one, other];
            ends.shuffle(random);
            cuts.push(cut(random, ends[0], Remote::Node(ends[1])));
        }
    }
    cuts.shuffle(random);
    cuts.truncate(random.random_range(0..=cuts.len()));
    cuts
}

fn outbound_cuts(random: &mut StdRng, node: usize) -> Vec<Cut> {
    let mut cuts = Vec::new();
    if random.random_bool(RECEIVER_CUT_PROBABILITY) {
        cuts.push(cut(random, node, Remote::Receiver));
    }
    for site in 0..SITES {
        if random.random_bool(SITE_CUT_PROBABILITY) {
            cuts.push(cut(random, node, Remote::Site(site)));
        }
    }
    cuts
}

fn cut(random: &mut StdRng, node: usize, remote: Remote) -> Cut {
    let flaps = random.random_bool(FLAP_PROBABILITY);
    let flaps_every = flaps.then(|| random.random_range(2_000..10_000));
    Cut { node, remote, fault: fault(random), flaps_every }
}

fn fault(random: &mut StdRng) -> LinkFault {
    FAULTS[random.random_range(0..FAULTS.len())]
}
