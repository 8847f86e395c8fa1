//! Differential test: a node and a real Prometheus get the same samples and the same queries.

use std::{path::Path, process::Command};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    control,
    history::{Api, INTERVAL, Prometheus, SyntheticHosts, now, same, seconds},
    ports::free_port,
};
use serde_json::json;
use series::{Datum, Histogram, Labels, NAME, STALE};
use wire::remote_write::Message;

use crate::support::{HOUR, start};

/// One query per line. `«a ¦ b»` expands to one query for each alternative.
const QUERIES: &str = include_str!("queries.promql");

fn expanded(line: &str) -> Vec<String> {
    let Some((before, (choices, after))) =
        line.split_once('«').and_then(|(before, rest)| Some((before, rest.split_once('»')?)))
    else {
        return vec![line.to_owned()];
    };
    choices
        .split('¦')
        .flat_map(|choice| expanded(&format!("{before}{}{after}", choice.trim())))
        .collect()
}

/// Generates edge cases: gaps, stale markers, NaN, infinities, and native histograms with a reset.
fn edge_case_samples(from: i64, rounds: std::ops::Range<i64>) -> Vec<u8> {
    let mut message = Message::default();
    for round in rounds {
        let mut put = |name, kind, datum| {
            let labels = Labels::of([(NAME, name), ("kind", kind)]);
            message.push(labels.view(), from + round * INTERVAL, &datum);
        };
        let wave = (round as f64 / 9.0).sin();
        put("odd", "wave", Datum::Float(wave));
        put(
            "odd",
            "wild",
            Datum::Float([f64::NAN, f64::INFINITY, -3.5, 1e-9, 0.0, 2e22][round as usize / 7 % 6]),
        );
        match round % 60 {
            ..25 => put("odd", "ends", Datum::Float(round as f64)),
            25 => put("odd", "ends", Datum::Float(STALE)),
            50 => put("odd", "seldom", Datum::Float(wave * 10.0)),
            _ => {}
        }
        for (kind, schema, age) in
            [("fine", 2, (round % 130 + 1) as f64), ("coarse", 0, (round + 1) as f64)]
        {
            let (positive, negative) =
                (vec![(-2, age), (1, 3.0 * age), (2, age * age), (6, age)], vec![(0, age)]);
            let (count, sum) = (age * (7.0 + age), age * 31.5);
            let histogram = Histogram {
                schema,
                count,
                sum,
                zero_count: age,
                zero_threshold: 0.001,
                positive,
                negative,
                ..Histogram::default()
            };
            put("native_seconds", kind, Datum::Histogram(Box::new(histogram)));
        }
    }
    message.body()
}

async fn agree(both: [&Api; 2], path: &str, form: &[(&str, &str)]) -> Result<bool> {
    let (ours, theirs) =
        (both[0].post_form(path, form).await?, both[1].post_form(path, form).await?);
    ensure!(ours.status == theirs.status, "{:.300} versus {:.300}", ours.text, theirs.text);
    let (ours, theirs) = (ours.json(), theirs.json());
    ensure!(
        ours["errorType"] == theirs["errorType"]
            && ours["data"]["resultType"] == theirs["data"]["resultType"]
    );
    same(&ours["data"], &theirs["data"], 1e-9)?;
    Ok(theirs["data"]["result"].as_array().is_some_and(|all| !all.is_empty()))
}

async fn queries_agree(both: [&Api; 2], from: i64) -> Result<()> {
    let queries: Vec<String> = QUERIES
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .flat_map(expanded)
        .collect();
    let [start, at, end] = [-61_000, 2_345_678, HOUR + 400_000].map(|after| seconds(from + after));
    let (mut differences, mut with_data) = (Vec::new(), 0);
    for query in &queries {
        let instant = agree(both, "query", &[("query", query), ("time", &at)]).await;
        let range = agree(
            both,
            "query_range",
            &[("query", query), ("start", &start), ("end", &end), ("step", "97")],
        )
        .await;
        match instant.and_then(|one| Ok(one | range.context("range")?)) {
            Ok(has_data) => with_data += usize::from(has_data),
            Err(reason) => differences.push(format!("{query}: {reason:#}")),
        }
    }
    control::note(&format!(
        "{} of {} queries agree, {with_data} with data",
        queries.len() - differences.len(),
        queries.len()
    ));
    ensure!(
        differences.is_empty() && with_data >= 300,
        "{with_data} with data\n{}",
        differences.join("\n")
    );
    Ok(())
}

