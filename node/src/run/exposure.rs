//! Decides whether a node may serve on addresses that other machines can reach.
//!
//! Invariant: without `--insecure`, such a node serves its API only with TLS and sign-in.

use super::RunError;
use crate::config::Config;

/// Fails if the node cannot have TLS and sign-in. Only the store knows of `auth enable`, so [`check`] must follow.
///
/// A fresh node needs `auth` in its file, because it accepts `cluster init` before it has a store.
pub(super) fn check_before_opening(config: &Config, insecure: bool) -> Result<(), RunError> {
    if config.listen.tls.is_some() && !raft::is_fresh(&config.node.data_dir) {
        return Ok(());
    }
    check(config, insecure)
}

/// Fails if the node would be exposed with this configuration.
pub(super) fn check(config: &Config, insecure: bool) -> Result<(), RunError> {
    let checked = config.listen.check_exposure(config.auth.is_some(), insecure);
    checked.map_err(|exposed| RunError::Configuration(exposed.to_string()))
}

/// Returns true if the node would not start without sign-in.
pub(super) fn needs_sign_in(config: &Config, insecure: bool) -> bool {
    config.listen.check_exposure(false, insecure).is_err()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::config::{Auth, ConfigInputs, ListenTls};

    #[test]
    fn an_exposed_node_opens_only_an_existing_store_and_serves_only_with_sign_in() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("bellwether.yaml");
        fs::write(&file, "node: {name: n1, data_dir: data}\n").unwrap();
        let inputs = ConfigInputs { file: Some(file), ..ConfigInputs::default() };
        let mut config = Config::load(&inputs).unwrap();
        config.node.data_dir = directory.path().join("data");
        config.listen.http = "0.0.0.0:7420".parse().unwrap();
        config.listen.tls = Some(ListenTls { cert: "a.pem".into(), key: "a.key".into() });
        assert!(check_before_opening(&config, false).is_err());

        fs::create_dir_all(config.node.data_dir.join("raft")).unwrap();
        assert!(check_before_opening(&config, false).is_ok());
        assert!(check(&config, false).is_err());

        config.auth = Some(Auth::default());
        assert!(check(&config, false).is_ok());
        config.listen.tls = None;
        assert!(check_before_opening(&config, false).is_err());
    }
}
