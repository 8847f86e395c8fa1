//! Uptime over a scripted month, with a manual clock. The node is assembled in-process, because the binary always uses
//! the system clock.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicI64, AtomicU64, Ordering::Relaxed},
    },
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{Client, Config, Node, eventually};
use model::{WallTime, decode::Problems, kind::Table};
use raft::{Clock, Options, Shards, SystemClock};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::support::{WAIT_TIMEOUT, ok_receiver, wait_for_output};

const KINDS: model::Kinds =
    model::Kinds::new(&[model::kind::Kind::of::<checks::push::PushCheck>()]);

/// A manually set wall clock, and the node's total simulated downtime.
struct ManualClock(AtomicI64, AtomicU64, SystemClock);

impl Clock for ManualClock {
    fn wall(&self) -> WallTime {
        WallTime(self.0.load(Relaxed))
    }

    fn boot(&self) -> u64 {
        1
    }

    fn boot_millis(&self) -> u64 {
        self.2.boot_millis() + self.1.load(Relaxed)
    }
}

struct Monitor {
    client: Client,
    /// The source of the pager's settings.
    settings: Arc<std::sync::Mutex<Arc<pager::Settings>>>,
    parts: (CancellationToken, pager::Pager, history::History, Shards),
}

impl Monitor {
    async fn start(directory: &Path, clock: &Arc<ManualClock>) -> Result<Self> {
        let options = Options::on_disk(
            "test",
            2,
            directory.join("data"),
            Arc::new(|reason| panic!("{reason}")),
        );
        let shards = Shards::open(Options { clock: clock.clone(), ..options }).await?;
        let (problems, place) = (Problems::default(), |_: &str, path: &str| path.into());
        let history_settings = history::Settings::decode(
            &Table::defaults(history::KEYS, &problems),
            &history::SettingsContext {
                resolve_path: &place,
                parse_yaml: |_| Ok(Value::Null),
                read_file: &|_, _| Vec::new(),
                find_files: &history::existing_files,
                ec2: |_| Err(String::new()),
                is_prometheus_file: false,
            },
        );
        let history = history::History::start(
            shards.clone(),
            history_settings,
            directory.join("history"),
            1 << 30,
        )?;
        let section = json!({"objectives": [{"name": "shop", "selector": "team=shop", "target_percent": 99.9}]});
        let reading = pager::SettingsContext {
            problems: &problems,
            resolve_path: &place,
            document: &|_, _| Vec::new(),
            find_files: &history::files,
            read_template: &|_| Ok(String::new()),
            receivers: &pager::OtherReceivers::default(),
            default_url: String::new(),
            prometheus: &history::Alerting::default(),
            log_stores: &[],
        };
        let section = Table::new(&pager::KEYS, &section, "", &problems).unwrap();
        let settings = Arc::new(pager::Settings::decode(&section, &reading));
        let settings = Arc::new(std::sync::Mutex::new(settings));
        let source = Arc::clone(&settings);
        let source = Box::new(move || Arc::clone(&source.lock().unwrap()));
        let pager = pager::Pager::start(shards.clone(), history.clone(), source)?;
        let (listener, stop) =
            (tokio::net::TcpListener::bind("127.0.0.1:0").await?, CancellationToken::new());
        let client = Client::new(&format!("http://{}", listener.local_addr()?));
        let pages = json!({"status_pages": [{"name": "shop", "time_zone": "Europe/Berlin", "components": [{"name": "A", "resources": ["host:a"]}]}]});
        let pages = Table::new(&[api::StatusPage::KEY], &pages, "", &problems).unwrap();
        let hooks = api::Hooks::default();
        hooks.status_pages.configure(&api::StatusPage::decode_all(&pages));
        let state = api::ApiState::new(
            shards.clone(),
            api::Hooks { pager: Some(pager.clone()), kinds: KINDS, ..hooks },
        );
        tokio::spawn(api::serve(listener, state, stop.clone()));
        Ok(Self { client, settings, parts: (stop, pager, history, shards) })
    }

    async fn stop(self) {
        let (stop, pager, history, shards) = self.parts;
        stop.cancel();
        pager.stop().await;
        history.stop().await;
        drop((pager, history));
        shards.close_and_unlock().await;
    }
}

/// March 2027 in Berlin has 743 hours, because daylight saving time begins. All times are UTC.
const SCRIPT: [(&str, &str, &str); 17] = [
    ("02-20T00:00", "host:a", "declare"),
    ("02-28T22:00", "host:a", "critical"),
    // Half an hour of this outage falls in March.
    ("02-28T23:30", "host:a", "ok"),
    ("03-05T10:00", "host:a", "warning"),
    ("03-05T14:00", "host:a", "ok"),
    ("03-10T01:00", "host:a", "start work"),
    ("03-10T01:10", "host:a", "critical"),
    ("03-10T03:00", "host:a", "ok"),
    ("03-10T04:00", "host:a", "end work"),
    // 16 days minus two hours of March remain.
    ("03-16T00:00", "host:b", "declare"),
    ("03-20T08:00", "host:b", "critical"),
    ("03-20T09:00", "", "down for two hours"),
    ("03-20T12:00", "host:b", "ok"),
    ("03-31T21:45", "host:a", "critical"),
    ("04-01T06:00", "host:a", "ok"),
    ("04-02T00:00", "host:b", "critical"),
    ("04-02T00:10", "host:a", "ok"),
];

