//! The tables of `bellwether get`.

use std::collections::BTreeSet;

use model::WallTime;

use crate::{
    pending::format_pending,
    rows::Resource,
    short_names::is_in_id,
    table::TableView,
    text::{age, now},
};

/// Lists resources by id, with a name column unless every id ends in its resource's name.
pub(super) fn table(rows: &[Resource]) -> TableView {
    let now = now();
    let mut table = TableView::new(&["ID", "NAME", "TYPE", "STATUS", "SINCE", "REASON"]);
    for row in rows {
        table.row([
            &row.resource_id,
            &row.name,
            &row.resource_type,
            &row.health_status,
            &age(row.health_since, now),
            &reason(row, now),
        ]);
    }
    if rows.iter().all(|row| is_in_id(&row.name, &row.resource_id)) {
        table.remove_column("NAME");
    }
    table
}

/// Lists resources of one type in kubectl's layout if any belongs to a cluster, and by id otherwise.
pub(super) fn of_type(rows: &[Resource]) -> TableView {
    let clusters: BTreeSet<&str> =
        rows.iter().filter_map(|row| row.cluster_id.as_deref()).collect();
    if clusters.is_empty() {
        return table(rows);
    }
    let now = now();
    let headings = ["CLUSTER", "NAMESPACE", "NAME", "STATUS", "SINCE", "REASON"];
    let mut table = TableView::new(&headings);
    for row in rows {
        table.row([
            row.cluster_id.as_deref().unwrap_or_default(),
            row.namespace.as_deref().unwrap_or_default(),
            if row.cluster_id.is_some() { &row.name } else { &row.resource_id },
            &row.health_status,
            &age(row.health_since, now),
            &reason(row, now),
        ]);
    }
    if clusters.len() == 1 {
        table.remove_column("CLUSTER");
    }
    if rows.iter().all(|row| row.namespace.is_none()) {
        table.remove_column("NAMESPACE");
    }
    table
}

/// Returns the reason for the health, or the pending problem of a healthy resource.
fn reason(row: &Resource, now: WallTime) -> String {
    match row.pending.first().filter(|_| row.health_status == "HEALTHY") {
        Some(pending) => format!("{} ({})", pending.reason, format_pending(pending, now)),
        None => row.reason.clone(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::rows::fixture;

    #[test]
    fn cluster_resources_are_listed_by_namespace_and_name() {
        let pod = |cluster: Value, namespace: Value| {
            json!({"resource_id": "pod:a", "resource_type": "KUBERNETES_POD", "cluster_id": cluster,
                "namespace": namespace, "name": "shop-1", "health_status": "HEALTHY"})
        };
        let headings = |rows: &[Value]| {
            let text = of_type(&fixture::<Vec<_>>(&json!(rows))).render(false, None);
            text.lines().next().unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
        };
        let (one, other) = (pod(json!("a"), json!("web")), pod(json!("b"), json!("web")));
        assert_eq!(headings(&[one.clone(), one.clone()]), "NAMESPACE NAME STATUS SINCE REASON");
        assert_eq!(headings(&[one.clone(), other]), "CLUSTER NAMESPACE NAME STATUS SINCE REASON");
        assert_eq!(headings(&[pod(json!("a"), Value::Null)]), "NAME STATUS SINCE REASON");
        let declared = pod(Value::Null, json!("web"));
        assert_eq!(headings(std::slice::from_ref(&declared)), "ID NAME TYPE STATUS SINCE REASON");
        let both = of_type(&[fixture(&one), fixture(&declared)]).render(false, None);
        let names: Vec<_> = both.lines().map(|line| line.split_whitespace().nth(1)).collect();
        assert_eq!(names, [Some("NAME"), Some("shop-1"), Some("pod:a")]);
    }
    #[test]
    fn five_hundred_pods_fit_into_120_columns() {
        let pods: Vec<Value> = (0..500)
            .map(|n| {
                let (status, reason) = match n % 50 {
                    0 => ("WARNING", "cannot pull registry.example/shop/frontend:v2.14.3-rc1: not found"),
                    _ => ("HEALTHY", ""),
                };
                let pending = json!([{"health_status": "WARNING", "reason": "exit 1"}]);
                json!({"cluster_id": "prod", "namespace": "shop-production", "health_status": status,
                    "name": format!("frontend-7d9f8b6c5d-{n:05}"), "reason": reason,
                    "health_since": "2026-01-01T00:00:00.000Z",
                    "pending": if n % 50 == 1 { pending } else { Value::Null }})
            })
            .collect();
        let text = of_type(&fixture::<Vec<_>>(&pods.into())).render(false, Some(120));
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines.len(), 501);
        assert!(lines.iter().all(|line| line.chars().count() <= 120), "{text}");
        assert!(lines[1].contains("cannot pull registry.example/shop/frontend:v2"), "{}", lines[1]);
        assert!(lines[2].ends_with("exit 1 (WARNING soon)"), "{}", lines[2]);
    }
}
