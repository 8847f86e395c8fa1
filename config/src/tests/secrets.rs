//! Allowed origins of secrets, and secrets in plain text.

use super::*;

const SECRETS: &str = "secrets: {t: {file: token, origins: [\"https://api.example\", \"https://*.shop.example:8443\"]}}\n";

#[test]
fn check_that_sends_a_secret_outside_its_origins_is_reported() {
    let check = |name: &str, url: &str, more: &str| {
        format!("- {{type: ENDPOINT, name: {name}, check: {{http: {{url: \"{url}\", {more}}}}}}}\n")
    };
    let (token, header) = ("bearer_token_secret: t", "headers: {X-Api-Key: {secret: t}}");
    let resources = [
        check("a", "https://api.example/", token),
        check("b", "https://de.shop.example:8443/", header),
        check("c", "https://shop.example:8443/", token),
        check("d", "http://api.example/", header),
    ];
    let text = format!("{SECRETS}resources:\n{}", resources.concat());
    let files = Files::new(&[("b.yaml", &text), ("token", "abc\n")]);
    let found: Vec<_> = files
        .load()
        .ineffective
        .iter()
        .map(|found| (found.key.clone(), found.detail.clone()))
        .collect();
    let rejected = |n: usize, place: &str| {
        let detail =
            format!("`secrets.t.origins` does not allow this secret to be sent to {place}");
        (format!("resources[{n}].check.http"), detail)
    };
    assert_eq!(
        found,
        [rejected(2, "https://shop.example:8443"), rejected(3, "http://api.example")]
    );
}

#[test]
fn invalid_origin_is_reported_at_its_line() {
    let text = "secrets:\n  t:\n    file: token\n    origins:\n    - https://api.example/path\n";
    let found = Files::new(&[("b.yaml", text), ("token", "abc\n")]).problems();
    assert!(
        found[0].starts_with("b.yaml:5: secrets.t.origins[0]: expected an origin"),
        "{found:?}"
    );
}

#[test]
fn plain_text_secret_gets_a_remark() {
    let headers = "headers: {X-Api-Key: k3y, Accept: text/html, Cookie: {secret: t}}";
    let text = format!(
        "secrets: {{t: {{file: token}}}}\nresources:\n\
         - {{type: ENDPOINT, name: a, check: {{http: {{url: \"https://x/\", {headers}}}}}}}\n"
    );
    let files = Files::new(&[("b.yaml", &text), ("token", "abc\n")]);
    let notes = files.load().notes;
    let found: Vec<String> = notes.iter().map(ToString::to_string).collect();
    assert!(found.len() == 1 && found[0].contains("X-Api-Key: looks like a secret"), "{found:?}");
    assert!(!found[0].contains("k3y"), "{found:?}");
}
