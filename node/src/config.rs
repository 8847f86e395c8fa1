//! The node's configuration: its own sections, and the shared ones from the `config` crate.
//!
//! Invariant: a [`Config`] is always valid; it is not validated again later.

mod alerts;
mod auth;
pub(crate) mod cluster_wide;
mod digests;
mod peers;
pub(crate) mod quickstart;
mod samples;
pub(crate) mod schema;
mod sections;
#[cfg(test)]
mod tests;
mod traces;
mod variables;

use std::{
    collections::BTreeMap,
    ffi::OsString,
    net::SocketAddr,
    path::PathBuf,
    sync::{Arc, LazyLock},
};

pub(crate) use config::{
    ConfigProblem, InvalidConfig, Secret, Sink,
    applied::Draft,
    declared_id, declared_source_id,
    overrides::as_environment,
    prometheus::{document, document_with_warnings},
    targets::Targets,
};
use config::{Context, Document, Loaded, Resources, Scope, Sections, overrides, secrets, targets};
use model::{
    ResourceSpec,
    decode::Fields,
    kind::{Key, Table, ValueType},
    spec::Defaults,
};
use serde_json::Value;

use crate::kinds::{ACTIONS, KINDS, SINKS, omitted};
pub(crate) use auth::Auth;
use digests::IncludedFiles;
pub(crate) use digests::{Digests, IncludedDigest, is_unset};
pub(crate) use peers::Peers;
pub(crate) use sections::{Cluster, Grpc, Listen, ListenTls, Node};

/// The node's own sections. The `config` crate has the others.
pub(crate) static KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| {
    let about = "Alerting: receivers, routing, rules, on-call schedules and objectives.";
    let alerts = Key::new("alerts", ValueType::Object(&pager::KEYS), about);
    [CONSTANT_KEYS, &[alerts, actions::section(&ACTION), traces::key()]].concat()
});

static ACTION_KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| actions::keys(ACTIONS));
static ACTION: LazyLock<ValueType> = LazyLock::new(|| ValueType::Object(&ACTION_KEYS));

const CONSTANT_KEYS: &[Key] = &[
    sections::CLUSTER,
    sections::NODE,
    sections::LISTEN,
    auth::KEY,
    peers::PEERS,
    peers::TLS,
    targets::KEY,
    Key::new(
        "history",
        ValueType::Object(history::KEYS),
        "Storage, scraping and remote write of samples. Must be the same on all nodes.",
    ),
    analyzer::KEY,
    api::StatusPage::KEY,
    config::links::KEY,
];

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
    /// Storage, scraping and remote write of samples.
    pub(crate) history: history::Settings,
    /// Alerting rules and routing.
    pub(crate) alerts: pager::Settings,
    /// The operations that people, alerts and schedules can trigger.
    pub(crate) actions: Arc<[actions::Action]>,
    /// Forecasts, anomalies and recommendations.
    pub(crate) analysis: analyzer::Settings,
    /// The public status pages.
    pub(crate) status_pages: Vec<api::StatusPage>,
    /// The export of traces. If `None`, no spans are recorded.
    pub(crate) tracing: Option<traces::Tracing>,
    /// The links to logs and traces.
    pub(crate) links: Vec<config::links::Link>,
    /// Secrets by name.
    pub(crate) secrets: BTreeMap<String, Secret>,
    /// The address policy for checks that are declared over the API.
    pub(crate) targets: Targets,
    /// The sections that belong to kinds of check, by name.
    pub(crate) sections: Sections,
    /// Defaults for keys that a resource does not set.
    pub(crate) defaults: Defaults,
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
    /// `sha256:` and the hexadecimal SHA-256 of the document's JSON and of `included`.
    pub(crate) digest: String,
    /// The digest of the route, rule, template and Prometheus files.
    pub(crate) included: IncludedDigest,
    /// The digests of the sections that must be the same on all nodes.
    pub(crate) section_digests: Digests,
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
}

