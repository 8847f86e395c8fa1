//! Tests of the service on a node in memory.

use api_types::findings::{Finding, State};
use kit::findings::{Assessment, Verdict};
use model::{
    CheckSpec, Millis, Owner, ResourceId, ResourceSpec, ResourceType, WallTime, check::RunsOn,
    decode::Problems, kind::Table, selector::Selector,
};
use raft::{Command, Options, Precondition, Registration, Removal};
use serde_json::{Value, json};
use series::DAY;
use tokio::time::Instant;

use super::*;
use crate::{
    stored::{PARTS, RESULTS},
    summary::{Gaps, MIN_GAP},
    upkeep::{DELETION_DELAY, Upkeep, obsolete_parts},
};

const RULE: &str = "tls-weak-key";
const SOURCE: &str = "source:prod";
const VALID_FOR: Millis = Millis::from_secs(3_600);

fn id(text: &str) -> ResourceId {
    text.parse().unwrap()
}

fn fail() -> Verdict {
    Verdict::Fail("1024 bits".to_owned())
}

fn enabled_with(mut section: Value) -> Arc<Settings> {
    section["enabled"] = true.into();
    let document = json!({"findings": section});
    let problems = Problems::default();
    Arc::new(Settings::decode(&Table::new(&[KEY], &document, "", &problems).unwrap()))
}

fn assessment(results: &[(&str, Verdict)]) -> Assessment {
    let mut assessment = Assessment::new("keys", &[RULE], VALID_FOR);
    results
        .iter()
        .for_each(|(name, verdict)| assessment.push(RULE, &id(name), "", verdict.clone()));
    assessment
}

/// A source with the resources `a` and `b`, each of the team with its name.
struct Fixture(Findings);

impl Fixture {
    async fn new() -> Self {
        let shards = Shards::open(Options::in_memory("home", 1)).await.unwrap();
        let fixture = Self(Findings::new(&shards, enabled_with(json!({}))));
        fixture.declare(SOURCE, "tcp", Owner::Api).await;
        for name in ["a", "b"] {
            fixture.declare(name, "tcp", Owner::Source(SOURCE.to_owned())).await;
        }
        // Any health other than UNKNOWN.
        let outage = Command::RecordOutage { resource: id(SOURCE), reason: "slow".to_owned() };
        shards.propose(shards.shard_of(&id(SOURCE)), outage).await.unwrap();
        fixture
    }

    async fn declare(&self, name: &str, kind: &'static str, owner: Owner) {
        let mut spec = ResourceSpec::fed(id(name), ResourceType::Endpoint, name, "");
        spec.check = CheckSpec::new(kind, &json!({}), RunsOn::Anywhere);
        spec.labels.insert("team", name.into());
        let registration = Registration { spec, owner, precondition: Precondition::None };
        self.0.shards.declare(registration, None).await.unwrap();
    }

    async fn report(&self, assessment: Assessment) {
        self.0.submit(&id(SOURCE), None, assessment).await.unwrap();
    }

    fn list(&self, scope: &str) -> Vec<Finding> {
        let mut all = Vec::new();
        self.0.visit(&scope.parse().unwrap(), &mut |finding, _| all.push(finding));
        all
    }

    fn states_after(&self, delay: Millis) -> String {
        let mut all = Vec::new();
        self.0.scan_at(self.0.shards.now().plus(delay), &mut |item| {
            let stale = if item.view().stale.is_some() { " (stale)" } else { "" };
            all.push(format!("{} {}{stale}", item.resource_id, item.state.as_str()));
        });
        all.join(", ")
    }

    fn states(&self) -> String {
        self.states_after(Millis(0))
    }
}

#[test]
fn each_rule_has_its_own_id_and_a_row_in_the_manual() {
    let manual = include_str!("../../../docs/reference/findings.md");
    for one in rules() {
        assert!(std::ptr::eq(one, rule(&one.id).unwrap()), "{} is used twice", one.id);
        let row = format!("| `{}` | {} |", one.id, one.severity.as_str());
        assert!(manual.contains(&row), "{row}");
    }
}

