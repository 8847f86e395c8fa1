//! The node's configuration: its own sections, and the shared ones from the `config` crate.
//!
//! Invariant: a [`Config`] is always valid; it is not validated again later.

mod auth;
mod peers;
pub(crate) mod quickstart;
pub(crate) mod schema;
mod sections;
#[cfg(test)]
mod tests;
mod traces;
mod variables;

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsString,
    net::SocketAddr,
    path::PathBuf,
    sync::LazyLock,
};

pub(crate) use config::{
    ConfigProblem, InvalidConfig, Secret, Sink,
    applied::Draft,
    declared_id, declared_source_id,
    overrides::as_environment,
    prometheus::{document, values as document_values},
    targets::Targets,
};
use config::{Context, Document, Loaded, Resources, Scope, Sections, overrides, secrets, targets};
use configuration::{Build, FileInputs, FileSettings, Files, Keyring, ReloadPolicy, Stored};
use model::{
    ResourceSpec,
    decode::Fields,
    kind::{Key, Table, ValueType},
};
use serde_json::Value;

use crate::kinds::{ACTIONS, KINDS, SINKS, omitted};
pub(crate) use auth::Auth;
pub(crate) use peers::Peers;
pub(crate) use sections::{Cluster, Grpc, Listen, ListenTls, Node};

/// The node's sections. The `config` crate has those that it shares with agents.
pub(crate) static KEYS: LazyLock<Vec<Key>> =
    LazyLock::new(|| [&LOCAL_KEYS[..], &SHARED_KEYS].concat());

/// The kinds and sections of this build.
pub(crate) static BUILD: LazyLock<Build> = LazyLock::new(|| Build {
    kinds: KINDS,
    actions: ACTIONS,
    omitted: omitted(),
    keys: &SHARED_KEYS,
    #[cfg(feature = "aws")]
    ec2: source_aws::ec2_targets,
    #[cfg(not(feature = "aws"))]
    ec2: |_| Err(crate::kinds::missing_feature("aws")),
});

static SHARED_KEYS: LazyLock<Vec<Key>> =
    LazyLock::new(|| configuration::keys(actions::section(&ACTION)));
static ACTION_KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| actions::keys(ACTIONS));
static ACTION: LazyLock<ValueType> = LazyLock::new(|| ValueType::Object(&ACTION_KEYS));

const ALLOW: Key = Key::new(
    "allow",
    ValueType::Object(&[logs::FILES, logs::JOURNAL, logs::JOURNAL_DIRECTORY, logs::SYSLOG]),
    "The logs that `log` checks may read on this node, beyond those of the checks in its own files.",
);

static LOCAL_KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| {
    vec![
        sections::CLUSTER,
        sections::NODE,
        sections::LISTEN,
        auth::KEY,
        peers::PEERS,
        peers::TLS,
        targets::KEY,
        Keyring::KEY,
        crate::backup::KEY,
        ReloadPolicy::KEY,
        traces::key(),
        ALLOW,
    ]
});

/// A validated node configuration.
#[derive(Debug, Clone)]
pub(crate) struct Config {
    /// The identity of the cluster.
    pub(crate) cluster: Cluster,
    /// The identity, location and limits of this node.
    pub(crate) node: Node,
    /// The listen addresses.
    pub(crate) listen: Listen,
    /// Authentication. If `None`, every caller has full access.
    pub(crate) auth: Option<Auth>,
    /// The other nodes, and the TLS files for connecting to them.
    pub(crate) peers: Peers,
    /// The destinations of events.
    pub(crate) sinks: Vec<Sink>,
    /// The shared sections other than resources, as these files alone have them.
    pub(crate) shared: FileSettings,
    /// Scheduled backups.
    pub(crate) backup: Option<crate::backup::Settings>,
    /// The keys of `encryption`.
    pub(crate) keyring: Keyring,
    /// The handling of changed files.
    pub(crate) reload: ReloadPolicy,
    /// The export of traces. If `None`, no spans are recorded.
    pub(crate) tracing: Option<traces::Tracing>,
    /// Secrets by name.
    pub(crate) secrets: BTreeMap<String, Secret>,
    /// The address policy for checks that are declared over the API.
    pub(crate) targets: Targets,
    /// The logs that checks may read.
    pub(crate) allow: logs::Allow,
    /// The sections that belong to kinds of check, by name.
    pub(crate) sections: Sections,
    /// The monitored resources, in document order.
    pub(crate) resources: Vec<ResourceSpec>,
    /// Settings that have no effect but are accepted because the first release accepted them.
    pub(crate) ineffective: Vec<ConfigProblem>,
    /// Alerting settings that cannot currently work on this machine, such as a missing secret file. They do not fail
    /// validation.
    pub(crate) warnings: Vec<ConfigProblem>,
    /// Keys such as `node.name` that the environment or a flag has set.
    pub(crate) overridden: Vec<String>,
    /// The merged document (files, environment and flags), including the default sink.
    pub(crate) document: Value,
    /// The absolute path of the main file; `None` for the embedded quick start.
    pub(crate) file: Option<PathBuf>,
}

