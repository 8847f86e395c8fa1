//! Tests on a node in memory.

use model::{Millis, Owner, ResourceSpec, ResourceType, ShardId, WallTime, selector::Selector};
use raft::{Command, Options, Precondition, Registration, Role, Shards};
use store::Index;

use super::*;
use crate::{
    change::size,
    index::{ChangeIndex, Position},
    retention::{Bounds, plan},
    teams::{Teams, Writer},
};

const DAY: Millis = Millis::from_secs(86_400);
const SHARD: ShardId = ShardId(0);

async fn open() -> Shards {
    Shards::open(Options::in_memory("home", 1)).await.unwrap()
}

fn change(at: i64, title: &str, selector: &str) -> Change {
    Change::new(WallTime(at), "deployment", title, Target::Selector(selector.parse().unwrap()))
}

fn all(shards: &Shards) -> Vec<Change> {
    newest_first(shards, WallTime(0)..=WallTime::MAX).collect()
}

async fn declare(shards: &Shards, name: &str, version: &str) {
    let mut spec = ResourceSpec::fed(name.parse().unwrap(), ResourceType::Service, name, "");
    spec.labels = [("team", name.into()), ("version", version.into())].into_iter().collect();
    let registration = Registration { spec, owner: Owner::Api, precondition: Precondition::None };
    shards.propose(SHARD, Command::Register(Box::new(registration))).await.unwrap();
}

#[tokio::test]
async fn a_retry_counts_once_but_a_deployment_after_its_rollback_counts_again() {
    let shards = open().await;
    let scope = Selector::ALL;
    for (minute, title, is_new) in [
        (9, "v2", true),
        (11, "v2", false),
        (12, "v1", true),
        (13, "v2", true),
        (14, "v2", false),
        (24, "v2", true),
    ] {
        let created =
            create(&shards, &scope, change(minute * 60_000, title, "app=shop"), None, false);
        assert_eq!(created.await.unwrap().is_new, is_new, "minute {minute}");
    }
    assert_eq!(all(&shards).len(), 4);
}

#[tokio::test]
async fn a_retry_counts_once_after_a_detected_rollout_of_the_same_resource() {
    let shards = open().await;
    let now = shards.now();
    let shop = Target::Resource { id: "shop".parse().unwrap(), labels: model::Labels::default() };
    let post = async |at| {
        let change = Change::new(at, "deployment", "Deploy shop", shop.clone());
        create(&shards, &Selector::ALL, change, None, false).await.unwrap()
    };
    let first = post(now).await;
    let rollout = Change::new(now.plus(Millis(1)), "deployment", "version changed", shop.clone());
    record(&shards, vec![Change { id: derive_id(&["rollout"]), ..rollout }]).await.unwrap();
    assert_eq!(post(now.plus(Millis(2))).await.change, first.change);
    assert_eq!(all(&shards).len(), 2);
}

#[tokio::test]
async fn a_key_names_one_change_of_one_team() {
    let shards = open().await;
    let post = async |team: &str, at, title| {
        let scope: Selector = team.parse().unwrap();
        create(&shards, &scope, change(at, title, team), Some("run-7"), false).await
    };
    let first = post("team=a", 1, "v2").await.unwrap();
    assert_eq!(post("team=a", 9_000_000, "v2").await.unwrap().change, first.change);
    assert!(matches!(post("team=a", 2, "v3").await, Err(CreateError::KeyReused)));
    assert!(post("team=b", 2, "v3").await.unwrap().is_new);
}

