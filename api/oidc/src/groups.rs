//! Reads group membership from a token.

use serde_json::{Map, Value};

use super::AuthError;

/// Reads a claim that holds a string or a list of strings. A missing claim means no groups, unless the provider
/// indicates that it omitted them.
pub(crate) fn groups(claims: &Map<String, Value>, name: &str) -> Result<Vec<String>, AuthError> {
    let listed = match claims.get(name) {
        None | Some(Value::Null) if has_overage(claims, name) => {
            return Err(AuthError::GroupOverage);
        }
        None | Some(Value::Null) => return Ok(Vec::new()),
        Some(Value::Array(listed)) => listed.as_slice(),
        Some(one) => std::slice::from_ref(one),
    };
    let texts: Option<Vec<String>> =
        listed.iter().map(|group| group.as_str().map(str::to_owned)).collect();
    texts.ok_or_else(|| {
        let problem =
            format!("the claim `{name}` is not a list of strings; set groups_claim to the claim that lists groups");
        AuthError::Misconfigured(problem)
    })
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
