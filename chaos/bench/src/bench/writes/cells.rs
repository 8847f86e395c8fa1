//! The workloads of one side in one pair: a fresh server, then each workload in turn.

use std::{path::Path, time::Duration};

use anyhow::Result;

use super::{
    clients::{Put, Streamed, Unary, check_etcd},
    layout::Acknowledged,
    server::Ours,
};
use crate::{
    load::{Client, Pace, drive},
    peer::etcd::Etcd,
    plan::Plan,
};

/// Client counts to measure.
pub(super) const CLIENTS: [usize; 3] = [1, 64, 1_000];
/// The number of groups that is compared with etcd.
pub(super) const USUAL: u32 = 16;
/// Group counts to measure.
pub(super) const GROUPS: [u32; 3] = [1, USUAL, 64];

const SPAN: Duration = Duration::from_millis(1_200);
const WARM_UP: Duration = Duration::from_millis(300);

/// How writes are sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Way {
    /// One call per write.
    Unary,
    /// One stream per client.
    Streamed,
    /// One call per write, at a fixed rate.
    Paced,
}

/// One workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Cell {
    pub(super) way: Way,
    pub(super) clients: usize,
    /// Number of Bellwether's Raft groups. etcd has one.
    pub(super) groups: u32,
}

/// Results of one workload.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sample {
    pub(super) writes_per_second: f64,
    pub(super) p50_ms: f64,
    pub(super) p99_ms: f64,
    pub(super) syncs_per_second: f64,
    pub(super) kept_up: f64,
}

/// All workloads of one side in one pair.
pub(super) type Cells = Vec<(Cell, Sample)>;

/// Open-loop rates, indexed like [`CLIENTS`].
#[derive(Debug, Clone, Copy)]
pub(super) struct Rates(pub(super) [f64; 3]);

impl Rates {
    /// Returns half the throughput of the slower side.
    pub(super) fn of(ours: [f64; 3], peer: Option<[f64; 3]>) -> Self {
        let peer = peer.unwrap_or([f64::INFINITY; 3]);
        Self(std::array::from_fn(|n| ours[n].min(peer[n]) / 2.0))
    }

    fn pace(&self, cell: Cell) -> Pace {
        let place = CLIENTS.iter().position(|n| *n == cell.clients);
        match (cell.way, place) {
            (Way::Paced, Some(place)) => Pace::Open(self.0[place]),
            _ => Pace::Closed,
        }
    }
}

/// Returns the workloads for a group count: all of them for [`USUAL`], a subset otherwise.
fn workloads(groups: u32) -> Vec<Cell> {
    let cell = |way, clients| Cell { way, clients, groups };
    let mut cells: Vec<Cell> = CLIENTS.map(|n| cell(Way::Unary, n)).into();
    cells.push(cell(Way::Streamed, 1_000));
    if groups == USUAL {
        cells.extend(CLIENTS.map(|n| cell(Way::Paced, n)));
        cells.extend([1, 64].map(|n| cell(Way::Streamed, n)));
    }
    cells
}

/// Runs Bellwether with each group count.
pub(super) async fn ours(plan: &Plan, rates: &Rates) -> Result<Cells> {
    let mut cells = Cells::new();
    for groups in GROUPS {
        let server = Ours::start(&[], groups, plan.directory("ours")?).await?;
        cells.extend(each_of_ours(&server, plan, groups, rates).await?);
    }
    Ok(cells)
}

/// Runs one etcd member.
pub(super) async fn etcd(plan: &Plan, program: &Path, rates: &Rates) -> Result<Cells> {
    each_of_etcd(&Etcd::start(program, plan.directory("etcd")?).await?, plan, rates).await
}

/// Runs each workload against Bellwether with `groups` groups.
pub(super) async fn each_of_ours(
    server: &Ours,
    plan: &Plan,
    groups: u32,
    rates: &Rates,
) -> Result<Cells> {
    let mut cells = Cells::new();
    for cell in workloads(groups) {
        cells.push((cell, of_ours(server, cell, rates.pace(cell), plan.span(SPAN)).await?));
    }
    Ok(cells)
}