#[tokio::test]
async fn missing_input_neither_passes_nor_closes_a_finding() {
    const STALE: &str = "a fail (stale), b not_assessed, source:prod not_assessed";
    let fixture = Fixture::new().await;
    let complete = assessment(&[("a", fail()), ("b", Verdict::Pass)]);
    fixture.report(complete.clone()).await;
    assert_eq!(fixture.states(), "a fail, b pass");
    assert_eq!(fixture.states_after(VALID_FOR), STALE);

    fixture.report(Assessment { problem: Some("403".to_owned()), ..assessment(&[]) }).await;
    assert_eq!(fixture.states(), STALE);
    fixture.report(assessment(&[("a", Verdict::NotAssessed("403".to_owned()))])).await;
    assert_eq!(fixture.states(), "a fail (stale)");

    fixture.report(complete).await;
    assert_eq!(fixture.states(), "a fail, b pass");
    fixture.declare(SOURCE, "icmp", Owner::Api).await;
    assert_eq!(fixture.states(), STALE);
}

#[test]
fn a_violation_retains_its_age_until_it_passes() {
    let mut stored = Vec::new();
    let mut first_seen = |time: i64, verdict: Verdict| {
        // The pass is a duplicate, which must not hide the other verdict.
        let assessment = &assessment(&[("a", Verdict::Pass), ("a", verdict)]);
        let merge = merge::Merge { assessment, at: WallTime(time), previous_at: WallTime(0) };
        let (_, bytes) = merge.changes("r\tp\t", &stored).remove(0);
        let entries: Vec<stored::Entry> = postcard::from_bytes(&bytes.unwrap()).unwrap();
        stored = vec![RESULTS.encode("r\tp\ta\t", &entries)];
        entries[0].first_seen.map(|time| time.0)
    };
    assert_eq!(first_seen(1, fail()), Some(1));
    assert_eq!(first_seen(2, Verdict::NotAssessed("403".to_owned())), Some(1));
    assert_eq!(first_seen(3, Verdict::Fail("512 bits".to_owned())), Some(1));
    assert_eq!(first_seen(4, Verdict::Pass), None);
    assert_eq!(first_seen(5, fail()), Some(5));
}

#[tokio::test]
async fn a_new_workload_is_pending_only_for_its_own_team() {
    let Fixture(findings) = Fixture::new().await;
    let before = findings.shards.now();
    let mut spec = ResourceSpec::fed(id("web"), ResourceType::Workload, "web", "deployments");
    spec.labels.insert("team", "a".into());
    let registration = Registration { spec, owner: Owner::Api, precondition: Precondition::None };
    findings.shards.declare(registration, None).await.unwrap();
    assert!(findings.pending_until(&"team=a".parse().unwrap()) > Some(before));
    assert_eq!(findings.pending_until(&"team=b".parse().unwrap()), None);
}

#[tokio::test]
async fn a_pass_from_before_a_failure_is_stale_until_it_is_confirmed() {
    let fixture = Fixture::new().await;
    let shards = &fixture.0.shards;
    let later = Millis::from_secs(1_800);
    fixture.report(assessment(&[("a", Verdict::Pass)])).await;
    let name = stored::part_name(&id(SOURCE), "keys");
    let earlier = stored::Part { assessed_at: WallTime(0), ..PARTS.get(shards, &name).unwrap() };
    fixture.0.write(vec![PARTS.put(&name, &earlier)]).await.unwrap();
    assert_eq!(fixture.states_after(later), "a not_assessed, source:prod not_assessed");
    fixture.report(assessment(&[("a", Verdict::Pass)])).await;
    assert_eq!(fixture.states_after(later), "a pass");
}

#[tokio::test]
async fn an_unchanged_assessment_writes_nothing() {
    let fixture = Fixture::new().await;
    let versions = || [PARTS.version(&fixture.0.shards), RESULTS.version(&fixture.0.shards)];
    fixture.report(assessment(&[("a", fail())])).await;
    let before = versions();
    fixture.report(assessment(&[("a", fail())])).await;
    assert_eq!(versions(), before);
    fixture
        .report(Assessment { valid_for: VALID_FOR.times(2), ..assessment(&[("a", fail())]) })
        .await;
    assert_eq!(versions()[1], before[1]);
    assert_eq!(fixture.states_after(VALID_FOR), "a fail");
}

#[tokio::test]
async fn a_check_that_is_silent_or_exceeds_its_limit_is_not_assessed() {
    let fixture = Fixture::new().await;
    fixture.declare("c", "tls", Owner::Api).await;
    assert!(fixture.states().starts_with("c not_assessed"));
    let mut large = assessment(&[]);
    (0..100)
        .for_each(|n| large.push(RULE, &id("c"), &n.to_string(), Verdict::Fail("x".repeat(999))));
    assert!(matches!(fixture.0.submit(&id("c"), None, large).await, Err(SubmitError::Full(_))));
    assert_eq!(fixture.list("")[0].evidence, "its results exceed the limit of 64 KiB");
}

