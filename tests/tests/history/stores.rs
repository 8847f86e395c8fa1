//! Three nodes with a real external store: the cost of more series, and the samples and pages across failures.

mod load;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, Write},
    net::Ipv4Addr,
    path::Path,
    time::Duration,
};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Cluster, Config, Method, Wait,
    cluster::leader_of_meta,
    history::{Api, Engine, ExternalStore, now},
    receiver::{Receiver, Reply},
};
use serde_json::json;

use crate::support::api;
use load::{Exporter, Pusher, TARGETS, raw_values};

/// The nodes keep their defaults, with which an outage takes more than a minute to page.
const WAIT: Wait = Wait::up_to(Duration::from_secs(180)).every(Duration::from_secs(1));
const FEW_SERIES: usize = 20;
const MANY_SERIES: usize = 10 * FEW_SERIES;
/// The number of scrapes in one measurement, which then takes 20 s.
const MEASURED_SCRAPES: usize = 10 * TARGETS;
/// A sample's four random bytes would reach two followers and three disks, so this is at most a quarter of its cost.
const MAX_BYTES_PER_SAMPLE: f64 = 2.0;
const STORE_FIRING: &str = "BellwetherExternalHistoryFailing firing";
const STORE_RESOLVED: &str = "BellwetherExternalHistoryFailing resolved";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Thanos; run `make test-integration AREA=stores`"]
async fn integration_stores_thanos_bypasses_raft_and_its_outage_pages_once() -> Result<()> {
    run(Engine::Thanos).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs VictoriaMetrics; run `make test-integration AREA=stores`"]
async fn integration_stores_victoria_metrics_bypasses_raft_and_its_outage_pages_once() -> Result<()>
{
    run(Engine::VictoriaMetrics).await
}

async fn run(engine: Engine) -> Result<()> {
    let Some(store) = ExternalStore::start(engine).await? else { return Ok(()) };
    let mut scenario = Scenario::start(engine, store).await?;
    scenario.multiply_series().await?;
    if scenario.store.receivers.len() > 1 {
        scenario.kill_one_receiver().await?;
    }
    scenario.kill_all_receivers().await?;
    scenario.kill_the_leader().await?;

    // Without this, rules that never ran again would pass.
    scenario.exporter.set_series_per_target(0);
    scenario.wait_for_page("Present resolved").await?;
    scenario.wait_for_page("Absent firing").await
}

struct Scenario {
    engine: Engine,
    pusher: Pusher,
    cluster: Cluster,
    reader: Api,
    store: ExternalStore,
    exporter: Exporter,
    pager: Receiver,
}

/// Sums over all nodes.
#[derive(Debug, Default)]
struct Cost {
    peer_bytes: f64,
    /// The Raft logs, the state and the local history.
    disk_bytes: f64,
    queue_bytes: f64,
    local_series: f64,
}

impl Scenario {
    async fn start(engine: Engine, store: ExternalStore) -> Result<Self> {
        let exporter = Exporter::start(0)?;
        let pager = Receiver::listen(Ipv4Addr::LOCALHOST.into(), |_| Reply::of(200, ""))?;
        let history =
            json!({"external": store.settings(), "scrape_configs": exporter.scrape_configs()});
        let alerts = json!({
            "receivers": [{"name": "ops", "webhook_configs": [{"url": pager.url, "send_resolved": true}]}],
            "route": {"receiver": "ops", "group_by": ["alertname"], "group_wait": "0s", "group_interval": "1s"},
        });
        let config =
            Config::new().shards(2).extra(&format!("history: {history}\nalerts: {alerts}"));
        let cluster = Cluster::start(3, &config).await?;
        // While leaders move, two nodes can scrape for the same timestamp, and the store keeps one of the responses.
        exporter.set_series_per_target(FEW_SERIES);
        let pusher = Pusher::start(cluster.nodes.iter().map(api).collect());
        let reader = api(&cluster.nodes[0]);
        let scenario = Self { engine, pusher, cluster, reader, store, exporter, pager };
        scenario.wait_for_new_samples().await?;

        // The range is shorter than the outage, so a rule that ran before the queues are empty would find nothing.
        let group = json!({"interval": "2s", "rules": [
            {"alert": "Present", "expr": r#"count(count_over_time(load{id="0"}[20s])) > 0"#},
            {"alert": "Absent", "expr": r#"absent(count_over_time(load{id="0"}[20s]))"#},
        ]});
        let client = scenario.cluster.nodes[0].client();
        client
            .send(Method::PUT, "/api/v1/rule-groups/load", &[], Some(group.to_string()))
            .await?
            .success()?;
        scenario.wait_for_page("Present firing").await?;
        Ok(scenario)
    }

    async fn multiply_series(&self) -> Result<()> {
        let few = self.measure(FEW_SERIES).await?;
        let many = self.measure(MANY_SERIES).await?;
        let added_samples = (MANY_SERIES - FEW_SERIES) * MEASURED_SCRAPES;
        let tolerance = MAX_BYTES_PER_SAMPLE * added_samples as f64;
        ensure!(many.peer_bytes < few.peer_bytes + tolerance, "Raft traffic has grown");
        ensure!(many.disk_bytes < few.disk_bytes + tolerance, "the disks fill faster");
        ensure!(many.local_series < few.local_series + MANY_SERIES as f64, "series are local");
        Ok(())
    }

    async fn kill_one_receiver(&mut self) -> Result<()> {
        self.store.receivers[0].kill()?;
        self.wait_for_scrapes(MEASURED_SCRAPES).await?;
        self.count_samples("one receiver killed", 0).await?;
        self.expect_pages(&["Present firing"])
    }

    async fn kill_all_receivers(&mut self) -> Result<()> {
        self.store.receivers.iter_mut().try_for_each(|receiver| receiver.kill())?;
        let in_flight = self.pusher.sent();
        self.wait_for_scrapes(2 * MEASURED_SCRAPES).await?;
        self.wait_for_page(STORE_FIRING).await?;
        let last = self.pusher.acknowledged().pop_last();
        ensure!(last <= Some(in_flight), "a push was acknowledged without a store");
        let query = self.reader.post_form("query", &[("query", "count(load)")]).await?;
        ensure!(query.status == 503, "a query hides the outage: {}", query.text);
        ensure!(self.reader.value("sum(up)").await? == TARGETS as f64, "the targets look down");

        for receiver in &mut self.store.receivers {
            receiver.launch().await?;
        }
        self.wait_for_page(STORE_RESOLVED).await?;
        self.count_samples("all receivers killed", 0).await?;
        self.expect_pages(&["Present firing", STORE_FIRING, STORE_RESOLVED])
    }

    async fn kill_the_leader(&mut self) -> Result<()> {
        let leader = leader_of_meta(&self.cluster.nodes[0].client()).await?;
        self.cluster.nodes[leader].kill()?;
        self.reader = api(&self.cluster.nodes[(leader + 1) % 3]);
        self.wait_for_scrapes(2 * MEASURED_SCRAPES).await?;
        // The node may have died with one scrape of each of its targets.
        self.count_samples("the leader killed", TARGETS).await?;
        self.expect_pages(&["Present firing", STORE_FIRING, STORE_RESOLVED])
    }

    /// Returns the growth during [`MEASURED_SCRAPES`], and the final size of the queues and number of series.
    async fn measure(&self, series_per_target: usize) -> Result<Cost> {
        self.exporter.set_series_per_target(series_per_target);
        self.wait_for_scrapes(TARGETS).await?;
        let before = self.totals().await?;
        self.wait_for_scrapes(MEASURED_SCRAPES).await?;
        let mut cost = self.totals().await?;
        cost.peer_bytes -= before.peer_bytes;
        cost.disk_bytes -= before.disk_bytes;
        let series = series_per_target * TARGETS;
        self.print(&format!("{series} series, {MEASURED_SCRAPES} scrapes: {cost:.0?}"))?;
        Ok(cost)
    }

    async fn totals(&self) -> Result<Cost> {
        let mut total = Cost::default();
        for node in &self.cluster.nodes {
            let metrics = node.client().metrics().await?;
            total.peer_bytes += metrics.sum("bellwether_peer_sent_bytes_total", "");
            total.local_series += metrics.sum("bellwether_history_series", "");
            let size = |name| size_of_files(&node.data_dir().join(name)) as f64;
            total.disk_bytes += size("raft") + size("history");
            total.queue_bytes += size("history-queue");
        }
        ensure!(total.peer_bytes > 0.0 && total.disk_bytes > 0.0, "nothing is measured");
        Ok(total)
    }

    /// Checks that every sample since the start is stored once.
    async fn count_samples(&self, step: &str, max_lost_scrapes: usize) -> Result<()> {
        let scrapes = self.exporter.scrapes();
        let acknowledged = self.pusher.acknowledged();
        let sent = self.pusher.sent();
        self.wait_for_new_samples().await?;
        let count = async || {
            let scraped = self.exporter.count(&self.reader, scrapes).await?;
            let stored = BTreeSet::from_iter(raw_values(&self.reader, "pushed").await?);
            anyhow::Ok((scraped, &acknowledged - &stored))
        };
        let (scraped, lost) = WAIT.until("the samples are readable", count).await?;
        self.print(&format!(
            "{step}: {scraped:?}; {sent} pushes, {} acknowledged, {} of them lost",
            acknowledged.len(),
            lost.len()
        ))?;
        ensure!(scraped.incomplete.len() <= max_lost_scrapes, "scraped samples are lost");
        ensure!(scraped.duplicates == 0, "scraped samples are stored twice");
        ensure!(lost.is_empty(), "acknowledged pushes are lost: {lost:?}");
        Ok(())
    }

    async fn wait_for_scrapes(&self, count: usize) -> Result<()> {
        let wanted = self.exporter.scrapes() + count;
        let poll = async || (self.exporter.scrapes() >= wanted).then_some(()).ok_or("too few");
        Wait::up_to(WAIT.limit).until("the targets are scraped", poll).await
    }

    /// Waits until the store has a new sample of each target, and a new push.
    async fn wait_for_new_samples(&self) -> Result<()> {
        let query = format!(
            r#"count(load{{id="0"}} >= {} or pushed > {})"#,
            self.exporter.scrapes(),
            self.pusher.sent()
        );
        WAIT.until("new samples are stored", async || {
            let found = self.store.api.query(&query, now()).await?;
            ensure!(found[0]["value"][1] == json!((TARGETS + 1).to_string()), "found {found}");
            Ok(())
        })
        .await
    }

    /// Counts the notifications by `ALERT STATUS`.
    fn pages(&self) -> BTreeMap<String, usize> {
        let mut pages = BTreeMap::new();
        for call in self.pager.calls("/") {
            let words = [&call.body["groupLabels"]["alertname"], &call.body["status"]];
            let page = words.map(|word| word.as_str().unwrap_or("?")).join(" ");
            *pages.entry(page).or_default() += 1;
        }
        pages
    }

    async fn wait_for_page(&self, page: &str) -> Result<()> {
        WAIT.until(page, async || {
            ensure!(self.pages().contains_key(page), "the pages are {:?}", self.pages());
            Ok(())
        })
        .await
    }

    /// Checks that each of these pages was sent once, and no other, except about the killed node.
    fn expect_pages(&self, expected: &[&str]) -> Result<()> {
        let mut pages = self.pages();
        self.print(&format!("pages so far: {pages:?}"))?;
        pages.retain(|page, _| !page.starts_with("BellwetherNodeDown"));
        let expected: BTreeMap<_, _> = expected.iter().map(|page| (page.to_string(), 1)).collect();
        ensure!(pages == expected, "expected the pages {expected:?}");
        Ok(())
    }

    /// Prints a line even if the test passes.
    fn print(&self, line: &str) -> io::Result<()> {
        writeln!(io::stderr(), "{:?}: {line}", self.engine)
    }
}

/// Ignores errors, because the node deletes files meanwhile.
fn size_of_files(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| size_of_files(&entry.path())).sum(),
        Err(_) => fs::metadata(path).map_or(0, |file| file.len()),
    }
}
