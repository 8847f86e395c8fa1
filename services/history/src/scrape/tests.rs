mod deltas;

use model::{
    Miss,
    attempt::{Attempt, Cause, Phase},
};
use serde_json::{Value, json};
use series::{Datum, is_stale};
use wire::exposition::Format;

use super::{samples::Scraped, *};
use crate::{failover::Failure, settings::testing};

fn job(keys: Value) -> Arc<Job> {
    Arc::new(testing::job(keys))
}

fn planned(keys: Value, labels: &[(&str, &str)]) -> (Target, Plan) {
    let found = Labels::of([("__address__", "db:9100")].into_iter().chain(labels.iter().copied()));
    target::plan(&job(keys), [found].iter(), 9).0.into_iter().next().unwrap()
}

#[test]
fn labels_set_the_interval_timeout_and_parameters_of_a_target() {
    let keys = json!({"params": {"module": ["a", "b"]}, "metrics_path": "/probe?x=1", "relabel_configs": [
        {"source_labels": ["__scrape_interval__"], "target_label": "every"}]});
    let (target, plan) = planned(keys.clone(), &[]);
    assert_eq!(
        (plan.interval.0, plan.timeout.0, target.labels.get("every")),
        (60_000, 10_000, "1m")
    );
    let (target, plan) =
        planned(keys.clone(), &[("__scrape_interval__", "2s"), ("__param_module", "c")]);
    assert_eq!((plan.interval.0, plan.timeout.0, plan.error), (2_000, 2_000, None));
    assert_eq!(target.url, "http://db:9100/probe?x=1&module=c&module=b");
    for name in ["__scrape_interval__", "__scrape_timeout__"] {
        assert!(planned(keys.clone(), &[(name, "0s")]).1.error.unwrap().contains(name));
    }
}

#[test]
fn a_job_with_too_many_targets_says_so() {
    let found = ["a", "b", "c"].map(|host| Labels::of([("__address__", host)]));
    let (all, is_truncated) = target::plan(&job(json!({"target_limit": 1})), found.iter(), 2);
    assert!(is_truncated && all.len() == 2);
    assert!(all.values().all(|plan| plan.error.as_ref().unwrap().contains("target_limit")));
}

#[test]
fn protocols_decide_the_accept_header_and_the_fallback() {
    let accept = |keys: Value| planned(keys, &[]).1.job.protocols.accept.clone();
    assert!(
        accept(json!({}))
            .starts_with("application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;")
    );
    assert!(
        accept(json!({"scrape_native_histograms": true})).starts_with("application/vnd.google")
    );
    assert!(!accept(json!({"metric_name_validation_scheme": "legacy"})).contains("utf-8"));
    let old = accept(json!({"scrape_protocols": ["PrometheusText0.0.4"]}));
    assert_eq!(old, "text/plain;version=0.0.4;q=0.6,*/*;q=0.5");
    let job = job(json!({"fallback_scrape_protocol": "OpenMetricsText1.0.0"}));
    for (kind, format) in [("text/html", Format::OpenMetrics), ("Text/Plain; a=b", Format::Text)] {
        assert_eq!(job.protocols.format(Some(kind)), format);
    }
}

#[test]
fn a_limit_fails_the_scrape_at_its_line() {
    let page = b"a 1\nb{\"long.label.name\"=\"a long label value\"} 1\n";
    for (key, value) in [
        ("sample_limit", json!(1)),
        ("label_limit", json!(3)),
        ("label_name_length_limit", json!(10)),
        ("label_value_length_limit", json!(10)),
        ("metric_name_validation_scheme", json!("legacy")),
    ] {
        let (target, plan) = planned(json!({key: value}), &[]);
        let error = Scraped::read(
            (&target, &plan),
            Ok((page, Format::Text)),
            (5, 0.0),
            &mut Cache::default(),
        )
        .failure
        .unwrap();
        assert!(error.starts_with("line 2") && error.contains(key), "{error}");
    }
}

#[test]
fn a_series_with_timestamps_goes_stale_only_if_it_is_tracked() {
    for is_tracked in [false, true] {
        let (target, plan) = planned(json!({"track_timestamps_staleness": is_tracked}), &[]);
        let mut cache = Cache::default();
        let [_, second] = ["a 1 3", ""].map(|page| {
            let scraped = Scraped::read(
                (&target, &plan),
                Ok((page.as_bytes(), Format::Text)),
                (5, 0.0),
                &mut cache,
            );
            cache.advance();
            scraped.batch
        });
        let is_marker = |datum: Datum| matches!(datum, Datum::Float(value) if is_stale(value));
        assert_eq!(second.entries().any(|entry| is_marker(entry.datum)), is_tracked);
    }
}