#[tokio::test]
async fn a_team_sees_the_gaps_of_its_source_and_only_its_own_imports() {
    let fixture = Fixture::new().await;
    fixture.report(Assessment { problem: Some("403 in b".to_owned()), ..assessment(&[]) }).await;
    assert_eq!(fixture.list("")[0].evidence, "403 in b");
    assert_eq!(fixture.list("team=a")[0].evidence, merge::INCOMPLETE);
    assert!(fixture.list("team=c").is_empty());

    let importer = "team in (c,d)".parse().ok();
    fixture.0.submit(&id("import:x"), importer, assessment(&[("gone", fail())])).await.unwrap();
    let counts = ["team in (c,d)", "team=c", "!team"].map(|scope| fixture.list(scope).len());
    assert_eq!(counts, [1, 0, 0]);
}

#[tokio::test]
async fn an_exception_applies_within_its_scope_until_it_expires() {
    let fixture = Fixture::new().await;
    let minutes = Millis::from_secs(1_800);
    let exception = json!({"name": "old", "rule": RULE, "owner": "ann", "reason": "retired",
        "scope": "team=a", "expires": fixture.0.shards.now().plus(minutes).to_string()});
    let expected = Verdict::Expected { evidence: "x".to_owned(), reason: "y".to_owned() };
    fixture.report(assessment(&[("a", fail()), ("b", expected)])).await;
    assert_eq!(fixture.states(), "a fail, b excepted");
    fixture
        .0
        .configure(enabled_with(json!({"shipped_exceptions": false, "exceptions": [exception]})));
    assert_eq!(fixture.states(), "a excepted, b fail");
    assert_eq!(fixture.states_after(minutes), "a fail, b fail");
}

#[tokio::test]
async fn a_day_retains_the_worst_counts_of_each_team_for_400_days() {
    let fixture = Fixture::new().await;
    let findings = &fixture.0;
    let day = findings.shards.now().0 / DAY - 2;
    let start = WallTime(day * DAY);
    for verdict in [Verdict::Pass, fail(), Verdict::Pass] {
        fixture.report(assessment(&[("a", verdict), ("b", Verdict::Pass)])).await;
        findings.write(findings.summarize(start, &Gaps::new()).changes).await.unwrap();
    }
    let counts = |scope: &str| {
        let scope: Selector = scope.parse().unwrap();
        let days = findings.days(start..WallTime((day + 2) * DAY), &scope);
        days.iter().map(|day| [day.rules[RULE].fail, day.rules[RULE].pass]).collect::<Vec<_>>()
    };
    assert_eq!(["", "team=a", "team=b"].map(counts), [[[1, 1]], [[1, 0]], [[0, 1]]]);
    assert_eq!([400, 401].map(|age| findings.expired_days(day + age).len()), [0, 3]);
}

#[tokio::test]
async fn a_day_retains_a_lasting_gap_but_not_a_brief_one() {
    let fixture = Fixture::new().await;
    let findings = &fixture.0;
    let start = WallTime((findings.shards.now().0 / DAY - 1) * DAY);
    let denied = || Verdict::NotAssessed("403".to_owned());
    let mut gaps = Gaps::new();
    let mut stored = Vec::new();
    for (step, verdict) in (0..).zip([Verdict::Pass, denied(), denied(), Verdict::Pass]) {
        fixture.report(assessment(&[("a", verdict)])).await;
        let summary = findings.summarize(start.plus(MIN_GAP.times(step)), &gaps);
        gaps = summary.gaps;
        findings.write(summary.changes).await.unwrap();
        stored
            .push(findings.days(start..WallTime::MAX, &Selector::ALL)[0].rules[RULE].not_assessed);
    }
    assert_eq!(stored, [0, 0, 1, 1]);
}

#[tokio::test]
async fn the_results_of_a_removed_source_are_hidden_at_once_and_deleted_later() {
    let fixture = Fixture::new().await;
    let findings = &fixture.0;
    fixture.report(assessment(&[("a", fail())])).await;
    assert_eq!(fixture.list("")[0].state, State::Fail);
    assert!(obsolete_parts(findings, WallTime::MAX).is_empty());
    let removal = Removal { id: id(SOURCE), owner: Owner::Api, precondition: Precondition::None };
    findings.shards.remove(removal, None).await.unwrap();
    assert_eq!(fixture.states(), "");
    let mut upkeep = Upkeep::default();
    let start = Instant::now();
    let deleted = [start, start + DELETION_DELAY]
        .map(|now| upkeep.deletions(findings, obsolete_parts(findings, WallTime::MAX), now).len());
    assert_eq!(deleted, [0, 2]);
}
