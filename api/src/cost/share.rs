//! A team's share of the bills. A charge has no labels, only the value of its source's `cost.owner_tag`.

use model::{
    ResourceSpec,
    cost::{CostQuery, SpendQuery},
    selector::{Requirement, Selector},
};
use reports::statement::owner_tag;

/// Returns the queries to a source that together give the part of `query` within the scope.
pub(super) fn queries(
    scope: &Selector,
    source: &ResourceSpec,
    query: &CostQuery,
) -> Vec<CostQuery> {
    // Waste is listed by resource, so the caller filters it.
    let (CostQuery::Spent(spent), false) = (query, scope.matches(&source.labels)) else {
        return vec![query.clone()];
    };
    let is_wanted = |owner: &String| spent.owner.as_ref().is_none_or(|wanted| wanted == owner);
    let of_owner = |owner: String| SpendQuery { owner: Some(owner), ..spent.clone() };
    owners(scope, source)
        .into_iter()
        .filter(is_wanted)
        .map(of_owner)
        .map(CostQuery::Spent)
        .collect()
}

/// Returns the owners whose charges belong to a scope that does not include the source itself.
pub(super) fn owners(scope: &Selector, source: &ResourceSpec) -> Vec<String> {
    match scope.requirements() {
        // A bill cannot tell whether a charge meets a further requirement.
        [Requirement::In(key, owners)] if *key == owner_tag(source) => {
            owners.iter().filter(|owner| !owner.is_empty()).cloned().collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use model::{
        CheckSpec, ResourceType,
        check::RunsOn,
        cost::{Day, GroupBy},
    };
    use serde_json::json;

    use super::*;

    #[test]
    fn a_team_gets_its_own_accounts_and_its_tagged_charges() {
        let mut source =
            ResourceSpec::fed("source:aws".parse().unwrap(), ResourceType::Service, "aws", "");
        source.labels = [("account", "x".into())].into_iter().collect();
        source.check =
            CheckSpec::new("aws", &json!({"cost": {"owner_tag": "team"}}), RunsOn::Anywhere);
        let day: Day = "2026-01-01".parse().unwrap();
        let owners = |selector: &str, owner: Option<&str>| {
            let owner = owner.map(str::to_owned);
            let query = CostQuery::Spent(SpendQuery {
                by: GroupBy::Day,
                from: day,
                to: day,
                owner,
                resource: None,
            });
            let all = queries(&selector.parse().unwrap(), &source, &query).into_iter();
            let owner = |one| if let CostQuery::Spent(spent) = one { spent.owner } else { None };
            json!(all.map(owner).collect::<Vec<_>>())
        };
        assert_eq!(owners("account=x", None), json!([null]));
        assert_eq!(owners("team in (a,b)", None), json!(["a", "b"]));
        assert_eq!(owners("team=a", Some("b")), json!([]));
        assert_eq!(owners("team=a,env=test", None), json!([]));
        assert_eq!(owners("owner=a", None), json!([]));
    }
}