/// The inputs that a configuration is loaded from.
#[derive(Debug, Clone, Default)]
pub(crate) struct ConfigInputs {
    /// The main file. If `None`, the embedded quick start is used.
    pub(crate) file: Option<PathBuf>,
    /// The environment. Only `BELLWETHER_SECTION__KEY` variables are used.
    pub(crate) environment: Vec<(OsString, OsString)>,
    /// `--listen-http`.
    pub(crate) listen_http: Option<String>,
    /// `--data-dir`.
    pub(crate) data_dir: Option<String>,
    /// The secrets and receivers of the cluster that the files may refer to.
    pub(crate) stored: Stored,
    /// True if only the document is needed, so that keys and certificates may be missing, as in a pipeline.
    pub(crate) ignores_unreadable: bool,
    /// True if only the local sections are needed.
    pub(crate) ignores_shared: bool,
}

impl Config {
    /// Moves the document out, and frees the resources. A second copy of them would double their memory use.
    pub(crate) fn take_files(&mut self) -> Files {
        self.resources = Vec::new();
        let inputs = FileInputs {
            document: self.document.take(),
            settings: &self.shared,
            path: self.file.clone(),
            data_dir: self.node.data_dir.clone(),
            node: self.node.name.clone(),
            region: self.node.region.clone(),
            default_url: default_url(&self.listen),
            secrets: &self.secrets,
            keyring: self.keyring.clone(),
            policy: self.reload,
            overridden: self.overridden.clone(),
        };
        Files::new(&BUILD, inputs)
    }

    /// Like [`Self::load`], for a caller that cannot query the cluster. Also returns the references to secrets and
    /// receivers that the files do not declare.
    ///
    /// # Errors
    ///
    /// Every problem, each with its file, line and key.
    pub(crate) fn load_offline(
        config_inputs: &ConfigInputs,
    ) -> Result<(Self, Vec<ConfigProblem>), InvalidConfig> {
        match Self::load(config_inputs) {
            Ok(config) => Ok((config, Vec::new())),
            Err(strict) => match Self::load(&config_inputs.accepting_any()) {
                Ok(config) => Ok((config, strict.problems)),
                Err(_) => Err(strict),
            },
        }
    }

    /// Reads, merges, decodes and validates the configuration.
    ///
    /// # Errors
    ///
    /// Every problem, each with its file, line and key.
    pub(crate) fn load(config_inputs: &ConfigInputs) -> Result<Self, InvalidConfig> {
        Self::load_inner(config_inputs, false).map(|(config, _)| config)
    }

    /// Like [`Self::load`], and also returns remarks on settings that may be unintended.
    ///
    /// # Errors
    ///
    /// Every problem, each with its file, line and key.
    pub(crate) fn load_with_notes(
        config_inputs: &ConfigInputs,
    ) -> Result<(Self, Vec<ConfigProblem>), InvalidConfig> {
        Self::load_inner(config_inputs, true)
    }

    fn load_inner(
        config_inputs: &ConfigInputs,
        lint: bool,
    ) -> Result<(Self, Vec<ConfigProblem>), InvalidConfig> {
        let mut document = read(config_inputs)?;
        let overridden = document.overridden(variables::KNOWN);
        let mut unknown_secrets = BTreeSet::new();
        if config_inputs.stored.accepts_any {
            configuration::secret_names(document.value_mut(), &mut unknown_secrets);
        }
        let references = References { stored: &config_inputs.stored, unknown_secrets };
        let Loaded { value: mut config, document, ineffective, warnings, notes, .. } =
            document.decode(KINDS, |root, context| decode(root, context, references, lint))?;
        config.warnings.extend(warnings);
        // Absolute, because the path is reported to clients with another working directory.
        let file =
            config_inputs.file.clone().map(|file| std::path::absolute(&file).unwrap_or(file));
        Ok((Self { document, file, ineffective, overridden, ..config }, notes))
    }
}

impl ConfigInputs {
    /// Returns the same inputs, for which every secret and receiver exists.
    pub(crate) fn accepting_any(&self) -> Self {
        Self { stored: Stored { accepts_any: true, ..Stored::default() }, ..self.clone() }
    }
}

/// The objects outside the files that those may name.
struct References<'a> {
    stored: &'a Stored,
    /// The names that count as secrets although they are not known to be.
    unknown_secrets: BTreeSet<String>,
}

impl References<'_> {
    /// Returns all secrets that checks may name. Validating a check needs only their origins.
    fn with_local(self, local: &BTreeMap<String, Secret>) -> BTreeMap<String, Secret> {
        let unknown = self.unknown_secrets.into_iter().map(|name| (name, Vec::new()));
        let stored =
            self.stored.secrets.iter().map(|(name, secret)| (name.clone(), secret.origins.clone()));
        let others = unknown
            .chain(stored)
            .map(|(name, origins)| (name, Secret { file: PathBuf::new(), origins }));
        others.chain(local.clone()).collect()
    }
}