#[test]
fn the_cause_of_a_failed_connection_is_a_series_until_the_target_responds() {
    let (target, plan) = planned(json!({"profile": "auto"}), &[]);
    let refused = Attempt::new(Phase::Connecting, Cause::Refused);
    let failure = Failure::Unreachable("timed out".to_owned(), Some(refused));
    let is_current = |scraped: Scraped| {
        let mut entries = scraped.batch.entries();
        let entry = entries.find(|entry| entry.labels.get("cause") == "refused").unwrap();
        matches!(entry.datum, Datum::Float(value) if !is_stale(value))
    };
    let mut cache = Cache::default();
    assert!(is_current(Scraped::failed((&target, &plan), &failure, (5, 0.0), &mut cache)));
    cache.advance();
    let page = Ok((&b"a 1\n"[..], Format::Text));
    assert!(!is_current(Scraped::read((&target, &plan), page, (6, 0.0), &mut cache)));
}

#[test]
fn our_own_fault_neither_takes_a_target_down_nor_ends_its_outage() {
    let (target, plan) = planned(json!({}), &[]);
    let failure = |attempt| Failure::Unreachable("failed".to_owned(), Some(attempt));
    let no_route = failure(Attempt::missed(Miss::NoRoute));
    let refused = failure(Attempt::new(Phase::Connecting, Cause::Refused));
    let mut cache = Cache::default();
    assert!(cache.skips(&no_route) && !cache.skips(&refused));
    Scraped::failed((&target, &plan), &refused, (5, 0.0), &mut cache);
    cache.advance();
    assert!(!cache.skips(&no_route));
    Scraped::read((&target, &plan), Ok((&b"a 1\n"[..], Format::Text)), (6, 0.0), &mut cache);
    assert!(cache.skips(&no_route));
}

#[test]
fn only_repeated_and_recent_misses_are_a_problem() {
    let (target, plan) = planned(json!({}), &[]);
    let mut state = TargetState::idle(&target, &plan);
    for (is_missed, is_blind) in [(true, false), (false, false), (true, false), (true, true)] {
        state.record(0, 0.0, None, is_missed);
        assert_eq!(state.is_blind(0), is_blind);
    }
    assert!(!state.is_blind(3_600_000));
}

#[test]
fn the_definition_changes_only_with_the_entry() {
    let definition = |token: &str| job(json!({"bearer_token": token})).definition;
    assert_eq!(definition("a"), definition("a"));
    assert_ne!(definition("a"), definition("b"));
}

fn read(target: &Target, plan: &Plan, page: &str) -> Scraped {
    let body = Ok((page.as_bytes(), Format::Text));
    Scraped::read((target, plan), body, (5, 0.0), &mut Cache::default())
}

#[test]
fn neither_a_page_nor_relabeling_changes_the_team_or_the_agent() {
    let keys = json!({"scope": "team=shop", "probe_agent": "web1", "honor_labels": true,
        "relabel_configs": [{"action": "labeldrop", "regex": "team|agent"}]});
    let (target, plan) = planned(keys, &[("__meta_resource_agent", "other")]);
    let scraped = read(&target, &plan, "a{team=\"bank\",agent=\"other\"} 1\n");
    assert_eq!(scraped.failure, None);
    for entry in scraped.batch.entries() {
        assert_eq!([entry.labels.get("team"), entry.labels.get("agent")], ["shop", "web1"]);
    }
}

#[test]
fn a_job_writes_nothing_outside_its_scope() {
    let keys = json!({"scope": "team in (a,b)", "honor_labels": true});
    assert_eq!(planned(keys.clone(), &[("team", "c")]).1.place, Place::Nowhere);
    let (target, plan) = planned(keys, &[("team", "a")]);
    for (page, is_allowed) in
        [("x{team=\"b\"} 1", true), ("x{team=\"c\"} 1", false), ("ALERTS 1", false)]
    {
        assert_eq!(read(&target, &plan, page).failure.is_none(), is_allowed, "{page}");
    }
}

#[test]
fn a_page_is_outdated_only_if_all_its_timestamps_are() {
    let (target, plan) = planned(json!({}), &[]);
    for (page, expected) in [("a 1 -400000\n", true), ("a 1 -400000\nb 1\n", false), ("", false)] {
        assert_eq!(read(&target, &plan, page).is_outdated, expected, "{page}");
    }
}

#[test]
fn staleness_markers_that_were_not_stored_are_written_again() {
    let (target, plan) = planned(json!({}), &[]);
    let mut cache = Cache::default();
    let is_marker = |datum: Datum| matches!(datum, Datum::Float(value) if is_stale(value));
    for (page, is_stored, has_marker) in
        [("a 1", true, false), ("", false, true), ("", true, true), ("", true, false)]
    {
        let body = Ok((page.as_bytes(), Format::Text));
        let scraped = Scraped::read((&target, &plan), body, (5, 0.0), &mut cache);
        assert_eq!(scraped.batch.entries().any(|entry| is_marker(entry.datum)), has_marker);
        if !is_stored {
            cache.discard_scrape();
        }
        cache.advance();
    }
}

#[tokio::test]
async fn a_scrape_waits_until_an_election_is_decided() {
    let follower = |leader: Option<u64>| Role::Follower { leader: leader.map(NodeId) };
    for (leader, is_decided) in [(None, false), (Some(1), false), (Some(2), true)] {
        let (_sender, role) = watch::channel(follower(leader));
        let wait = wait_for_election(role, NodeId(1), Millis::from_secs(3_600));
        assert_eq!(futures_util::FutureExt::now_or_never(wait).is_some(), is_decided);
    }
}
