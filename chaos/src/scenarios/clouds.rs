//! Row 19: a cloud API throttles, fails, returns bad responses or hangs, while the node that polls it is killed. All
//! resources in the three clouds stay healthy and present throughout.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::{
    Client,
    clouds::{ACCOUNTS, Cloud, Clouds, Fault as Wrong, PROJECT, Rule, SUBSCRIPTION, World},
    component, eventually,
};
use rand::RngExt;
use serde_json::{Value, json};
use tokio::{runtime::Handle, task::block_in_place};

use super::leader_kill::{kill_and_restart, source_leader};
use crate::{
    history::{Object, Objects},
    mechanism::Mechanism,
    scenario::{Fault, Scenario},
    testbed::Testbed,
    workload::Workload,
};

pub(super) const CLOUDS: Scenario = Scenario {
    row: 19,
    name: "clouds",
    fault: "a cloud API throttles, fails, truncates responses or hangs, and the node that polls it is killed",
    invariants: "AEPLCMUF",
    nodes: 3,
    // The cloud mocks also need CPU.
    workload: Workload::LIGHT,
    needs: &[Mechanism { name: "clouds", probe }],
    begin: |site| {
        let clouds = block_in_place(|| Handle::current().block_on(start()))?;
        for node in site.nodes.iter_mut() {
            clouds.environment().iter().for_each(|(name, value)| node.launcher().set(name, value));
        }
        Ok(Box::new(CloudFault { clouds, discovered: BTreeMap::new() }))
    },
    ..Scenario::DEFAULTS
};

const WAIT_TIMEOUT: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// The faults, used in turn, each with true if it makes every list call fail. Their count is not a multiple of 3, so
/// each is injected into each cloud.
const FAULTS: [(Wrong, bool); 11] = [
    (Wrong::Dark, true),
    (Wrong::Throttled, true),
    (Wrong::EndsEarly, false),
    (Wrong::CutOff, true),
    (Wrong::Expired, false),
    (Wrong::ErrorInside, true),
    (Wrong::Revoked, true),
    (Wrong::Strange, false),
    (Wrong::Disabled, true),
    (Wrong::ClockOff, false),
    (Wrong::Broken, true),
];

fn probe() -> Result<(), String> {
    ["moto", "gcplocal"].into_iter().try_for_each(|name| {
        component::find_blocking(name).map(drop).map_err(|reason| reason.to_string())
    })
}

async fn start() -> Result<Clouds> {
    let clouds = Clouds::start(Clouds::available().await?).await?;
    clouds.populate().await?;
    Ok(clouds)
}

struct CloudFault {
    clouds: Clouds,
    /// The ids of all cloud resources, each with its cloud and region.
    discovered: BTreeMap<String, (Cloud, String)>,
}

impl Fault for CloudFault {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            if self.discovered.is_empty() {
                self.discovered = declare(&testbed.node().client()).await?;
            }
            let turn =
                testbed.round() as usize + usize::from(testbed.history.seed.to_le_bytes()[0]);
            self.inject(testbed, Cloud::ALL[turn % 3], &FAULTS[turn % FAULTS.len()]).await?;
            self.clouds.proxy.set([]);
            let there = self
                .discovered
                .keys()
                .map(|id| (id.clone(), Object { well: Some(true), reborn: false }))
                .collect();
            let accounts =
                ACCOUNTS.into_iter().chain([PROJECT, SUBSCRIPTION]).map(str::to_owned).collect();
            testbed.history.objects =
                Some(Objects { source: "clouds".to_owned(), accounts, there });
            let all_healthy = self.discovered.keys().map(|id| (id.clone(), "HEALTHY")).collect();
            until(testbed, "the clouds are healed", &all_healthy).await
        }
        .boxed()
    }
}

impl CloudFault {
    async fn inject(
        &self,
        testbed: &mut Testbed,
        cloud: Cloud,
        (fault, blocks_listing): &(Wrong, bool),
    ) -> Result<()> {
        let region = if cloud == Cloud::Aws && *blocks_listing { "us-east-1" } else { "" };
        let what = format!("{fault:?} at {cloud:?} {region}");
        let rule = Rule::new(cloud, fault.clone()).only(region);
        // Truncate only once: a resource that is missing from two complete lists is removed.
        let instances =
            ["Action=DescribeInstances", "europe-west1-b/instances", "compute/virtualmachines'"]
                [cloud as usize];
        let rule = if *fault == Wrong::EndsEarly { rule.only(instances).times(1) } else { rule };
        let (_, watcher) =
            (self.clouds.proxy.take_count(), source_leader(testbed, cloud.kind()).await?);
        testbed.record_fault(&what);
        self.clouds.proxy.set([rule]);
        let moment = testbed.random().random_range(0..4_000);
        testbed.run(Duration::from_millis(moment)).await?;
        kill_and_restart(testbed, watcher).await?;
        if *blocks_listing {
            let is_affected = |(of, at): &(Cloud, String)| *of == cloud && at.contains(region);
            let expected = self.discovered.iter().map(|(id, location)| {
                (id.clone(), if is_affected(location) { "UNKNOWN" } else { "HEALTHY" })
            });
            until(testbed, &what, &expected.collect()).await?;
        } else {
            testbed.run(Duration::from_secs(6)).await?;
        }
        ensure!(self.clouds.proxy.take_count().faulted > 0, "{what} affected no API call");
        Ok(())
    }
}

/// Declares the sources and waits until they have discovered everything.
async fn declare(client: &Client) -> Result<BTreeMap<String, (Cloud, String)>> {
    let mut discovered = BTreeMap::new();
    for (cloud, size) in Cloud::ALL.into_iter().zip(World::SIZES) {
        let (id, check) = (
            format!("source:{}", cloud.kind()),
            Clouds::source(cloud, &json!({"refresh": "2s", "ttl": "12s"})),
        );
        client
            .put_until_acknowledged(
                &id,
                &json!({"type": "SERVICE", "name": cloud.kind(), "check": check}),
                &id,
                WAIT_TIMEOUT,
            )
            .await?;
        let rows = eventually("the source has discovered everything", WAIT_TIMEOUT, async || {
            let rows = client.list(&format!("managed_by={id}")).await?;
            ensure!(rows.len() == size, "{id} has discovered {} of {size} resources", rows.len());
            Ok::<_, anyhow::Error>(rows)
        });
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        discovered.extend(
            rows.await?
                .iter()
                .map(|row| (text(&row["resource_id"]), (cloud, text(&row["region"])))),
        );
    }
    Ok(discovered)
}

/// Waits until all resources have the expected health or the wait times out, and records their health.
async fn until(
    testbed: &mut Testbed,
    under: &str,
    expected: &BTreeMap<String, &str>,
) -> Result<()> {
    let (client, started_at) = (testbed.node().client(), Instant::now());
    let is_expected = |row: &Value| {
        row["resource_id"]
            .as_str()
            .and_then(|id| expected.get(id))
            .is_some_and(|status| row["health_status"] == *status)
    };
    while started_at.elapsed() < WAIT_TIMEOUT
        && !client.list("labels=cloud").await.is_ok_and(|rows| rows.iter().all(is_expected))
    {
        testbed.run(POLL_INTERVAL).await?;
    }
    testbed.record_health(under, expected).await
}