fn default_url(listen: &Listen) -> String {
    if listen.http.ip().is_unspecified() {
        return format!("{}://localhost:{}", listen.scheme(), listen.http.port());
    }
    format!("{}://{}", listen.scheme(), listen.http)
}

fn read(config_inputs: &ConfigInputs) -> Result<Document, InvalidConfig> {
    let mut document =
        config_inputs.file.as_deref().map_or_else(quickstart::read, Document::read)?;
    document.apply_environment(variables::KNOWN, &config_inputs.environment);
    if let Some(address) = &config_inputs.listen_http {
        document.apply_flag("--listen-http", ("listen", "http"), address);
    }
    if let Some(path) = &config_inputs.data_dir {
        document.apply_flag("--data-dir", ("node", "data_dir"), &overrides::absolute(path));
    }
    if config_inputs.file.is_none()
        && let Err(detail) = quickstart::require_fixed_port(document.value_mut())
    {
        return Err(document.reject("/listen/http", detail));
    }
    if config_inputs.ignores_unreadable {
        document.ignore_unreadable();
    }
    if config_inputs.ignores_shared {
        configuration::remove_shared(document.value_mut(), &BUILD);
    }
    document.include_dashboards();
    document.add_default_sink();
    Ok(document)
}

fn decode(
    root: &mut Fields<'_>,
    context: &Context<'_>,
    references: References<'_>,
    lint: bool,
) -> Config {
    let resolve_path = |pointer: &str, written: &str| context.path(pointer, written);
    let table = Table::of(root, &LOCAL_KEYS);
    let node = sections::node(&table.section("node"), &resolve_path);
    let cluster = sections::cluster(&table.section("cluster"), &node.data_dir);
    let listen = sections::listen(&table.section("listen"), &resolve_path);
    let auth = auth::decode(root, &table, &resolve_path);
    let peers = peers::decode(&table, &resolve_path);
    let secrets = context.secrets(root);
    let targets = targets::decode(&table);
    let omitted = &BUILD.omitted;
    let sinks = context.sinks(root, SINKS, omitted);
    reject_omitted_ec2(root, context.problems);
    let shared = configuration::read_settings(
        root,
        context,
        &BUILD,
        (&secrets, references.stored),
        &default_url(&listen),
    );
    let scope = Scope {
        node: &node.name,
        region: node.region.as_deref(),
        defaults: &shared.settings.defaults,
        secrets: &references.with_local(&secrets),
        omitted,
        lint,
    };
    let Resources { specs: resources, sections } = context.resources(root, &scope);
    validate_across_sections(root, &peers, &listen);
    Config {
        cluster,
        node,
        listen,
        auth,
        peers,
        sinks,
        secrets,
        targets,
        allow: logs::Allow::decode(&table.section("allow")),
        warnings: shared.warnings.clone(),
        shared,
        backup: crate::backup::decode(&table, &resolve_path),
        keyring: Keyring::decode(&table, &resolve_path),
        reload: ReloadPolicy::decode(&table),
        tracing: traces::decode(&table, &resolve_path),
        sections,
        resources,
        ineffective: Vec::new(),
        overridden: Vec::new(),
        document: Value::Null,
        file: None,
    }
}

/// Explains how to get the `ec2` action, which is otherwise only an unknown key.
fn reject_omitted_ec2(root: &mut Fields<'_>, problems: &model::decode::Problems) {
    let actions = root.raw("actions").and_then(Value::as_array).into_iter().flatten();
    for (n, action) in actions.enumerate() {
        if !cfg!(feature = "aws") && action.get("ec2").is_some() {
            problems.report(format!("/actions/{n}/ec2"), crate::kinds::missing_feature("aws"));
        }
    }
}

/// Validates constraints that span sections.
fn validate_across_sections(root: &Fields<'_>, peers: &Peers, listen: &Listen) {
    if peers.tls.is_some() && listen.peer.ip().is_unspecified() && listen.advertise.is_none() {
        let detail = format!(
            "listen.peer is {}, which other nodes cannot connect to; set listen.advertise to the \
             host and port at which they reach this node",
            listen.peer
        );
        root.problem("listen", detail);
    }
    // Only IP addresses count, because a host name may resolve to this machine.
    let is_remote =
        |peer: &String| peer.parse::<SocketAddr>().is_ok_and(|peer| !peer.ip().is_loopback());
    let is_loopback_only = listen.peer.ip().is_loopback() && listen.advertise.is_none();
    if is_loopback_only && peers.tls.is_some() && peers.addresses.iter().any(is_remote) {
        let detail = format!(
            "listen.peer is {}, which nodes on other machines cannot reach; set it to an address \
             of this machine that they can reach",
            listen.peer
        );
        root.problem("listen", detail);
    }
}
