//! Tests of strict decoding.

use serde_json::json;

use super::*;

#[test]
fn number_without_a_fraction_is_an_integer() {
    let read = integer(1, u64::MAX);
    assert_eq!(read(&json!(537)), Ok(537));
    assert_eq!(read(&json!(537.0)), Ok(537));
    assert_eq!(read(&json!(u64::MAX)), Ok(u64::MAX));
    for invalid in [json!(0.5), json!(-1.0), json!(1e300), json!("1"), json!(-0.0)] {
        assert!(read(&invalid).is_err(), "{invalid}");
    }
}

#[test]
fn all_problems_are_reported_at_once_with_their_pointers() {
    let document = json!({"interval": 5, "naem": "x"});
    let problems = Problems::default();
    let mut fields = Fields::new(&document, "/resources/0", &problems).unwrap();
    fields.required("name", text(10));
    fields.optional("interval", duration(Millis(1), Millis(10)));
    fields.finish();
    let found: Vec<_> =
        problems.into_vec().into_iter().map(|p| format!("{}: {}", p.pointer, p.detail)).collect();
    assert_eq!(
        found,
        [
            "/resources/0: `name` is missing",
            "/resources/0/interval: 5 has no unit; write 5s for seconds",
            "/resources/0/naem: unknown key `naem`, did you mean `name`?",
        ]
    );
}

#[test]
fn untrusted_keys_are_truncated_and_sanitized() {
    let document = json!({"a\u{1b}[31m": 1, "k".repeat(100_000): 1});
    let problems = Problems::default();
    Fields::new(&document, "", &problems).unwrap().finish();
    for problem in problems.into_vec() {
        assert!(problem.pointer.len() < 400 && problem.detail.len() < 200, "{problem:?}");
        assert!(!problem.detail.contains('\u{1b}'), "{problem:?}");
    }
}

#[test]
fn pointers_are_escaped_as_in_rfc_6901() {
    assert_eq!(child("/a", "b/c~d"), "/a/b~1c~0d");
}

#[test]
fn type_error_of_an_integer_states_the_range() {
    let error = |value: Value| integer(0, 20)(&value).unwrap_err();
    assert_eq!(error(json!("x")), "expected an integer from 0 to 20, found \"x\"");
    assert_eq!(error(json!(true)), "expected an integer from 0 to 20, such as 3, found true");
}

#[test]
fn hint_applies_only_where_its_marker_is_allowed() {
    assert!(hints::for_key("insecure", &["url", "verify"]).is_some());
    assert_eq!(hints::for_key("insecure", &["url"]), None);
}
