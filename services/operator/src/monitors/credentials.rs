//! Adds the credentials of an endpoint to its job. An error starts with the path of the field.
//!
//! Invariant: Secrets come from the monitor's own namespace, and files from that namespace's `monitor_files`.

use std::sync::Arc;

use history::MonitorFile;
use serde_json::Value;

use super::{field, set, snake_case};
use crate::{
    cluster::Cluster,
    object::{Object, text},
    secrets::{self, CONFIG_MAPS, SECRETS},
};

const FILES: [&str; 5] = [
    "/bearerTokenFile",
    "/authorization/credentialsFile",
    "/tlsConfig/caFile",
    "/tlsConfig/certFile",
    "/tlsConfig/keyFile",
];
/// The fields that select a key of a Secret or a `ConfigMap`, with their keys in Prometheus.
const SELECTORS: &[(&str, &str)] = &[
    ("/bearerTokenSecret", "/bearer_token"),
    ("/tokenRef", "/bearer_token"),
    ("/authorization/credentials", "/authorization/credentials"),
    ("/basicAuth/username", "/basic_auth/username"),
    ("/basicAuth/password", "/basic_auth/password"),
    ("/oauth2/clientId/secret", "/oauth2/client_id"),
    ("/oauth2/clientId/configMap", "/oauth2/client_id"),
    ("/oauth2/clientSecret", "/oauth2/client_secret"),
    ("/tlsConfig/ca/secret", "/tls_config/ca"),
    ("/tlsConfig/ca/configMap", "/tls_config/ca"),
    ("/tlsConfig/cert/secret", "/tls_config/cert"),
    ("/tlsConfig/cert/configMap", "/tls_config/cert"),
    ("/tlsConfig/keySecret", "/tls_config/key"),
];

/// Returns the pointers of all fields that name a credential.
pub(super) fn fields() -> impl Iterator<Item = &'static str> {
    FILES.into_iter().chain(SELECTORS.iter().map(|(from, _)| *from))
}

pub(crate) fn add_files(
    config: &mut Value,
    (object, endpoint): (&Object, &Value),
    allowed: &[MonitorFile],
) -> Result<(), String> {
    for pointer in FILES {
        let Some(path) = field(endpoint, pointer).map(text) else { continue };
        let matches = |one: &&MonitorFile| {
            one.source == object.cluster && one.namespace == object.namespace && one.path == path
        };
        let entry = allowed.iter().find(matches).ok_or_else(|| {
            format!(
                "{}: this namespace may not read {path:.200}; use a Secret, or list the file in \
                 `history.monitor_files` of the nodes",
                pointer.replace('/', ".")
            )
        })?;
        set(config, &snake_case(pointer), entry.file.to_string_lossy().into());
    }
    Ok(())
}

pub(crate) async fn add_secrets(
    config: &mut Value,
    (object, endpoint): (&Object, &Value),
    cluster: &Arc<Cluster>,
) -> Result<(), String> {
    for (from, to) in SELECTORS {
        let [name, key] =
            ["name", "key"].map(|part| field(endpoint, &format!("{from}/{part}")).map(text));
        let Some(name) = name else { continue };
        let plural = if from.ends_with("/configMap") { CONFIG_MAPS } else { SECRETS };
        let value =
            secrets::read(cluster, (plural, &object.namespace), (name, key.unwrap_or_default()))
                .await;
        set(
            config,
            to,
            value.map_err(|reason| format!("{}: {reason}", from.replace('/', ".")))?.into(),
        );
    }
    Ok(())
}