/// Replays the requests of Grafana's data source, in its order.
async fn grafana_is_served(both: [&Api; 2], from: i64) -> Result<()> {
    let (start, end) = (seconds(from), seconds(from + HOUR));
    let span = [("start", &*start), ("end", &*end)];
    agree(both, "query", &[("query", "1+1"), ("time", "4")]).await?;
    let build = both[0].get("status/buildinfo", &[]).await?.success()?.json();
    ensure!(
        build["data"]["version"].as_str().is_some_and(|version| version.starts_with("3."))
            && build["data"]["features"].is_null()
    );
    let matched = [span[0], span[1], ("match[]", "odd"), ("match[]", "node_info{job='db'}")];
    for (path, query) in [
        ("rules", &[][..]),
        (
            "query_exemplars",
            &[("query", "test"), ("start", "1766700000000"), ("end", "1766701800000")],
        ),
        ("label/__name__/values", &span),
        ("labels", &[span[0], span[1], ("limit", "40000")]),
        ("metadata", &[]),
        ("label/U__mountpoint/values", &span),
        ("label/kind/values", &matched),
        ("labels", &matched),
    ] {
        let (ours, theirs) = (
            both[0].get(path, query).await?.success()?.json(),
            both[1].get(path, query).await?.success()?.json(),
        );
        ensure!(ours == theirs, "{path}: {ours} is not {theirs}");
    }
    let sorted = async |api: &Api| {
        let all = api.post_form("series", &matched).await?.json()["data"]
            .as_array()
            .cloned()
            .context("no series")?;
        anyhow::Ok(all.iter().map(ToString::to_string).collect::<std::collections::BTreeSet<_>>())
    };
    ensure!(sorted(both[0]).await? == sorted(both[1]).await?);
    let text = both[0].post_form("query", &[("query", "odd"), ("time", &end)]).await?.text;
    ensure!(text.find("resultType") < text.find("\"result\""), "{text}");
    Ok(())
}

fn promtool_agrees(programs: &Path, both: [&Api; 2], from: i64) -> Result<()> {
    let [start, end] = [from, from + HOUR].map(|time| (time / 1_000).to_string());
    for (words, last) in [
        (vec!["instant", "--time", &end], "sort(sum by (job) (node_setting_0))"),
        (vec!["range", "--start", &start, "--end", &end, "--step", "10m"], "node_load1"),
        (vec!["series", "--match", "odd{kind='wave'}"], ""),
        (vec!["labels"], "job"),
    ] {
        let printed = both.map(|api| {
            let mut command = Command::new(programs.join("promtool"));
            command
                .arg("query")
                .args(&words)
                .arg(&api.url)
                .args(Some(last).filter(|last| !last.is_empty()));
            command.output().map(|output| {
                (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
            })
        });
        let [ours, theirs] = printed;
        let (ours, theirs) = (ours?, theirs?);
        ensure!(
            ours == theirs && ours.0 && ours.1.len() > 10,
            "{words:?}: {ours:?} is not {theirs:?}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Prometheus; run `make test-integration AREA=prometheus`"]
async fn integration_prometheus_queries_promtool_and_grafana_requests_match_prometheus()
-> Result<()> {
    let Some(programs) = Prometheus::available().await else { return Ok(()) };
    let ((_node, ours), prometheus) =
        (start(&json!({})).await?, Prometheus::start(&programs, free_port()?, &json!({})).await?);
    let (both, from) = ([&ours, &prometheus.api], now() - 2 * HOUR);
    let mut hosts = SyntheticHosts::new(6, from);
    for third in 0..3 {
        for body in hosts
            .next(80, 20_000)
            .into_iter()
            .chain([edge_case_samples(from, 80 * third..80 * (third + 1))])
        {
            tokio::try_join!(both[0].write(&body), both[1].write(&body))?;
        }
        // Two thirds of the samples are read from disk, and one third from the head.
        if third < 2 {
            ours.post_form("admin/tsdb/compact", &[]).await?.success()?;
        }
    }
    queries_agree(both, from).await?;
    grafana_is_served(both, from).await?;
    promtool_agrees(&programs, both, from)
}
