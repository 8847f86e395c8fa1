//! Reads group membership from a token.

use serde_json::{Map, Value};

use super::AuthError;

/// Reads a claim that holds a string, a list of strings or Zitadel's roles. A missing claim means no groups, unless the
/// provider indicates that it omitted them.
pub(crate) fn groups(claims: &Map<String, Value>, name: &str) -> Result<Vec<String>, AuthError> {
    let found = match find(claims, name) {
        None | Some(Value::Null) if has_overage(claims, name) => {
            return Err(AuthError::GroupOverage);
        }
        None | Some(Value::Null) => return Ok(Vec::new()),
        Some(Value::Array(listed)) => texts(listed),
        Some(Value::Object(roles)) => granted_roles(roles),
        Some(one) => texts(std::slice::from_ref(one)),
    };
    found.ok_or_else(|| {
        let problem =
            format!("the claim `{name}` is not a list of strings; set groups_claim to the claim that lists groups");
        AuthError::Misconfigured(problem)
    })
}

/// Finds a claim. A dot is either part of a name, as in Auth0's URLs, or leads into an object, as in Keycloak's
/// `realm_access.roles`.
fn find<'a>(claims: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    claims.get(name).or_else(|| {
        name.match_indices('.')
            .find_map(|(dot, _)| find(claims.get(&name[..dot])?.as_object()?, &name[dot + 1..]))
    })
}

fn texts(listed: &[Value]) -> Option<Vec<String>> {
    listed.iter().map(|group| group.as_str().map(str::to_owned)).collect()
}

/// Reads `{ROLE: {ORGANIZATION_ID: DOMAIN}}` (<https://zitadel.com/docs/apis/openidoauth/claims>). The keys of any other
/// object are no groups, such as the clients in Keycloak's `resource_access`.
fn granted_roles(roles: &Map<String, Value>) -> Option<Vec<String>> {
    let mut granted = Vec::new();
    for (role, organizations) in roles {
        let organizations = organizations.as_object()?;
        if !organizations.values().all(Value::is_string) {
            return None;
        }
        if !organizations.is_empty() {
            granted.push(role.clone());
        }
    }
    Some(granted)
}

/// Detects group overage. If a token would be too long, Entra ID replaces the claim with a reference to another source,
/// or with `hasgroups` (OpenID Connect Core 1.0, section 5.6.2).
fn has_overage(claims: &Map<String, Value>, name: &str) -> bool {
    let is_elsewhere = claims.get("_claim_names").is_some_and(|names| names.get(name).is_some());
    is_elsewhere || name == "groups" && claims.contains_key("hasgroups")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(claims: Value, name: &str) -> Result<Vec<String>, AuthError> {
        let Value::Object(claims) = claims else { panic!("not an object") };
        groups(&claims, name)
    }

    #[test]
    fn groups_claim_is_a_list_or_a_string() {
        let both = vec!["a".to_owned(), "b c".to_owned()];
        assert_eq!(read(json!({"groups": ["a", "b c"]}), "groups").unwrap(), both);
        assert_eq!(
            read(json!({"https://b.example/roles": "a"}), "https://b.example/roles"),
            Ok(vec!["a".to_owned()])
        );
        for none in [json!({}), json!({"groups": null}), json!({"groups": []})] {
            assert!(read(none, "groups").unwrap().is_empty());
        }
    }

    #[test]
    fn a_dot_leads_into_an_object_unless_a_claim_has_that_name() {
        let keycloak = json!({"realm_access": {"roles": ["sre"]},
            "resource_access": {"monitor.example.com": {"roles": ["viewer"]}}});
        assert_eq!(read(keycloak.clone(), "realm_access.roles").unwrap(), ["sre"]);
        let of_client = read(keycloak.clone(), "resource_access.monitor.example.com.roles");
        assert_eq!(of_client.unwrap(), ["viewer"]);
        assert_eq!(read(keycloak.clone(), "resource_access.other.roles"), Ok(Vec::new()));
        for incomplete in ["realm_access", "resource_access"] {
            assert!(read(keycloak.clone(), incomplete).is_err(), "{incomplete}");
        }
        assert_eq!(read(json!({"a.b": "own", "a": {"b": "nested"}}), "a.b").unwrap(), ["own"]);
    }

    #[test]
    fn a_role_of_zitadel_counts_if_an_organization_grants_it() {
        let name = "urn:zitadel:iam:org:project:roles";
        let claims = json!({name: {"sre": {"2019": "example.com"}, "admin": {}}});
        assert_eq!(read(claims, name).unwrap(), ["sre"]);
    }

    #[test]
    fn group_overage_is_an_error() {
        let elsewhere = json!({"_claim_names": {"groups": "src1"}, "_claim_sources": {"src1": {}}});
        assert_eq!(read(elsewhere.clone(), "groups"), Err(AuthError::GroupOverage));
        assert_eq!(read(json!({"hasgroups": true}), "groups"), Err(AuthError::GroupOverage));
        // Overage of a different claim is irrelevant.
        assert_eq!(read(elsewhere, "roles"), Ok(Vec::new()));
        assert_eq!(read(json!({"hasgroups": true}), "roles"), Ok(Vec::new()));
    }

    #[test]
    fn malformed_groups_claim_is_a_configuration_error() {
        for invalid in [json!({"groups": 7}), json!({"groups": ["a", {"name": "b"}]})] {
            let Err(AuthError::Misconfigured(text)) = read(invalid, "groups") else {
                panic!("read")
            };
            assert!(text.contains("`groups`") && text.contains("groups_claim"), "{text}");
        }
    }
}
