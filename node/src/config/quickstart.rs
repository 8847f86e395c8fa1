//! The configuration of `bellwether run` without a file.

use std::net::SocketAddr;

use config::{Document, InvalidConfig};
use serde_json::Value;

use super::sections::local_address;

/// The document, embedded in the binary.
pub(crate) const TEXT: &str = include_str!("../quickstart.yaml");

/// The name of the cluster in [`TEXT`].
pub(super) const CLUSTER: &str = "home";

/// The name of the document in messages.
const NAME: &str = "quickstart.yaml (embedded)";

/// Parses the document, without substituting its variables.
pub(super) fn read() -> Result<Document, InvalidConfig> {
    Document::parse(NAME, TEXT)
}

/// Substitutes the variables with the effective values, after environment and flag overrides, so that the node monitors
/// its actual address and data directory.
///
/// # Errors
///
/// The port is 0, so it is unknown until the node listens.
pub(super) fn substitute(document: &mut Value) -> Result<(), &'static str> {
    let text = |pointer: &str| {
        document.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned()
    };
    let http = text("/listen/http");
    let address = http.parse::<SocketAddr>();
    if address.as_ref().is_ok_and(|address| address.port() == 0) {
        return Err(
            "needs a fixed port, because the quick start monitors this address; set one, or use --config",
        );
    }
    let http = address.map_or(http, |http| local_address(http).to_string());
    let data_dir = text("/node/data_dir");
    let variables = [("${HTTP}", http), ("${DATA_DIR}", data_dir), ("${NODE}", text("/node/name"))];
    replace(document, &variables);
    Ok(())
}

/// Recursion is safe, because the embedded document has a known depth.
fn replace(value: &mut Value, variables: &[(&str, String)]) {
    match value {
        Value::String(text) => {
            for (name, replacement) in variables {
                if text.contains(name) {
                    *text = text.replace(name, replacement);
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| replace(item, variables)),
        Value::Object(map) => map.values_mut().for_each(|value| replace(value, variables)),
        _ => {}
    }
}
