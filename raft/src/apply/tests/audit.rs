//! Tests of the audit log's hash chain, of scopes and of tokens.

use model::{Owner, WallTime, access::Role, selector::Selector};
use sha2::{Digest, Sha256};

use super::{
    harness::{Harness, spec},
    *,
};
use crate::{
    command::{
        AuditRecord, Audited, AuditedAction, DeclareOutcome, Precondition, Registration, Rejection,
        Removal, Token,
    },
    state::AuditLine,
    store::keys::Kind,
};

pub(super) fn token(id: &str, digest: [u8; 32]) -> Token {
    Token {
        id: id.to_owned(),
        digest,
        name: String::new(),
        role: Role::Viewer,
        within: Selector::default(),
        expires_at: None,
        created_at: WallTime(0),
        is_session: false,
    }
}

fn by(within: &str, action: AuditedAction) -> Command {
    let audit =
        AuditRecord { text: r#"{"who":"ann"}"#.to_owned(), within: within.parse().unwrap() };
    Command::Audited(Box::new(Audited { record: audit, action }))
}

/// Declares a resource of a team.
fn declare(id: &str, team: &str) -> AuditedAction {
    let labels = [("team", team.into())].into_iter().collect();
    let spec = model::ResourceSpec { labels, ..spec(id) };
    let (owner, precondition) = (Owner::Api, Precondition::None);
    AuditedAction::Register(Box::new(Registration { spec, owner, precondition }))
}

fn remove(id: &str) -> AuditedAction {
    let (owner, precondition) = (Owner::Api, Precondition::None);
    AuditedAction::Remove(Removal { id: id.parse().unwrap(), owner, precondition })
}

fn lines(log: &Harness) -> Vec<AuditLine> {
    log.records(log.keys.all(Kind::Audit))
}

#[test]
fn each_entry_names_the_digest_of_the_one_before() {
    let mut log = Harness::bootstrapped();
    log.apply(by("", declare("a", "shop")));
    log.reload();
    log.apply(by("", declare("a", "web")));
    log.apply(by("", remove("a")));
    let lines = lines(&log);
    assert_eq!(lines.len(), 3);
    let mut previous = "0".repeat(64);
    for (n, line) in lines.iter().enumerate() {
        let entry: serde_json::Value = serde_json::from_str(&line.entry).unwrap();
        assert_eq!(entry["previous"], previous);
        assert_eq!((&entry["log"], &entry["number"]), (&"shard 0".into(), &(n + 1).into()));
        assert_eq!((&entry["deed"]["who"], entry["replaces"].is_null()), (&"ann".into(), n == 0));
        assert_eq!(line.digest, *Sha256::digest(&line.entry));
        previous = line.digest.iter().map(|byte| format!("{byte:02x}")).collect();
    }
}

#[test]
fn requests_without_effect_are_not_audited() {
    let mut log = Harness::bootstrapped();
    log.apply(by("", declare("a", "shop")));
    let again = log.apply(by("", declare("a", "shop")));
    assert!(matches!(again, Reply::Declared { outcome: DeclareOutcome::Unchanged, .. }));
    assert_eq!(log.apply(by("", remove("b"))), Reply::Rejected(Rejection::NotFound));
    assert_eq!(lines(&log).len(), 1);
}

#[test]
fn a_caller_cannot_change_or_move_resources_outside_its_scope() {
    let mut log = Harness::bootstrapped();
    log.apply(by("", declare("a", "web")));
    let beyond = Reply::Rejected(Rejection::OutOfScope("team=shop".to_owned()));
    assert_eq!(
        log.apply(by("team=shop", declare("a", "shop"))),
        beyond,
        "the resource belongs to another team"
    );
    assert_eq!(
        log.apply(by("team=shop", declare("b", "web"))),
        beyond,
        "the resource would belong to another team"
    );
    assert_eq!(log.apply(by("team=shop", remove("a"))), Reply::Rejected(Rejection::NotFound));
    assert!(matches!(log.apply(by("team=shop", declare("b", "shop"))), Reply::Declared { .. }));
    assert!(matches!(log.apply(by("team=shop", remove("b"))), Reply::Removed { .. }));
    assert_eq!(lines(&log).len(), 3);
}

#[test]
fn a_token_is_stored_until_it_is_revoked_or_expires() {
    let mut meta = Harness::meta();
    let add = |token: Token| by("", AuditedAction::AddToken(Box::new(token)));
    let over = Token { expires_at: Some(WallTime(0)), ..token("old", [1; 32]) };
    assert_eq!(meta.apply(add(over)), Reply::Done);
    assert_eq!(meta.apply(add(token("a", [2; 32]))), Reply::Done);
    assert_eq!(meta.apply(add(token("a", [2; 32]))), Reply::Done, "a retry succeeds");
    assert_eq!(meta.apply(add(token("a", [3; 32]))), Reply::Rejected(Rejection::KeyReused));
    meta.reload();
    assert_eq!(meta.state.tokens.keys().collect::<Vec<_>>(), ["a"]);
    let revoke = || by("", AuditedAction::RevokeToken("a".to_owned()));
    assert_eq!(meta.apply(revoke()), Reply::Done);
    assert_eq!(meta.apply(revoke()), Reply::Rejected(Rejection::NotFound));
    meta.reload();
    assert!(meta.state.tokens.is_empty());
    let elsewhere = Harness::bootstrapped().apply(add(token("a", [2; 32])));
    assert_eq!(elsewhere, Reply::Rejected(Rejection::WrongGroup), "shards store no tokens");
}

#[test]
fn expiry_is_recorded_and_the_chain_continues_after_a_restart() {
    let mut meta = Harness::meta();
    for _ in 0..2 {
        meta.apply(by("", AuditedAction::External));
        meta.apply(Command::RecordAttempt("{}".to_owned()));
    }
    let last_removed = model::hexadecimal(&lines(&meta)[1].digest);
    let expire =
        |through| Command::ExpireAudit { of_attempts: false, through, before: WallTime(0) };
    assert_eq!(meta.apply(expire(3)), Reply::Rejected(Rejection::NotFound));
    assert_eq!(meta.apply(expire(2)), Reply::Done);
    meta.reload();
    let [only] = &lines(&meta)[..] else { panic!("one entry must remain") };
    let entry: serde_json::Value = serde_json::from_str(&only.entry).unwrap();
    assert_eq!(entry["previous"], last_removed);
    assert_eq!(entry["deed"]["after"]["removed_through"], 2);
    assert_eq!((meta.state.audit.number, meta.state.attempts.number), (3, 2));
    assert_eq!(meta.records::<AuditLine>(meta.keys.all(Kind::Attempt)).len(), 2);
}
