//! The configuration: strict YAML in, one immutable value or every problem at once out.
//!
//! Invariant: a [`Config`] that exists is valid; nothing in it is checked again later.

mod alerts;
pub(crate) mod applied;
mod auth;
mod cycles;
mod files;
#[cfg(any(test, fuzzing))]
pub(crate) mod fuzzing;
mod history;
mod home;
mod merge;
mod overrides;
mod peers;
mod place;
mod places;
mod problem;
pub(crate) mod quickstart;
mod remarks;
mod resources;
pub(crate) mod schema;
mod secrets;
mod sections;
mod sinks;
mod sources;
mod spelling;
mod targets;
mod templates;
#[cfg(test)]
mod tests;
mod text;
mod thresholds;
pub(crate) mod yaml;

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsString,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use model::{
    ResourceSpec,
    decode::{Fields, Problems},
    spec::{Defaults, Origin, SpecDecoder},
};
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};

pub(crate) use self::alerts::{document, document_with_warnings};
use crate::kinds::KINDS;
pub(crate) use auth::Auth;
use files::Reader;
pub(crate) use home::expanded;
pub(crate) use overrides::as_environment;
pub(crate) use peers::Peers;
use place::{Source, Sources, Tree};
pub(crate) use problem::{ConfigProblem, Invalid};
pub(crate) use resources::written_id;
pub(crate) use secrets::Secret;
pub(crate) use sections::{Cluster, Grpc, Listen, ListenTls, Node};
#[cfg(not(feature = "pulsar"))]
pub(crate) use sinks::NO_PULSAR;
pub(crate) use sinks::Sink;
pub(crate) use sources::written_source_id;
pub(crate) use targets::Targets;
pub(crate) use thresholds::load_thresholds;

/// The most values of a configuration, aliases and templates expanded.
const MAX_VALUES: usize = 8_000_000;

/// What the node runs by.
#[derive(Debug, Clone)]
pub(crate) struct Config {
    /// Who the cluster is.
    pub(crate) cluster: Cluster,
    /// Who and where this node is.
    pub(crate) node: Node,
    /// Where it listens.
    pub(crate) listen: Listen,
    /// How callers are known; if absent, anybody may do everything.
    pub(crate) auth: Option<Auth>,
    /// How it takes part in a cluster of several nodes.
    pub(crate) peers: Peers,
    /// Where events go.
    pub(crate) sinks: Vec<Sink>,
    /// How samples are kept, scraped and sent on.
    pub(crate) history: ::history::Settings,
    /// Who is told of what.
    pub(crate) alerts: pager::Settings,
    /// Secrets by name.
    pub(crate) secrets: BTreeMap<String, Secret>,
    /// Where checks of the API may connect to.
    pub(crate) targets: Targets,
    /// What kinds of check have in sections of their own, by the section's name.
    pub(crate) sections: BTreeMap<&'static str, Map<String, Value>>,
    /// What a declaration gets where it says nothing.
    pub(crate) defaults: Defaults,
    /// What is watched, in the order of the document.
    pub(crate) resources: Vec<ResourceSpec>,
    /// What never works, although a node takes it: the first release did.
    pub(crate) concerns: Vec<ConfigProblem>,
    /// Alerting settings that cannot work on this machine now, such as a missing secret file. They fail no check.
    pub(crate) warnings: Vec<ConfigProblem>,
    /// Keys such as `node.name` that the environment or a flag has set.
    pub(crate) overridden: Vec<String>,
    /// The merged document: files, environment and flags, the default sink written out.
    pub(crate) document: Value,
    /// `sha256:` and the hexadecimal SHA-256 of the document's JSON.
    pub(crate) digest: String,
    /// The main file as an absolute path; none for the embedded quick start.
    pub(crate) file: Option<PathBuf>,
}

/// Where a configuration comes from.
#[derive(Debug, Clone, Default)]
pub(crate) struct Origins {
    /// The main file; the embedded quick start where absent.
    pub(crate) file: Option<PathBuf>,
    /// The environment; only `BELLWETHER_SECTION__KEY` counts.
    pub(crate) environment: Vec<(OsString, OsString)>,
    /// `--listen-http`.
    pub(crate) listen_http: Option<String>,
    /// `--data-dir`.
    pub(crate) data_dir: Option<String>,
}

impl Config {
    /// Lets go of the document and its resources, once the shards hold them: a second copy would
    /// cost as much again.
    pub(crate) fn forget_resources(&mut self) {
        self.resources = Vec::new();
        self.document = Value::Null;
    }

