//! Recommendations from series that are sent by remote write.

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{
    Client, Config, Node, eventually,
    history::{Api, now},
};
use serde_json::{Value, json};
use series::{Datum, Labels, NAME};
use wire::remote_write::Message;

const PATH: &str = "/api/v1/analysis/recommendations";
const TIMEOUT: Duration = Duration::from_secs(120);
const MIB: f64 = 1_048_576.0;
const STEP: i64 = 600_000;
/// The hours of a series, counted from its start 48 hours ago.
type Hours = (i64, i64);
const ALL: Hours = (0, 48);

struct Series {
    message: Message,
    end: i64,
}

impl Series {
    /// Adds a function of the hour. `labels` is a list such as `a=b,c=d`.
    fn add(&mut self, name: &str, labels: &str, (from, to): Hours, value: impl Fn(f64) -> f64) {
        let own = labels.split(',').filter_map(|pair| pair.split_once('='));
        let labels =
            Labels::of(own.chain([(NAME, name), ("cluster", "prod"), ("namespace", "web")]));
        for step in from * 6..=to * 6 {
            let time = self.end - (48 * 6 - step) * STEP;
            self.message.push(labels.view(), time, &Datum::Float(value(step as f64 / 6.0)));
        }
    }

    fn owner(&mut self, name: &str, object: &str, (kind, owner): (&str, &str), hours: Hours) {
        self.add(name, &format!("{object},owner_kind={kind},owner_name={owner}"), hours, |_| 1.0);
    }

    /// Adds a pod that requests one core, and whose memory request is its limit.
    fn pod(&mut self, pod: &str, owner: (&str, &str), hours: Hours, mebibytes: f64) {
        self.owner("kube_pod_owner", &format!("pod={pod}"), owner, hours);
        let labels = |resource| format!("pod={pod},container=app,resource={resource}");
        self.add("kube_pod_container_resource_requests", &labels("cpu"), hours, |_| 1.0);
        for name in ["kube_pod_container_resource_requests", "kube_pod_container_resource_limits"] {
            self.add(name, &labels("memory"), hours, |_| mebibytes * MIB);
        }
    }

    /// Adds a usage of 0.2 cores and the given memory.
    fn usage(&mut self, pod: &str, hours: Hours, mebibytes: impl Fn(f64) -> f64) {
        let labels = format!("pod={pod},container=app");
        self.add("container_cpu_usage_seconds_total", &labels, hours, |hour| hour * 720.0);
        self.add("container_memory_working_set_bytes", &labels, hours, |hour| {
            mebibytes(hour) * MIB
        });
    }
}

fn add_workloads(series: &mut Series) {
    for (set, hours, request, used) in
        [("shop-1", (0, 40), 4_096.0, 400.0), ("shop-2", (40, 48), 2_048.0, 100.0)]
    {
        series.owner(
            "kube_replicaset_owner",
            &format!("replicaset={set}"),
            ("Deployment", "shop"),
            hours,
        );
        series.pod(&format!("{set}-a"), ("ReplicaSet", set), hours, request);
        series.usage(&format!("{set}-a"), hours, |_| used);
    }
    series.add(
        "kube_pod_container_resource_requests",
        "pod=shop-2-a,container=istio-proxy,resource=cpu",
        (40, 48),
        |_| 1.0,
    );
    series.owner("kube_job_owner", "job_name=report-1", ("CronJob", "report"), (47, 48));
    series.pod("report-1-a", ("Job", "report-1"), (47, 48), 64.0);
    let killed = "pod=report-1-a,container=app,reason=OOMKilled";
    series.add("kube_pod_container_status_last_terminated_reason", killed, (47, 48), |_| 1.0);
    for (name, hours) in [("scaled", ALL), ("new", (46, 48)), ("deleted", (0, 40))] {
        series.pod(&format!("{name}-0"), ("StatefulSet", name), hours, 1_024.0);
        series.usage(&format!("{name}-0"), hours, |_| 200.0);
    }
    series.owner("kube_replicaset_owner", "replicaset=canary-1", ("Rollout", "canary"), ALL);
    series.pod("canary-1-a", ("ReplicaSet", "canary-1"), ALL, 1_024.0);
    series.usage("canary-1-a", ALL, |_| 200.0);
    for (name, labels, value) in [
        ("resource_limits", "container=seed,resource=memory", 64.0 * MIB),
        ("status_terminated_reason", "container=seed,reason=OOMKilled", 1.0),
        ("resource_limits", "container=wait,resource=memory", 64.0 * MIB),
    ] {
        let name = format!("kube_pod_init_container_{name}");
        series.add(&name, &format!("pod=report-1-a,{labels}"), (47, 48), |_| value);
    }
    let target =
        "horizontalpodautoscaler=h,scaletargetref_kind=StatefulSet,scaletargetref_name=scaled";
    series.add("kube_horizontalpodautoscaler_info", target, ALL, |_| 1.0);
    let metric = "horizontalpodautoscaler=h,metric_name=cpu";
    series.add("kube_horizontalpodautoscaler_spec_target_metric", metric, ALL, |_| 80.0);
}