#[tokio::test]
async fn each_rollout_is_collected_once_even_after_it_was_deleted() {
    let shards = open().await;
    let role = *shards.meta_role().wait_for(Role::is_leader).await.unwrap();
    let Role::Leader(leadership) = role else { panic!("a single node leads") };
    for version in 0..=BATCH_SIZE + 1 {
        declare(&shards, "shop", &version.to_string()).await;
        declare(&shards, &format!("other-{version}"), "1").await;
    }
    collect::collect(&shards, leadership.term, SHARD).await.unwrap();
    let found = all(&shards);
    assert_eq!(found.len(), BATCH_SIZE + 1);
    assert!(found.iter().any(|one| one.title == "version changed from 0 to 1"));

    store::write(&shards, vec![CHANGES.delete(&found[0].id)]).await.unwrap();
    collect::collect(&shards, leadership.term, SHARD).await.unwrap();
    assert_eq!(all(&shards).len(), BATCH_SIZE);
}

#[tokio::test]
async fn a_team_sees_the_changes_that_concern_its_resources() {
    let shards = open().await;
    declare(&shards, "shop", "1").await;
    declare(&shards, "bank", "2").await;
    let scope = "team=shop".parse().unwrap();
    let mut visibility = Visibility::new(&shards, &scope);
    for (selector, expected) in [
        ("", true),
        ("team=shop,new", true),
        ("version=1", true),
        ("version=2", false),
        ("team=bank", false),
    ] {
        assert_eq!(visibility.includes(&change(0, "", selector)), expected, "{selector}");
    }
    assert!(!visibility.includes(&Change { kind: INVENTORY.to_owned(), ..change(0, "", "") }));
}

#[tokio::test]
async fn a_day_has_one_summary_with_the_growth_since_the_day_before() {
    let shards = open().await;
    for (name, now) in [("a", WallTime(0)), ("b", WallTime(1)), ("c", WallTime(0).plus(DAY))] {
        declare(&shards, name, "1").await;
        store::write(&shards, inventory::updates(&shards, now)).await.unwrap();
        assert!(inventory::updates(&shards, now).is_empty());
    }
    let titles: Vec<String> = all(&shards).into_iter().map(|one| one.title).collect();
    assert_eq!(titles, ["3 in total (+1), 3 SERVICE (+1)", "2 in total, 2 SERVICE"]);
}

#[test]
fn a_flood_evicts_only_the_oldest_changes_of_its_own_team() {
    let teams =
        Teams(["team=a", "team=b"].map(|text| (text.to_owned(), text.parse().unwrap())).into());
    let stored = |at: i64| {
        let mut change = change(at, "", if at < 2 { "team=a" } else { "team=b" });
        change.quota = teams.quota(Writer::Automatic, &change.target);
        CHANGES.encode(&at.to_string(), &change)
    };
    let names = |all: Vec<Position>| all.iter().map(|(_, id)| &**id).collect::<String>();
    let records: Vec<_> = (0..10).map(stored).collect();
    let mut index = ChangeIndex::default();
    for record in &records {
        index.add(record);
    }
    let each = records.iter().map(size).max().unwrap();
    let full_quota = Bounds { quota_bytes: 5 * each, total_bytes: usize::MAX };
    assert_eq!(names(plan(&index, WallTime(10), full_quota).evicted), "234");
    let full_store = Bounds { total_bytes: 5 * each, ..full_quota };
    assert_eq!(names(plan(&index, WallTime(10), full_store).evicted), "23456");
    assert_eq!(names(plan(&index, WallTime(1).plus(RETENTION), full_quota).expired), "0");
    index.remove("3");
    assert_eq!(names(plan(&index, WallTime(10), full_quota).evicted), "24");
}

#[tokio::test]
async fn a_period_includes_both_ends_and_follows_a_change_of_time() {
    let shards = open().await;
    let put = |(id, at): (&str, i64)| CHANGES.put(id, &change(at, id, ""));
    let titles = || -> String {
        newest_first(&shards, WallTime(2)..=WallTime(4)).map(|one| one.title).collect()
    };
    let stored = [("a", 1), ("b", 2), ("c", 4), ("d", 4), ("e", 5)];
    store::write(&shards, stored.map(put).into()).await.unwrap();
    assert_eq!(titles(), "dcb");
    store::write(&shards, vec![put(("d", 3)), CHANGES.delete("b")]).await.unwrap();
    assert_eq!(titles(), "cd");
}