    /// Reads, merges, decodes and checks.
    ///
    /// # Errors
    /// Every problem, each with its file, line and key.
    pub(crate) fn load(origins: &Origins) -> Result<Self, Invalid> {
        Self::examine(origins, false).map(|(config, _)| config)
    }

    /// The same, and what is worth a word although it may be meant.
    ///
    /// # Errors
    /// Every problem, each with its file, line and key.
    pub(crate) fn load_with_remarks(
        origins: &Origins,
    ) -> Result<(Self, Vec<ConfigProblem>), Invalid> {
        Self::examine(origins, true)
    }

    fn examine(origins: &Origins, closely: bool) -> Result<(Self, Vec<ConfigProblem>), Invalid> {
        let (mut sources, mut budget, mut problems) = (Sources::default(), MAX_VALUES, Vec::new());
        match read(origins, &mut sources, &mut budget, &mut problems) {
            Some(tree) => {
                let how = (origins.file.as_deref(), closely);
                Self::settle(tree, &sources, how, &mut budget, problems)
            }
            None => Err(Invalid::new(problems)),
        }
    }

    /// Decodes and checks what was read; `problems` are those of the reading.
    fn settle(
        mut tree: Tree,
        sources: &Sources,
        (file, closely): (Option<&Path>, bool),
        budget: &mut usize,
        mut problems: Vec<ConfigProblem>,
    ) -> Result<(Self, Vec<ConfigProblem>), Invalid> {
        if !tree.value.is_object() {
            let detail =
                "this is not a configuration; expected keys such as `cluster` and `resources`";
            problems.push(ConfigProblem::at(sources, tree.place.spot, "", detail));
            return Err(Invalid::new(problems));
        }
        sinks::put_default(&mut tree);
        let (decoded, concerns, remarks) =
            (Problems::default(), Problems::default(), Problems::default());
        let unfit = templates::expand(&mut tree, budget, &remarks);
        problems.extend(templates::locate(sources, &tree, unfit));
        let asides = Asides { concerns: &concerns, remarks: closely.then_some(&remarks) };
        let config = decode(&tree, sources, file, (&decoded, &asides));
        let located = |found: Problems| templates::locate(sources, &tree, found.into_vec());
        let warnings = templates::locate(sources, &tree, decoded.take_warnings());
        problems.extend(located(decoded));
        match config {
            Some(mut config) if problems.is_empty() => {
                config.warnings.extend(warnings);
                let concerns = located(concerns);
                // In the order of the lines.
                let remarks = Invalid::new(located(remarks)).problems;
                templates::take_out(&mut tree);
                let digest = digest(&tree.value);
                // Absolute, because clients that are told of it run elsewhere.
                let file = file.map(|file| std::path::absolute(file).unwrap_or(file.to_owned()));
                let overridden = overrides::overridden(&tree, sources);
                let document = tree.value;
                let config = Self { document, digest, file, concerns, overridden, ..config };
                Ok((config, remarks))
            }
            _ => Err(Invalid::new(problems)),
        }
    }
}

/// What is said of a configuration that is sound.
struct Asides<'a> {
    /// What never works.
    concerns: &'a Problems,
    /// What may be meant; none where nobody asks.
    remarks: Option<&'a Problems>,
}

fn read(
    origins: &Origins,
    sources: &mut Sources,
    budget: &mut usize,
    problems: &mut Vec<ConfigProblem>,
) -> Option<Tree> {
    let mut tree = match &origins.file {
        Some(file) => Reader::new(sources, budget, problems).read(file)?,
        None => {
            let parsed = quickstart::read(sources, budget);
            Reader::new(sources, budget, problems).accept(parsed)?
        }
    };
    problems.extend(overrides::apply_environment(&mut tree, sources, &origins.environment));
    let data_dir = origins.data_dir.as_deref().map(overrides::absolute);
    let flags = [
        ("--listen-http", ("listen", "http"), &origins.listen_http),
        ("--data-dir", ("node", "data_dir"), &data_dir),
    ];
    for (flag, path, value) in flags {
        if let Some(value) = value {
            overrides::apply_flag(&mut tree, sources, flag, path, value);
        }
    }
    if origins.file.is_none()
        && let Err(detail) = quickstart::substitute(&mut tree)
    {
        let found = tree.place.find("/listen/http");
        problems.push(ConfigProblem::at(sources, found.spot, found.key, detail));
        return None;
    }
    Some(tree)
}