#[tokio::test(flavor = "multi_thread")]
async fn the_uptime_of_a_scripted_month_matches_the_expected_sums() -> Result<()> {
    let at = |time: &str| {
        WallTime::parse_rfc3339(&format!("2027-{time}:00Z")).context("invalid timestamp")
    };
    let (directory, clock) = (
        tempfile::tempdir()?,
        Arc::new(ManualClock(at(SCRIPT[0].0)?.0.into(), 0.into(), SystemClock::default())),
    );
    let mut monitor = Monitor::start(directory.path(), &clock).await?;
    for (time, id, step) in SCRIPT {
        clock.0.store(at(time)?.0, Relaxed);
        let client = &monitor.client;
        match step {
            "declare" => {
                let declaration = json!({"resource_type": "HOST", "name": id, "labels": {"team": "shop"}, "check": {"push": {"ttl": "1d"}}, "failures": 1, "successes": 1});
                client.put(id, &declaration, id).await?.success()?;
                client.observe(id, &json!({"outcome": "ok"})).await?.success()?
            }
            "start work" => client
                .put_maintenance(
                    "work",
                    &json!({"resource_ids": [id], "ends_at": at("03-11T00:00")?}),
                )
                .await?
                .success()?,
            "end work" => client.end_maintenance("work").await?.success()?,
            "down for two hours" => {
                monitor.stop().await;
                clock.0.fetch_add(7_200_000, Relaxed);
                clock.1.fetch_add(7_200_000, Relaxed);
                monitor = Monitor::start(directory.path(), &clock).await?;
                monitor.client.get("/api/v1/uptime/summary").await?
            }
            outcome => client.observe(id, &json!({"outcome": outcome})).await?.success()?,
        };
    }
    let (client, march) = (&monitor.client, "month=2027-03&time_zone=Europe/Berlin");
    // The restart itself takes real time, so allow some tolerance.
    let near = |found: &Value, hours: f64| {
        found.as_f64().is_some_and(|seconds| (seconds - hours * 3_600.0).abs() < 30.0)
    };
    for (id, hours) in [
        ("host:a", [743.0 - 9.75, 4.0, 0.75, 2.0, 3.0]),
        ("host:b", [382.0 - 4.0, 0.0, 2.0, 2.0, 0.0]),
    ] {
        let found =
            client.get(&format!("/api/v1/uptime/{id}/timeline?{march}")).await?.success()?.json();
        let statuses = ["HEALTHY", "WARNING", "CRITICAL", "UNKNOWN", "MAINTENANCE"];
        ensure!(
            statuses
                .iter()
                .zip(hours)
                .all(|(status, hours)| near(&found["seconds"][status], hours)),
            "{found:#}"
        );
    }
    let summary = client
        .get(&format!("/api/v1/uptime/summary?{march}&warning_percent=50&target_percent=99.6"))
        .await?
        .success()?
        .json();
    // Of 1,125 hours, 3 were maintenance and 4 unknown; 2.75 were down, and the 4 in WARNING count half.
    for (name, percent) in [
        ("uptime_percent", 100.0 * (1.0 - 4.75 / 1_118.0)),
        ("coverage_percent", 100.0 * (1.0 - 4.0 / 1_122.0)),
    ] {
        ensure!(
            summary["by_type"]["HOST"][name]
                .as_f64()
                .is_some_and(|found| (found - percent).abs() < 0.002),
            "{summary:#}"
        );
    }
    let objective = &summary["objectives"][0];
    ensure!(
        summary["sla_compliance_percent"] == 50.0
            && near(&objective["budget_seconds"], 1.122)
            && near(&objective["budget_left_seconds"], 1.122 - 2.75),
        "{summary:#}"
    );
    let [page, sheet] =
        ["html", "csv"].map(|format| format!("/api/v1/uptime/report?{march}&format={format}"));
    let (page, sheet) = (client.get(&page).await?.text, client.get(&sheet).await?.text);
    ensure!(
        page.contains("2027-04-01 00:00 CEST")
            && page.contains("missed by 1h3")
            && sheet.contains("\r\nhost:a,HOST,99.898"),
        "{page}\n{sheet}"
    );
    let custom = "/api/v1/uptime/summary?from=2027-02-28T23:00:00Z&to=2027-03-31T22:00:00Z";
    assert_eq!(
        client.get(custom).await?.json()["overall"]["seconds"],
        summary["overall"]["seconds"]
    );
    assert_eq!(client.get(&format!("{custom}&since=1d")).await?.status, 422);
    assert_eq!(client.get("/api/v1/uptime/summary?to=2027-03-31T22:00:00Z").await?.status, 422);
    // The status page splits outages at midnight in its own time zone.
    let status = client.get("/status/shop.json").await?.success()?.json();
    for (index, date, state, percent) in [
        (0, "01-03", "unknown", None),
        (61, "03-05", "degraded", Some(100.0)),
        (66, "03-10", "maintenance", Some(100.0)),
        (87, "03-31", "outage", Some(98.95)),
        (88, "04-01", "outage", Some(66.66)),
    ] {
        let day =
            json!({"date": format!("2027-{date}"), "status": state, "uptime_percent": percent});
        assert_eq!(status["components"][0]["days"][index], day);
    }
    // A ten-minute outage burns the error budget. Reapplying the settings triggers an immediate evaluation.
    *monitor.settings.lock().unwrap() = monitor.parts.1.settings();
    monitor.parts.1.refresh();
    eventually("the error budget alert fires", WAIT_TIMEOUT, async || {
        ensure!(
            client
                .get("/api/v2/alerts?filter=objective=shop&filter=severity=critical")
                .await?
                .text
                .contains("BellwetherErrorBudgetBurn")
        );
        Ok(())
    })
    .await?;
    // A removed resource stays in the reports, also after a restart in the next year.
    client.delete("host:b", "remove").await?.success()?;
    monitor.stop().await;
    clock.0.fetch_add(290 * 86_400_000, Relaxed);
    clock.1.fetch_add(290 * 86_400_000, Relaxed);
    let monitor = Monitor::start(directory.path(), &clock).await?;
    let get = async |path: &str| monitor.client.get(&format!("/api/v1/{path}")).await?.success();
    assert_eq!(get(&format!("uptime/report?{march}&format=csv")).await?.text, sheet);
    let year = get("uptime/host:b/timeline?year=2027").await?.json();
    ensure!(near(&year["seconds"]["CRITICAL"], 2.0 + 1.0 / 6.0), "{year:#}");
    ensure!(!get("uptime/report?year=2027&labels=team=web").await?.text.contains("host:b"));
    monitor.stop().await;
    Ok(())
}

