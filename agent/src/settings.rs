//! The agent's own file, which alone decides what the cluster may use on this machine.
//!
//! Invariant: every secret has `origins`, and the address policy applies to every check, because others declare them.

use std::path::{Path, PathBuf};

use client::{
    AddressPolicy, Client,
    dns::Resolver,
    secrets::{Secret, SecretValue},
};
use config::{Context, Document, InvalidConfig, Sections, targets};
use model::{
    decode::{Fields, child},
    kind::{Key, Table, ValueType},
};

use crate::{
    actions,
    allow::{self, AllowList},
    kinds::KINDS,
    outbox::DEFAULT_SPOOL_BYTES,
};

const DEFAULT_FILE: &str = "/etc/bellwether-agent/agent.yaml";
/// Nodes block these networks, but an agent is there to check its own machine.
const LOOPBACK: [&str; 2] = ["127.0.0.0/8", "::1/128"];

const KEYS: &[Key] = &[
    actions::KEY,
    allow::KEY,
    targets::KEY,
    Key::new("spool_size", ValueType::Size(1 << 20, 1 << 40), "Disk space for the backlog."),
];

/// The validated file.
pub(crate) struct Settings {
    pub(crate) actions: actions::Entries,
    pub(crate) allow: AllowList,
    pub(crate) spool_bytes: u64,
    /// The sections that belong to kinds of check, such as `commands`.
    pub(crate) sections: Sections,
    /// Identifies the values, regardless of comments and layout.
    pub(crate) digest: String,
    policy: AddressPolicy,
    pub(crate) secrets: Vec<(String, Secret)>,
}

impl Settings {
    /// Reads the given file, or else the default one if it exists.
    pub(crate) fn load(given: Option<&Path>) -> Result<Self, InvalidConfig> {
        let file = given.unwrap_or(Path::new(DEFAULT_FILE));
        let file = std::path::absolute(file).unwrap_or_else(|_| file.to_owned());
        let is_absent = given.is_none() && matches!(file.try_exists(), Ok(false));
        let document = if is_absent { Document::parse("", "") } else { Document::read(&file) };
        Self::decode(document?, file)
    }

    fn decode(mut document: Document, file: PathBuf) -> Result<Self, InvalidConfig> {
        // The packaged file has only comments.
        if document.value_mut().is_null() {
            *document.value_mut() = serde_json::json!({});
        }
        let loaded = document.decode(KINDS, |root, context| {
            let table = Table::of(root, KEYS);
            let mut networks = targets::decode(&table).allow;
            for network in LOOPBACK {
                networks.push(network.parse().expect("it is a network"));
            }
            let sections = sections(root, context);
            Self {
                actions: actions::decode(&table, context),
                allow: AllowList::decode(&table.section("allow"), &sections, file),
                spool_bytes: table.get("spool_size").unwrap_or(DEFAULT_SPOOL_BYTES),
                sections,
                digest: String::new(),
                policy: AddressPolicy::new(networks, Vec::new()),
                secrets: secrets(root, context),
            }
        });
        loaded.map(|loaded| Self { digest: loaded.digest, ..loaded.value })
    }

    /// Builds the network client for checks.
    pub(crate) fn client(&self) -> Result<Client, String> {
        let secrets = self.secrets.iter().cloned().collect();
        let client = Client::new(Resolver::system(), Some(self.policy.clone()), secrets);
        client.map(Client::restrict_all_targets).map_err(|error| error.to_string())
    }

    #[cfg(test)]
    pub(crate) fn parse(yaml: &str) -> Result<Self, InvalidConfig> {
        Self::decode(Document::parse("agent.yaml", yaml)?, "/agent.yaml".into())
    }
}

fn sections(root: &mut Fields<'_>, context: &Context<'_>) -> Sections {
    let written = KINDS.sections().filter_map(|section| Some((section, root.raw(section.name)?)));
    written.map(|(section, value)| (section.name, section.read(value, context.problems))).collect()
}

fn secrets(root: &mut Fields<'_>, context: &Context<'_>) -> Vec<(String, Secret)> {
    let convert = |(name, config::Secret { file, origins }): (String, config::Secret)| {
        if origins.is_empty() {
            let detail = "`origins` is missing; list the servers that may receive this secret";
            context.problems.report(child("/secrets", &name), detail);
        }
        (name, Secret { value: SecretValue::File(file), origins })
    };
    context.secrets(root).into_iter().map(convert).collect()
}

#[cfg(test)]
mod tests {
    use model::spec::Origin;

    use super::*;

    #[test]
    fn loopback_and_private_networks_are_open_but_link_local_addresses_are_not() {
        // This only evaluates the policy; nothing is sent.
        let is_open = |yaml: &str, address: &str| {
            let client = Settings::parse(yaml).unwrap().client().unwrap();
            client.dialer(Origin::Config).permit(address.parse().unwrap()).is_ok()
        };
        for address in ["127.0.0.1:80", "[::1]:80", "10.1.2.3:80", "192.168.0.1:80"] {
            assert!(is_open("{}", address), "{address}");
        }
        assert!(!is_open("{}", "169.254.20.1:80"));
        assert!(is_open("targets: { allow: [169.254.20.0/24] }", "169.254.20.1:80"));
    }

    #[test]
    fn file_with_only_comments_allows_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("agent.yaml");
        assert!(Settings::load(Some(&file)).is_err(), "a named file must exist");
        std::fs::write(&file, "# spool_size: 1GiB\n").unwrap();
        assert_eq!(Settings::load(Some(&file)).unwrap().spool_bytes, DEFAULT_SPOOL_BYTES);
    }

    #[test]
    fn problems_are_reported_with_their_lines() {
        let secret = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&secret, "hunter2").unwrap();
        let yaml = format!(
            "spool_size: 1\nallow: {{ files: [etc] }}\nalow: 1\nsecrets: {{ db: {{ file: {:?} }} }}",
            secret.path()
        );
        let problems = Settings::parse(&yaml).err().unwrap().problems;
        let found: Vec<_> = problems.iter().map(|one| (one.line.unwrap(), &*one.key)).collect();
        assert_eq!(
            found,
            [(1, "spool_size"), (2, "allow.files[0]"), (3, "alow"), (4, "secrets.db")]
        );
    }
}
