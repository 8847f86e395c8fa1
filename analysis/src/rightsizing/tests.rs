use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::*;
use crate::{HOUR, MINUTE, NotEnoughData};

fn usage(hours: i64, cores: f64, mebibytes: f64) -> Usage {
    let (mut usage, minutes) = (Usage::default(), 0..=hours * 60);
    usage.add_cpu(minutes.clone().map(|n| (n * MINUTE, n as f64 * 60.0 * cores)));
    usage.add_memory(minutes.map(|n| (n * MINUTE, mebibytes * MIB)));
    usage
}

fn container(usage: Usage, cores: f64, request: f64, limit: f64) -> Container {
    let cpu = Allocation { request: Some(cores), ..Allocation::default() };
    let memory = Allocation { request: Some(request * MIB), limit: Some(limit * MIB), ..cpu };
    Container { cpu, memory, usage, ..Container::default() }
}

fn killed(limit: f64, container: Container) -> Container {
    Container { was_oom_killed: true, oom_limit: Some(limit * MIB), ..container }
}

fn advice(container: &Container) -> Vec<String> {
    let text = |one: Change| {
        format!("{} {}", one.field.path().join("."), one.field.quantity(one.recommended))
    };
    container.changes().into_iter().map(text).collect()
}

#[test]
fn requests_follow_the_usage_with_headroom() {
    let found = advice(&container(usage(48, 0.2, 200.0), 2.0, 1_024.0, 2_048.0));
    assert_eq!(found, ["requests.cpu 235m", "requests.memory 232Mi"]);
}

#[test]
fn an_idle_container_gets_the_minimum() {
    let found = advice(&container(usage(48, 0.0, 1.0), 1.0, 512.0, 512.0));
    assert_eq!(found, ["requests.cpu 10m", "requests.memory 32Mi"]);
}

#[test]
fn small_differences_are_ignored() {
    assert!(advice(&container(usage(48, 0.2, 200.0), 0.25, 256.0, 512.0)).is_empty());
}

#[test]
fn a_short_history_gives_no_advice() {
    let short = container(usage(5, 0.2, 200.0), 2.0, 1_024.0, 2_048.0);
    assert_eq!(short.usage.memory(), Err(NotEnoughData { found: 5, needed: 24, unit: "hours" }));
    assert!(advice(&short).is_empty());
}

#[test]
fn a_gap_counts_as_history_only_for_a_cron_job() {
    let ends = || (0..60).chain(2_820..2_880).map(|n| (n * MINUTE, MIB));
    let [service, job] = [Usage::default(), Usage::periodic()].map(|mut usage| {
        usage.add_memory(ends());
        usage.memory()
    });
    assert_eq!(
        (service, job),
        (Err(NotEnoughData { found: 2, needed: 24, unit: "hours" }), Ok(MIB))
    );
}

#[test]
fn a_throttled_container_is_near_its_limit_although_its_request_cannot_grow() {
    let mut throttled = container(usage(48, 0.05, 200.0), 0.05, 232.0, 512.0);
    throttled.cpu.limit = Some(0.05);
    assert_eq!(
        (throttled.changes(), Vec::from_iter(throttled.near_limits())),
        (vec![], vec!["CPU"])
    );
}

#[test]
fn a_container_that_dies_at_once_gets_more_memory_only_once() {
    let found = advice(&killed(64.0, container(Usage::default(), 0.1, 64.0, 64.0)));
    assert_eq!(found, ["requests.memory 168Mi", "limits.memory 168Mi"]);
    assert!(advice(&killed(64.0, container(Usage::default(), 0.1, 168.0, 168.0))).is_empty());
}

#[test]
fn an_autoscaled_resource_keeps_its_request_but_not_a_fatal_limit() {
    let mut scaled = killed(512.0, container(usage(48, 0.2, 500.0), 2.0, 256.0, 512.0));
    (scaled.cpu.is_autoscaled, scaled.memory.is_autoscaled) = (true, true);
    assert_eq!(advice(&scaled), ["limits.memory 640Mi"]);
}

#[test]
fn resets_gaps_invalid_values_and_rare_bursts_do_not_change_the_cpu_usage() {
    let mut found = usage(48, 0.2, 1.0);
    let odd = [5e3, 0.0, f64::NAN, f64::INFINITY, 600.0, 1e300, 3.0];
    found.add_cpu(odd.into_iter().zip(0..).map(|(value, n)| (n * MINUTE, value)));
    found.add_cpu([(0, 0.0), (0, 9.0), (i64::MIN, 1.0), (i64::MAX, 2.0)]);
    found.add_cpu([(0, 0.0), (40 * HOUR, 1e6)]);
    assert!((0.2..0.21).contains(&found.cpu().unwrap()), "{found:?}");
}

#[test]
fn advice_respects_limits_and_kills_and_is_final() {
    let mut random = StdRng::seed_from_u64(1);
    for _ in 0..500 {
        let [request, spare, share] = [900.0, 900.0, 1.0].map(|max| random.random_range(0.01..max));
        let limit = request + spare;
        let mut one = container(usage(25, share, limit * share), 0.1, request, limit);
        one.cpu.limit = Some(0.5);
        one =
            if random.random() { killed(limit * random.random_range(0.3..1.0), one) } else { one };
        for change in one.changes() {
            let is_memory = change.field != Field::CpuRequest;
            assert!(change.is_increase() || !(is_memory && one.was_oom_killed), "{one:?}");
            *match change.field {
                Field::CpuRequest => &mut one.cpu.request,
                Field::MemoryRequest => &mut one.memory.request,
                Field::MemoryLimit => &mut one.memory.limit,
                other => panic!("{other:?} is not a setting of a workload"),
            } = Some(change.recommended);
        }
        assert!(one.cpu.request <= one.cpu.limit && one.memory.request <= one.memory.limit);
        assert_eq!(one.changes(), []);
    }
}

#[test]
fn memory_quantities_are_exact() {
    let found = [2_048.0 * MIB, 5e8, 1_234.0].map(|bytes| Field::MemoryLimit.quantity(bytes));
    assert_eq!(found, ["2Gi", "500M", "1234"]);
}

#[test]
fn names_stay_text_in_a_command() {
    let workload = Workload::new("", "$(id)", "CronJob", "a'; b").unwrap();
    let expected = r"kubectl patch 'cronjob/a'\''; b' --namespace='$(id)' --patch '{}'";
    assert_eq!(workload.patch_command("{}"), expected);
    assert_eq!(Workload::new("", "web", "Job", "once"), None);
}
