//! A team sees only its own sources and cost. The end-to-end test of isolation has no cloud, so it cannot check that.

use std::{collections::BTreeMap, sync::Arc};

use bellwether_api::{Access, CostHook, Hooks};
use model::{
    ResourceId,
    cost::{Amounts, CostQuery, CostReport, MonthlyCharge, Row, Waste},
};
use serde_json::json;

use super::SecuredNode;
use crate::support::RESOURCES;

/// Returns one charge and one idle resource, both named after the source.
fn report(source: ResourceId) -> CostReport {
    let name = source.to_string();
    let charge =
        Row { key: Some(name.clone()), currency: "EUR".to_owned(), effective: 3.0, billed: 3.0 };
    let waste = Waste {
        resource_id: source,
        name,
        finding: "idle".to_owned(),
        reason: String::new(),
        cost_per_day: BTreeMap::new(),
    };
    CostReport { has_export: true, rows: vec![charge], waste: vec![waste], ..CostReport::default() }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_sees_no_source_charge_or_waste_of_another() {
    let cost: CostHook = Arc::new(|source, _| Box::pin(async move { Ok(report(source)) }));
    let hooks = Hooks { access: Some(Access::default()), cost, ..Hooks::default() };
    let node = SecuredNode::with_hooks(hooks).await;
    let admin = node.token(json!({"role": "admin"})).await.0;
    for team in ["shop", "bank"] {
        let source = json!({"type": "SERVICE", "name": team, "labels": {"team": team}, "check": {"flock": {}}});
        let declared =
            node.send_as(&admin, "PUT", &format!("{RESOURCES}/source:{team}"), source).await;
        assert_eq!(declared.status, 201, "{}", declared.text());
    }
    let shop = node.token(json!({"role": "viewer", "selector": "team=shop"})).await.0;
    for path in ["/api/v1/cost", "/api/v1/cost/waste", "/api/v1/infrastructure/sources"] {
        let all = node.get(&admin, path).await.text();
        assert!(all.contains("source:bank"), "{path}: {all}");
        let own = node.get(&shop, path).await.text();
        assert!(own.contains("source:shop") && !own.contains("bank"), "{path}: {own}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_has_only_the_rows_of_the_team_and_fails_without_one_of_its_bills() {
    let cost: CostHook = Arc::new(|source, query| {
        let CostQuery::Charges { month, .. } = query else { panic!("{query:?}") };
        let charges = ["bank", "shop"].map(|owner| MonthlyCharge {
            machine: None,
            owner: owner.to_owned(),
            service: String::new(),
            currency: "EUR".to_owned(),
            days: [(month, Amounts { effective: 3.0, billed: 3.0 })].into(),
        });
        let is_missing = source.as_str() == "source:unread";
        Box::pin(async move {
            Ok(CostReport { charges: charges.to_vec(), is_missing, ..CostReport::default() })
        })
    });
    let hooks = Hooks { access: Some(Access::default()), cost, ..Hooks::default() };
    let node = SecuredNode::with_hooks(hooks).await;
    let admin = node.token(json!({"role": "admin"})).await.0;
    for (name, tag) in [("bank", "team"), ("unread", "owner")] {
        let source = json!({"type": "SERVICE", "name": name, "check": {"flock": {"cost": {"owner_tag": tag}}}});
        let declared =
            node.send_as(&admin, "PUT", &format!("{RESOURCES}/source:{name}"), source).await;
        assert_eq!(declared.status, 201, "{}", declared.text());
    }
    let path = "/api/v1/cost/statement?format=csv";
    assert_eq!(node.get(&admin, path).await.status, 503);
    let shop = node.token(json!({"role": "viewer", "selector": "team=shop"})).await.0;
    let own = node.get(&shop, path).await.text();
    assert!(own.contains(",shared,other,shop,,,,EUR,3.00") && !own.contains("bank"), "{own}");
}