fn decode(
    tree: &Tree,
    sources: &Sources,
    file: Option<&Path>,
    (problems, asides): (&Problems, &Asides<'_>),
) -> Option<Config> {
    let base = file.and_then(Path::parent).unwrap_or(Path::new(""));
    // Paths in a file start at the main file's directory, all others where the command runs.
    let place = |pointer: &str, written: &str| -> PathBuf {
        let written = expanded(written);
        match sources.get(tree.place.find(pointer).spot.source) {
            Source::File(_) => base.join(written),
            Source::Override(_) => written,
        }
    };
    let show = |pointer: &str| sources.show(tree.place.find(pointer).spot);
    let mut root = Fields::new(&tree.value, "", problems)?;
    let cluster = sections::cluster(root.object("cluster"));
    let node = sections::node(root.object("node"), &place);
    let listen = sections::listen(root.object("listen"), &place);
    let auth = auth::decode(&mut root, &place, problems);
    let defaults = root.object("defaults");
    let defaults =
        defaults.map_or_else(Defaults::default, |fields| Defaults::decode(fields, problems));
    let peers = peers::decode(&mut root, &place, problems);
    let secrets = secrets::decode(&mut root, &place, problems);
    let targets = targets::decode(&mut root, problems);
    let sinks = sinks::decode(&mut root, &place, problems);
    let history = history::decode(&mut root, &place, problems);
    let (alerts, warnings) = alerts::decode(&mut root, &listen, &place, problems);
    let decoder = SpecDecoder {
        kinds: KINDS,
        defaults: &defaults,
        origin: Origin::Config,
        node: &node.name,
        region: node.region.as_deref(),
        secrets: &secrets.keys().cloned().collect::<BTreeSet<_>>(),
    };
    // They have done their work by now.
    root.raw("templates");
    let specs = resources::decode(&mut root, &decoder, &place, &show, problems);
    let sections = sections::of_kinds(&mut root, problems);
    sections::missing_entries(&specs, &sections, problems);
    remarks::concerns(&specs, asides.concerns);
    secrets::outside(&specs, &secrets, asides.concerns);
    if let Some(remarks) = asides.remarks {
        remarks::remarks(&specs, &node.name, &show, remarks);
        if !peers.addresses.is_empty() {
            secrets::unsendable(&secrets, remarks);
        }
    }
    let resources = specs.into_iter().map(|(_, spec)| spec).collect::<Vec<_>>();
    check_as_a_whole(&root, &peers, &listen, &resources);
    sections::later_sections(&mut root);
    root.finish();
    Some(Config {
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
        sections,
        defaults,
        resources,
        concerns: Vec::new(),
        warnings,
        overridden: Vec::new(),
        document: Value::Null,
        digest: String::new(),
        file: None,
    })
}

/// What one section asks of another.
fn check_as_a_whole(root: &Fields<'_>, peers: &Peers, listen: &Listen, resources: &[ResourceSpec]) {
    let is_source = |spec: &ResourceSpec| KINDS.of(&spec.check).is_some_and(|kind| kind.is_source);
    for (key, sources) in [("resources", false), ("sources", true)] {
        if !peers.addresses.is_empty() && resources.iter().any(|spec| is_source(spec) == sources) {
            root.problem(
                key,
                "a cluster of several nodes has one configuration: keep this in a file of its own, and apply that with \
                 `bellwether config apply FILE`",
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
    // A name can be this machine's.
    let is_elsewhere =
        |peer: &String| peer.parse::<SocketAddr>().is_ok_and(|peer| !peer.ip().is_loopback());
    let hides = listen.peer.ip().is_loopback() && listen.advertise.is_none();
    if hides && peers.tls.is_some() && peers.addresses.iter().any(is_elsewhere) {
        let detail = format!(
            "listen.peer is {}, which nodes on other machines cannot reach; set it to an address \
             of this machine that they can reach",
            listen.peer
        );
        root.problem("listen", detail);
    }
}

/// Raised when a default changes that a stored declaration holds: a node of the new version then reads the same
/// document anew.
const READING: u32 = 2;

fn digest(document: &Value) -> String {
    let digest = Sha256::digest(format!("{READING} {document}"));
    format!("sha256:{}", model::hexadecimal(&digest))
}

/// The value of a YAML text without faults, for tests of what is written.
#[cfg(any(test, fuzzing))]
pub(crate) fn yaml_value(text: &str) -> Option<Value> {
    let source = Sources::default().add(Source::File(String::new()));
    let parsed = yaml::parse(text, source, &mut 100_000);
    parsed.tree.filter(|_| parsed.faults.is_empty()).map(|tree| tree.value)
}