fn add_failures(series: &mut Series) {
    series.pod("leak", ("Node", "n1"), ALL, 1_000.0);
    series.usage("leak", ALL, |hour| 320.0 + hour * 10.0);
    let restarts =
        |hour| [16.0, 32.0, 40.0, 44.0, 46.0].iter().filter(|at| **at <= hour).count() as f64;
    series.add(
        "kube_pod_container_status_restarts_total",
        "pod=crash,container=app",
        ALL,
        restarts,
    );
    for (device, per_hour) in [("sda", 0.0), ("sdb", 0.25)] {
        let labels = format!(
            "instance=nas,device={device},attribute_name=Reallocated_Sector_Ct,attribute_value_type=raw"
        );
        series.add("smartctl_device_attribute", &labels, ALL, |hour| (hour * per_hour).floor());
    }
    // After a reboot, the name `sdc` means a drive whose defects are old.
    series.add("smartctl_device", "instance=nas,device=sdc,serial_number=A", (0, 24), |_| 1.0);
    series.add("smartctl_device", "instance=nas,device=sdc,serial_number=B", (24, 48), |_| 1.0);
    let defects = |hour| if hour <= 24.0 { 0.0 } else { 30.0 };
    series.add("smartctl_scsi_grown_defect_list", "instance=nas,device=sdc", ALL, defects);
}

/// Starts a node, and returns it with the body of a remote write request.
async fn start(extra: &str, add: fn(&mut Series)) -> Result<(Node, Vec<u8>)> {
    let config = format!("history: {{ late: 3d }}\nanalysis: {{ interval: 1s }}\n{extra}");
    let mut series = Series { message: Message::default(), end: now() };
    add(&mut series);
    Ok((Node::start(&Config::new().shards(2).extra(&config)).await?, series.message.body()))
}

async fn list(client: &Client, query: &str, count: usize) -> Result<Vec<Value>> {
    eventually("the recommendations are computed", TIMEOUT, async || {
        let body = client.get(&format!("{PATH}?{query}")).await?.success()?.json();
        ensure!(body["total"] == count && body["computed_at"].is_string(), "{body}");
        Ok(body["recommendations"].as_array().cloned().unwrap_or_default())
    })
    .await
}