#[tokio::test]
async fn missed_checks_count_as_unknown_although_the_health_never_changed() -> Result<()> {
    let target = ok_receiver()?;
    let resource = json!({"type": "ENDPOINT", "name": "a", "check": {"http": {"url": target.url}}, "interval": "200ms", "timeout": "200ms", "failures": 100, "stale_after": "1h"});
    let mut node = Node::start(&Config::new().shards(1).resource(resource)).await?;
    wait_for_output(&node, &["uptime", "endpoint:a"], "HEALTHY").await?;
    node.kill()?;
    // Bellwether itself is down for this time.
    tokio::time::sleep(std::time::Duration::from_secs(3)).await;
    node.launch().await?;
    eventually("the timeline shows the outage", WAIT_TIMEOUT, async || {
        let found = node
            .client()
            .get("/api/v1/uptime/endpoint:a/timeline?since=1h")
            .await?
            .success()?
            .json();
        let is_it = |span: &Value| {
            span["reason"] == "not checked" && span["duration_seconds"].as_f64() > Some(2.5)
        };
        ensure!(
            found["timeline"].as_array().is_some_and(|all| all.iter().any(is_it))
                && found["uptime_percent"] == 100.0,
            "{found:#}"
        );
        Ok(())
    })
    .await
}

#[tokio::test]
async fn a_token_with_a_selector_sees_only_its_own_removed_resources() -> Result<()> {
    let node = Node::start(&Config::new().shards(1).extra("auth: {}")).await?;
    let admin = node.client().with_token(&node.token(&["--role", "admin", "admin"])?)?;
    let declaration = json!({"type": "HOST", "name": "a", "labels": {"team": "shop"}, "check": {"push": {"ttl": "1d"}}});
    for round in ["first", "second"] {
        admin.put("host:a", &declaration, round).await?.success()?;
        admin.observe("host:a", &json!({"outcome": "ok"})).await?.success()?;
        admin.delete("host:a", &format!("end-{round}")).await?.success()?;
    }
    for (team, status, rows) in [("shop", 200, 1), ("web", 404, 0)] {
        let token =
            node.token(&["--role", "viewer", "--selector", &format!("team={team}"), team])?;
        let client = node.client().with_token(&token)?;
        assert_eq!(client.get("/api/v1/uptime/host:a/timeline").await?.status, status);
        let report = client.get("/api/v1/uptime/report?format=csv").await?.success()?;
        assert_eq!(report.text.matches("\nhost:a,").count(), rows);
    }
    Ok(())
}