impl Config {
    /// Frees the document and its resources once the shards store them. A second copy would double their memory use.
    pub(crate) fn release_resources(&mut self) {
        self.resources = Vec::new();
        self.document = Value::Null;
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
        let document = read(config_inputs)?;
        let overridden = document.overridden(variables::KNOWN);
        let files = IncludedFiles::default();
        let Loaded { value: mut config, document, digest, ineffective, warnings, notes } =
            document.decode(KINDS, |root, context| decode(root, context, &files, lint))?;
        config.section_digests = digests::of(&document, &files);
        config.included = files.into_redacted(&document);
        let digest = config.included.extend(digest);
        config.warnings.extend(warnings);
        // Absolute, because the path is reported to clients with another working directory.
        let file =
            config_inputs.file.clone().map(|file| std::path::absolute(&file).unwrap_or(file));
        Ok((Self { document, digest, file, ineffective, overridden, ..config }, notes))
    }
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
        && let Err(detail) = quickstart::substitute(document.value_mut())
    {
        return Err(document.reject("/listen/http", detail));
    }
    document.add_default_sink();
    Ok(document)
}

fn decode(
    root: &mut Fields<'_>,
    context: &Context<'_>,
    files: &IncludedFiles,
    lint: bool,
) -> Config {
    let resolve_path = |pointer: &str, written: &str| context.path(pointer, written);
    let problems = context.problems;
    let table = Table::of(root, &KEYS);
    let cluster = sections::cluster(&table.section("cluster"));
    let node = sections::node(&table.section("node"), &resolve_path);
    let listen = sections::listen(&table.section("listen"), &resolve_path);
    let auth = auth::decode(root, &table, &resolve_path);
    let defaults = context.defaults(root);
    let peers = peers::decode(&table, &resolve_path);
    let secrets = context.secrets(root);
    let targets = targets::decode(&table);
    let omitted = &omitted();
    let sinks = context.sinks(root, SINKS, omitted);
    reject_omitted_ec2(&table, problems);
    let (history, mut warnings) = samples::decode(&table.section("history"), &resolve_path, files);
    let (alerts, of_alerts) = alerts::decode(
        &table.section("alerts"),
        &listen,
        &history.alerting,
        &resolve_path,
        problems,
        files,
    );
    warnings.extend(of_alerts);
    let region = node.region.as_deref();
    let scope =
        Scope { node: &node.name, region, defaults: &defaults, secrets: &secrets, omitted, lint };
    let Resources { specs: resources, sections } = context.resources(root, &scope);
    if lint && !peers.addresses.is_empty() {
        secrets::report_unsendable(&secrets, context.notes);
    }
    validate_across_sections(root, &peers, &listen, &resources);
    Config {
        cluster,
        node,
        listen,
        auth,
        peers,
        sinks,
        history,
        alerts,
        secrets,
        targets,
        actions: actions::decode(&table, context, ACTIONS).into(),
        analysis: analyzer::Settings::decode(&table),
        status_pages: api::StatusPage::decode_all(&table),
        links: config::links::decode(&table),
        tracing: traces::decode(&table, &resolve_path),
        sections,
        defaults,
        resources,
        ineffective: Vec::new(),
        warnings,
        overridden: Vec::new(),
        document: Value::Null,
        digest: String::new(),
        included: IncludedDigest::default(),
        section_digests: Digests::new(),
        file: None,
    }
}

/// Explains how to get the `ec2` action, which is otherwise only an unknown key.
fn reject_omitted_ec2(root: &Table<'_>, problems: &model::decode::Problems) {
    let actions = root.raw("actions").and_then(Value::as_array).into_iter().flatten();
    for (n, action) in actions.enumerate() {
        if !cfg!(feature = "aws") && action.get("ec2").is_some() {
            problems.report(format!("/actions/{n}/ec2"), crate::kinds::missing_feature("aws"));
        }
    }
}

/// Validates constraints that span sections.
fn validate_across_sections(
    root: &Fields<'_>,
    peers: &Peers,
    listen: &Listen,
    resources: &[ResourceSpec],
) {
    let is_source = |spec: &ResourceSpec| KINDS.of(&spec.check).is_some_and(|kind| kind.is_source);
    for (key, sources) in [("resources", false), ("sources", true)] {
        if !peers.addresses.is_empty() && resources.iter().any(|spec| is_source(spec) == sources) {
            root.problem(
                key,
                "a multi-node cluster has one shared configuration; move this to a separate file and apply it \
                 with `bellwether config apply FILE`",
            );
        }
    }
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
