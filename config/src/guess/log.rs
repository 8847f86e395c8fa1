//! Guesses a `log` check from an absolute path, `journal://UNIT` or `syslog://DEVICE`.

use serde_json::json;

use super::{Guess, MAX_NAME_CHARS, MAX_TARGET_BYTES, usual_type};

/// The names that common logging libraries have for the levels above a warning.
const ERRORS: &str = r"(?i)\b(error|crit|critical|emerg|fatal|panic)\b";
/// Also the mnemonics of network devices with a severity of up to 3, as in `%LINK-3-UPDOWN`.
const DEVICE_ERRORS: &str = "|%[A-Z0-9_]+-[0-3]-";

pub(super) fn guess(input: &str) -> Option<Guess> {
    let (key, target) = match input.split_once("://") {
        Some((scheme @ ("journal" | "syslog"), target)) => (scheme, target),
        // `//host/path` is a URL without its scheme.
        None if input.starts_with('/') && !input.starts_with("//") => ("files", input),
        _ => return None,
    };
    if target.trim_matches('/').is_empty() || input.len() > MAX_TARGET_BYTES {
        return None;
    }
    let words = target.split(|c: char| !c.is_ascii_alphanumeric());
    let words = words.filter(|word| !["", "var", "log", "logs", "service"].contains(word));
    let mut name = words.chain(["log"]).collect::<Vec<_>>().join("-").to_lowercase();
    name.truncate(MAX_NAME_CHARS);
    let pattern = [ERRORS, if key == "syslog" { DEVICE_ERRORS } else { "" }].concat();
    let check = json!({"log": {key: [target], "match": pattern}});
    Some(Guess {
        declaration: json!({"type": usual_type("log"), "name": name, "check": check}),
        host: String::new(),
        port: None,
        had_password: false,
    })
}

#[test]
fn paths_units_and_devices_are_logs() {
    for (input, key, name) in [
        ("/var/log/shop/*.log", "files", "shop-log"),
        ("journal://shop.service", "journal", "shop-log"),
        ("syslog://192.0.2.1", "syslog", "192-0-2-1-log"),
    ] {
        let declaration = guess(input).unwrap().declaration;
        assert!(input.ends_with(declaration["check"]["log"][key][0].as_str().unwrap()));
        assert_eq!(declaration["name"], name);
    }
    assert_eq!(guess("//shop.example/log"), None);
}
