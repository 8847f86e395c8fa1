//! Row 2: two of three nodes are killed at once. The survivor must reject requests that need a quorum, state the age of
//! its stale reads, and report that it is not ready.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::{Client, HttpResponse, cluster::name};
use rand::RngExt;
use serde_json::json;

use crate::{
    history::{Minority, MinorityRequest, Moment, RequestKind},
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(super) const MAJORITY: Scenario = Scenario {
    row: 2,
    name: "majority-kill",
    fault: "two of three nodes are killed at once, and started 1 to 4 s later",
    nodes: 3,
    begin: |_| Ok(Box::new(MajorityKill)),
    ..Scenario::DEFAULTS
};

const LIST: &str = "/api/v1/infrastructure/resources?limit=5000";
const PAUSE: Duration = Duration::from_millis(50);
/// Requests in the first this many ms may reach a leader that has not noticed the loss of quorum and holds them until
/// their outcome is known. They get a short timeout and are retried.
const EARLY_PHASE_MS: u64 = 1_000;
const EARLY_TIMEOUT_MS: u64 = 700;

pub(super) struct MajorityKill;

impl Fault for MajorityKill {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let alone = testbed.any_but(&[])?;
            let span = testbed.random().random_range(1_000..4_000);
            testbed.record_fault(format!("kill -9 of all but {} for {span} ms", name(alone)));
            let others: Vec<usize> = (0..3).filter(|n| *n != alone).collect();
            others.iter().try_for_each(|n| testbed.kill_at(*n))?;
            // The survivor keeps probing its shards until it notices the loss of quorum.
            testbed.record_leader_change();
            let minority = probe_survivor(testbed, alone, span).await;
            testbed.history.minorities.push(minority);
            testbed.sample()?;
            others.iter().try_for_each(|n| testbed.begin_start_at(*n))?;
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}

/// Sends every kind of request to the survivor repeatedly.
async fn probe_survivor(testbed: &Testbed, alone: usize, span: u64) -> Minority {
    let from = testbed.now();
    let client = testbed.nodes()[alone].client();
    let survivor =
        Survivor { arena: testbed, client, early: from + EARLY_PHASE_MS, end: from + span };
    let (unready, fresh, stale, written) = tokio::join!(
        survivor.unready(),
        survivor.send_repeatedly(RequestKind::Fresh),
        survivor.send_repeatedly(RequestKind::Stale),
        survivor.send_repeatedly(RequestKind::Write),
    );
    let minority_request = [fresh, stale, written].concat();
    Minority { node: name(alone), from, until: testbed.now(), unready, asked: minority_request }
}

struct Survivor<'a> {
    arena: &'a Testbed,
    client: Client,
    early: Moment,
    end: Moment,
}

impl Survivor<'_> {
    /// Returns a client for the next request, or `None` if the time is up.
    async fn next_client(&self) -> Option<Client> {
        tokio::time::sleep(PAUSE).await;
        let now = self.arena.now();
        let left = self.end.saturating_sub(now);
        let left = if now < self.early { left.min(EARLY_TIMEOUT_MS) } else { left };
        (left > 0).then(|| self.client.with_timeout(Duration::from_millis(left)))
    }

    async fn unready(&self) -> Option<Moment> {
        while let Some(client) = self.next_client().await {
            let ready = client.get("/readyz").await;
            if ready.is_ok_and(|response| response.status.as_u16() == 503) {
                return Some(self.arena.now());
            }
        }
        None
    }

    /// Sends one kind of request until the time is up, and returns those that got a response.
    async fn send_repeatedly(&self, what: RequestKind) -> Vec<MinorityRequest> {
        let mut all = Vec::new();
        while let Some(client) = self.next_client().await {
            let at = self.arena.now();
            let response = send_request(&client, what, at).await;
            let responded = self.arena.now();
            if let Ok(response) = response {
                let (status, age) = (response.status.as_u16(), age(&response));
                all.push(MinorityRequest { what, at, answered: responded, status, age });
            }
        }
        all
    }
}

async fn send_request(client: &Client, what: RequestKind, at: Moment) -> Result<HttpResponse> {
    match what {
        RequestKind::Fresh => client.get(LIST).await,
        RequestKind::Stale => client.get(&format!("{LIST}&consistency=stale")).await,
        RequestKind::Write => {
            let body = json!({
                "type": "SERVICE", "name": "late", "labels": {"at": at.to_string()},
                "check": {"push": {"ttl": "1h"}},
            });
            client.put("push:late", &body, &format!("late-{at}")).await
        }
    }
}

fn age(response: &HttpResponse) -> Option<u64> {
    let header = response.header("bellwether-consistency")?;
    header.strip_prefix("stale; age=")?.strip_suffix("ms")?.parse().ok()
}