/// Runs each workload against an etcd member. Unary only, because etcd has no streaming writes.
pub(super) async fn each_of_etcd(server: &Etcd, plan: &Plan, rates: &Rates) -> Result<Cells> {
    let mut cells = Cells::new();
    for cell in workloads(USUAL).into_iter().filter(|cell| cell.way != Way::Streamed) {
        cells.push((cell, of_etcd(server, cell, rates.pace(cell), plan.span(SPAN)).await?));
    }
    Ok(cells)
}

/// Measures Bellwether's closed-loop unary throughput, indexed like [`CLIENTS`].
pub(super) async fn closed_unary(server: &Ours, plan: &Plan) -> Result<[f64; 3]> {
    let mut found = [0.0; 3];
    for (rate, clients) in found.iter_mut().zip(CLIENTS) {
        let cell = Cell { way: Way::Unary, clients, groups: USUAL };
        *rate = of_ours(server, cell, Pace::Closed, plan.span(SPAN)).await?.writes_per_second;
    }
    Ok(found)
}

/// Measures an etcd member's closed-loop throughput, indexed like [`CLIENTS`].
pub(super) async fn closed_etcd(server: &Etcd, plan: &Plan) -> Result<[f64; 3]> {
    let mut found = [0.0; 3];
    for (rate, clients) in found.iter_mut().zip(CLIENTS) {
        let cell = Cell { way: Way::Unary, clients, groups: USUAL };
        *rate = of_etcd(server, cell, Pace::Closed, plan.span(SPAN)).await?.writes_per_second;
    }
    Ok(found)
}

/// Runs one workload against a running Bellwether server.
pub(super) async fn of_ours(
    server: &Ours,
    cell: Cell,
    pace: Pace,
    span: Duration,
) -> Result<Sample> {
    let acknowledged = Acknowledged::new();
    let before = server.stats().await?.syncs;
    let sample = match cell.way {
        Way::Unary | Way::Paced => {
            sample(Unary::clients(server, cell.clients, &acknowledged)?, pace, span).await?
        }
        Way::Streamed => {
            let clients = Streamed::clients(server, cell.clients, &acknowledged).await?;
            sample(clients, pace, span).await?
        }
    };
    let syncs = server.stats().await?.syncs - before;
    server.check(&acknowledged).await?;
    Ok(with_syncs(sample, syncs, span))
}

/// Runs one workload against a running etcd member.
pub(super) async fn of_etcd(
    server: &Etcd,
    cell: Cell,
    pace: Pace,
    span: Duration,
) -> Result<Sample> {
    let acknowledged = Acknowledged::new();
    let before = server.log_syncs().await?;
    let clients = Put::clients(server, cell.clients, &acknowledged)?;
    let sample = sample(clients, pace, span).await?;
    let syncs = server.log_syncs().await? - before;
    check_etcd(server, &acknowledged).await?;
    Ok(with_syncs(sample, syncs, span))
}

async fn sample<C: Client>(clients: Vec<C>, pace: Pace, span: Duration) -> Result<Sample> {
    let load = drive(clients, pace, WARM_UP, span).await?;
    Ok(Sample {
        writes_per_second: load.rate(),
        p50_ms: load.quantile_ms(0.5),
        p99_ms: load.quantile_ms(0.99),
        syncs_per_second: 0.0,
        kept_up: load.kept_up,
    })
}

/// Adds the sync rate. Syncs are counted over both the warm-up and the measurement window.
#[expect(clippy::cast_precision_loss, reason = "sync counts are far below 2^53")]
fn with_syncs(sample: Sample, syncs: u64, span: Duration) -> Sample {
    let seconds = (WARM_UP + span).as_secs_f64();
    Sample { syncs_per_second: syncs as f64 / seconds, ..sample }
}