fn column<'a>(all: &'a [Value], key: &str) -> Vec<&'a str> {
    all.iter().filter_map(|one| one[key].as_str()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_are_recommended_per_workload_as_kubectl_commands() -> Result<()> {
    let (node, body) = start("", add_workloads).await?;
    Api::at(&node.address()).write(&body).await?;
    let all = list(&node.client(), "kind=requests", 5).await?;
    assert_eq!(
        column(&all, "subject"),
        [
            "cronjob/report",
            "deployment/shop",
            "rollout/canary",
            "statefulset/scaled",
            "statefulset/new"
        ]
    );
    assert_eq!(
        column(&all, "finding"),
        ["oom_killed", "too_high", "too_high", "too_high", "not_enough_data"]
    );
    let memory = json!({"container": "app", "field": "requests.memory", "current": "2Gi", "recommended": "464Mi"});
    assert_eq!(all[1]["changes"][1], memory, "the peak is of the old pod, the request of the new");
    let expected = [
        r#"kubectl patch cronjob/report --namespace=web --patch '{"spec":{"jobTemplate":{"spec":{"template":{"spec":{"containers":[{"name":"app","resources":{"limits":{"memory":"168Mi"},"requests":{"memory":"168Mi"}}}],"initContainers":[{"name":"seed","resources":{"limits":{"memory":"168Mi"},"requests":{"memory":"168Mi"}}}]}}}}}}'"#,
        r#"kubectl patch deployment/shop --namespace=web --patch '{"spec":{"template":{"spec":{"containers":[{"name":"app","resources":{"requests":{"cpu":"235m","memory":"464Mi"}}}]}}}}'"#,
        r#"kubectl patch statefulset/scaled --namespace=web --patch '{"spec":{"template":{"spec":{"containers":[{"name":"app","resources":{"requests":{"memory":"232Mi"}}}]}}}}'"#,
    ];
    let printed = String::from_utf8(node.cli(&["recommend", "--patch"])?.stdout)?;
    assert_eq!(Vec::from_iter(printed.lines()), expected);
    let printed = String::from_utf8(node.cli(&["recommend"])?.stdout)?;
    assert!(printed.contains("OOM-killed at a limit of 64Mi"), "{printed}");
    assert!(printed.contains("Not enough data for 1 workload,"), "{printed}");
    list(&node.client(), "namespace=other", 0).await?;
    assert_eq!(node.client().get(&format!("{PATH}?kind=cheap")).await?.status, 400);
    assert!(!node.cli(&["recommend", "misspelled"])?.status.success());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn signs_of_failure_are_named_and_a_scoped_token_sees_only_its_own() -> Result<()> {
    let (node, body) = start("auth: {}", add_failures).await?;
    let token = node.token(&["--role", "admin", "root"])?;
    let admin = node.client().with_token(&token)?;
    for (pod, team) in [("leak", "shop"), ("crash", "office")] {
        let declaration = json!({"type": "SERVICE", "name": pod, "labels": {"team": team}, "check": {"push": {"ttl": "1h"}}});
        admin.put(&format!("pod:prod:web:{pod}"), &declaration, pod).await?.success()?;
    }
    let headers = [
        ("authorization", &*format!("Bearer {token}")),
        ("content-type", "application/x-protobuf"),
        ("content-encoding", "snappy"),
    ];
    let api = Api::at(&node.address());
    let write = async || api.post("/api/v1/write", &headers, body.clone()).await?.success();
    eventually("the samples are stored", TIMEOUT, write).await?;
    let all = list(&admin, "kind=failure,waste", 4).await?;
    assert_eq!(column(&all, "finding"), ["memory_growth", "restarts", "smart", "smart"]);
    assert_eq!([&all[3]["severity"], &all[3]["evidence"][1]], ["info", "Serial number: B."]);
    assert_eq!(all[0]["summary"], "memory reaches its limit in about 20 hours");
    assert_eq!(
        all[2]["evidence"],
        json!(["Reallocated_Sector_Ct is 12, up from 0 in the last 2 days."])
    );
    let scoped = node.token(&["--role", "viewer", "--selector", "team=shop", "shop"])?;
    let scoped = node.client().with_token(&scoped)?;
    let own = list(&scoped, "", 1).await?;
    list(&scoped, "resource_id=pod:prod:web:crash", 0).await?;
    let report = scoped.get("/api/v1/analysis/doctor").await?.success()?.text;
    assert!(report.contains("pod:prod:web:leak") && !report.contains("web:crash"), "{report}");
    assert_eq!(column(&own, "resource_id"), ["pod:prod:web:leak"]);
    let printed = node.cli_via_socket(&["recommend", "crash"])?;
    assert!(
        printed.contains("16 hours, 8 hours, 4 hours") && !printed.contains("leak"),
        "{printed}"
    );
    Ok(())
}
