use std::collections::BTreeSet;

use findings::Counts;
use model::cost::Day;
use raft::AuditLine;
use serde_json::json;
use sha2::{Digest, Sha256};

use super::{audit::Verification, *};

fn march(day: u32) -> WallTime {
    WallTime::parse_rfc3339(&format!("2026-03-{day:02}T00:00:00Z")).unwrap()
}

fn report_without_data() -> EvidenceReport {
    let inputs = Inputs {
        now: march(9),
        period: march(1)..march(9),
        scope: Selector::ALL,
        uptime: Summary::default(),
        degraded: 0.0,
        own: None,
    };
    let notes = METHOD.map(str::to_owned).to_vec();
    EvidenceReport { notes, topics: inputs.topics(&[]), ..EvidenceReport::default() }
}

#[test]
fn every_rule_is_mapped_to_each_framework_and_nothing_passes_without_data() {
    let mut unmapped: BTreeSet<_> = findings::rules().iter().map(|rule| rule.id.clone()).collect();
    for topic in report_without_data().topics {
        assert!(topic.controls.keys().eq(["GDPR", "HIPAA", "SOC 2"]), "{topic:?}");
        for evidence in topic.evidence {
            assert_eq!(evidence.result, State::NotAssessed, "{evidence:?}");
            unmapped.remove(&evidence.id);
        }
    }
    assert!(unmapped.is_empty(), "add {unmapped:?} to controls.yaml");
}

#[test]
fn a_report_keeps_text_as_text_and_claims_no_compliance() {
    let mut report = report_without_data();
    report.notes.push("<i>".to_owned());
    report.accounts.push(EvidenceRecord { name: "=1,<i>".to_owned(), detail: String::new() });
    let html = page(&report, "");
    let sheet = csv(&report);
    assert!(html.contains("=1,&lt;i&gt;") && !html.contains("<i>"), "{html}");
    assert!(sheet.contains("account,,,access,\"'=1,<i>\",,\r\n"), "{sheet}");
    assert!(sheet.contains("control,HIPAA,164.312(b),audit-chain,"), "{sheet}");
    assert!(!format!("{html}{sheet}").to_lowercase().contains("complian"));
}

#[test]
fn a_rule_passes_only_if_it_passed_on_every_day() {
    let day = |number, fail, not_assessed| findings::Day {
        start: march(number),
        rules: [("rule".to_owned(), Counts { pass: 5, fail, excepted: 0, not_assessed })].into(),
    };
    let days = [day(2, 0, 0), day(3, 0, 0), day(4, 0, 1), day(5, 2, 0)];
    let outcome = |from, to| Outcome::of_rule("rule", &days, &(march(from)..march(to)));
    assert_eq!(outcome(2, 4).result, State::Pass);
    assert_eq!(outcome(1, 4).result, State::NotAssessed);
    assert_eq!(outcome(2, 5).result, State::NotAssessed);
    assert_eq!(outcome(1, 1).result, State::NotAssessed);
    assert_eq!(outcome(1, 7).result, State::Fail);
    assert_eq!(
        outcome(1, 7).detail,
        "Failed on 2026-03-05. No results on 2026-03-01, 2026-03-06. Incomplete results on 2026-03-04. Passed on \
         2026-03-02 to 2026-03-03. On the worst day: 2 failed, 0 not assessed, 0 excepted, 5 passed."
    );
}

#[test]
fn a_backup_covers_the_following_week() {
    let backups = [Day::of(march(2)), Day::of(march(20))].into();
    let result = |from, to| Outcome::of_backups(&backups, &(march(from)..march(to))).result;
    assert_eq!(result(3, 10), State::Pass);
    assert_eq!(result(3, 11), State::Fail);
    assert_eq!(result(1, 10), State::NotAssessed);
}

#[test]
fn the_audit_chain_passes_only_if_it_is_intact_and_covers_the_period() {
    let line = |log: &str, number: u64, day| {
        let entry =
            json!({"log": log, "number": number, "previous": "0".repeat(64), "at": march(day)})
                .to_string();
        AuditLine { digest: Sha256::digest(&entry).into(), entry }
    };
    let result = |lines: &[AuditLine]| {
        let mut verification = Verification::new();
        lines.iter().for_each(|line| verification.add_line(line, true));
        verification.finish(&(march(5)..march(9))).0.result
    };
    assert_eq!(result(&[line("meta", 1, 1), line("shard", 1, 6)]), State::Pass);
    assert_eq!(result(&[line("meta", 1, 1), line("shard", 70, 6)]), State::NotAssessed);
    assert_eq!(result(&[line("meta", 1, 6)]), State::NotAssessed);
    assert_eq!(result(&[]), State::NotAssessed);
    assert_eq!(result(&[AuditLine { digest: [0; 32], ..line("meta", 1, 1) }]), State::Fail);
}
