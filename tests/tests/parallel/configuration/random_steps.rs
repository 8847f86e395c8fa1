//! Random reloads, applies, rollbacks, API writes and restarts on three nodes, compared with a model.
//!
//! Invariant: after each step, every running node monitors exactly what is declared and was not rejected.
//! The environment variables `BELLWETHER_SEED` and `STEPS` select another run.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{Client, Cluster, Config, cluster::name};
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::SliceRandom};
use serde_json::{Value, json};

use super::{
    APPLY, WAIT, active_version, config, delete, expect_status, get, heartbeat, items, merged, put,
    reload, roll_back, rule_groups, store,
};

const DEFAULT_STEPS: u64 = 20;
/// Few names, so that files, applied documents and the API often collide.
const NAMES: u32 = 4;

/// Steps are dealt from a shuffled deck, so that a short run has every kind.
const DECK: [Step; 10] = [
    Step::Edit { nodes: 1 },
    Step::Edit { nodes: 2 },
    Step::Edit { nodes: 3 },
    Step::Apply,
    Step::RollBack,
    Step::Put,
    Step::Put,
    Step::Delete,
    Step::KillOrRestart,
    Step::KillOrRestart,
];

#[derive(Debug, Clone, Copy)]
enum Step {
    Edit { nodes: usize },
    Apply,
    RollBack,
    Put,
    Delete,
    KillOrRestart,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Object {
    Resource(u32),
    Group(u32),
}

impl Object {
    /// The resource's id, or the group's name.
    fn id(self) -> String {
        match self {
            Self::Resource(n) => format!("service:job{n}"),
            Self::Group(n) => format!("group{n}"),
        }
    }

    fn is_resource(self) -> bool {
        matches!(self, Self::Resource(_))
    }

    fn path(self) -> String {
        let kind = if self.is_resource() { "infrastructure/resources" } else { "rule-groups" };
        format!("{kind}/{}", self.id())
    }

    fn declaration(self) -> Value {
        match self {
            Self::Resource(n) => heartbeat(&format!("job{n}")),
            Self::Group(n) => {
                let rule = json!({"alert": format!("Never{n}"), "expr": "vector(0) > 1"});
                json!({"name": self.id(), "rules": [rule]})
            }
        }
    }
}

type Objects = BTreeSet<Object>;

/// Returns the declarations of the resources, and those of the rule groups.
fn declarations(objects: &Objects) -> (Vec<Value>, Vec<Value>) {
    let of_kind = |is_resource: bool| -> Vec<Value> {
        let selected = objects.iter().filter(|object| object.is_resource() == is_resource);
        selected.map(|object| object.declaration()).collect()
    };
    (of_kind(true), of_kind(false))
}

/// One version of the configuration.
#[derive(Debug, Clone, Default)]
struct Version {
    files: Objects,
    applied: Option<Objects>,
}

impl Version {
    /// Applied resources replace those of the files, whereas applied rule groups are added.
    fn declared(&self) -> Objects {
        let Some(applied) = &self.applied else { return self.files.clone() };
        self.files.iter().filter(|object| !object.is_resource()).chain(applied).copied().collect()
    }
}

#[derive(Debug, Default)]
struct Model {
    /// Each node's files. A running node has also loaded them.
    files: [Objects; 3],
    /// The last files that had a majority. A rollback does not change them.
    agreed: Objects,
    active: Version,
    api: Objects,
    down: Option<usize>,
}

impl Model {
    fn running(&self) -> Vec<usize> {
        (0..3).filter(|n| self.down != Some(*n)).collect()
    }

    fn has_agreed_files(&self) -> bool {
        self.running().iter().any(|n| self.files[*n] == self.agreed)
    }

    fn majority(&self) -> Option<Objects> {
        let loaded: Vec<&Objects> = self.running().into_iter().map(|n| &self.files[n]).collect();
        let votes = |files: &Objects| loaded.iter().filter(|other| **other == files).count();
        loaded.iter().copied().find(|files| votes(files) >= 2).cloned()
    }

    /// Activates the files of a majority if they are new. They replace what was applied (`reload.replace_applied`).
    fn decide(&mut self) {
        if let Some(files) = self.majority().filter(|files| *files != self.agreed) {
            self.agreed.clone_from(&files);
            self.activate(Version { files, applied: None });
        }
    }

    /// The configuration adopts the objects that it declares, so they do not return to the API later.
    fn activate(&mut self, version: Version) {
        let declared = version.declared();
        self.api.retain(|object| !declared.contains(object));
        self.active = version;
    }

    /// Returns the owner of everything that must be monitored, by id.
    fn owners(&self) -> BTreeMap<String, String> {
        let declared = self.active.declared().into_iter().map(|object| (object, "config"));
        let added = self.api.iter().map(|object| (*object, "api"));
        declared.chain(added).map(|(object, owner)| (object.id(), owner.to_owned())).collect()
    }
}

/// Returns the owner of each resource and running rule group of a node, by id.
async fn monitored(client: &Client) -> Result<BTreeMap<String, String>> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut owners = BTreeMap::new();
    for row in client.list("limit=500").await? {
        owners.insert(text(&row["resource_id"]), text(&row["managed_by"]));
    }
    for group in rule_groups(client).await? {
        let object = get(client, &format!("rule-groups/{group}")).await?;
        ensure!(owners.insert(group, text(&object["managed_by"])).is_none(), "{object} runs twice");
    }
    Ok(owners)
}

struct Run {
    cluster: Cluster,
    random: StdRng,
    model: Model,
    history: BTreeMap<u64, Version>,
    /// The number of a resource and a group that only one document has. Nodes vote on resources and on settings
    /// separately, so any two documents must differ in both.
    serial: u32,
}

impl Run {
    async fn start(seed: u64) -> Result<Self> {
        let mut run = Self {
            cluster: Cluster::prepare(3, &Config::new())?,
            random: StdRng::seed_from_u64(seed),
            model: Model::default(),
            history: BTreeMap::new(),
            serial: 100,
        };
        run.write_files(&[0, 1, 2])?;
        run.cluster.launch().await?;
        run.model.decide();
        Ok(run)
    }

    fn any_running(&mut self) -> usize {
        let running = self.model.running();
        running[self.random.random_range(0..running.len())]
    }

    fn any_client(&mut self) -> Client {
        let n = self.any_running();
        self.cluster.nodes[n].client()
    }

    /// Returns a new document, whose groups are numbered from `first_group`.
    fn any_document(&mut self, first_group: u32) -> Objects {
        self.serial += 1;
        let all = (0..NAMES).flat_map(|n| [Object::Resource(n), Object::Group(first_group + n)]);
        let mut objects: Objects = all.filter(|_| self.random.random_bool(0.4)).collect();
        objects.extend([Object::Resource(self.serial), Object::Group(self.serial)]);
        objects
    }

    /// Gives these nodes the same new files, also one that is down.
    fn write_files(&mut self, nodes: &[usize]) -> Result<()> {
        let objects = self.any_document(0);
        let (resources, groups) = declarations(&objects);
        let file = config(&json!({"resources": resources, "alerts": {"rule_files": ["rules.yml"]},
            "reload": {"replace_applied": true}}));
        for &n in nodes {
            let node = &self.cluster.nodes[n];
            fs::write(node.dir().join("rules.yml"), json!({"groups": groups}).to_string())?;
            node.configure(&file.clone().member(self.cluster.membership(n, &name(n))))?;
            self.model.files[n].clone_from(&objects);
        }
        Ok(())
    }

    async fn edit(&mut self, count: usize) -> Result<()> {
        let mut nodes = [0, 1, 2];
        nodes.shuffle(&mut self.random);
        self.write_files(&nodes[..count])?;
        let asked = self.any_running();
        let response = reload(&self.cluster.nodes[asked].client()).await?;
        let model = &mut self.model;
        // A node that has the agreed files waits for no majority.
        if model.majority().is_none() && model.files[asked] != model.agreed {
            // The node that is down may complete the majority of the files that are already agreed.
            if !(model.down.is_some() && model.has_agreed_files() && response.status.is_success()) {
                ensure!(response.status.is_client_error(), "no majority: {}", response.text);
                return Ok(());
            }
        }
        let before = model.agreed.clone();
        model.decide();
        if model.majority().is_some() {
            // A reload ends a rollback, and replaces what was applied.
            model.activate(Version { files: model.agreed.clone(), applied: None });
        }
        if model.agreed == before && model.files[asked] != before {
            return expect_status(
                &response,
                422,
                "the files of the node that was asked are not active",
            );
        }
        let report = response.success()?.json();
        for (n, files) in model.files.iter().enumerate() {
            let state = match (model.down == Some(n), *files == model.agreed) {
                (true, _) => "unreachable",
                (false, true) => "ok",
                (false, false) => "stale",
            };
            let node = items(&report["nodes"]).iter().find(|node| node["name"] == name(n));
            ensure!(node.is_some_and(|node| node["state"] == state), "{n} is {state}: {report}");
        }
        Ok(())
    }

    /// Applied groups have other names than those of the files, because the model has no rule for that conflict.
    async fn apply(&mut self) -> Result<()> {
        let objects = self.any_document(NAMES);
        let (resources, groups) = declarations(&objects);
        let document = json!({"resources": resources, "alerts": {"rule_groups": groups}});
        store(&self.any_client(), APPLY, &document).await?;
        let files = self.model.active.files.clone();
        self.model.activate(Version { files, applied: Some(objects) });
        Ok(())
    }

    async fn roll_back(&mut self) -> Result<()> {
        // A node with other files lacks the keys that the restored version needs.
        let mut current = self.model.running();
        current.retain(|n| self.model.files[*n] == self.model.agreed);
        current.shuffle(&mut self.random);
        let client = self.cluster.nodes[current[0]].client();
        let retained = get(&client, "config/history").await?;
        let numbers = items(&retained).iter().skip(1).filter_map(|entry| entry["version"].as_u64());
        // With older files and an applied document, it is open which of them the next reload replaces.
        let candidates: Vec<(u64, Version)> = numbers
            .filter_map(|number| Some((number, self.history.get(&number)?.clone())))
            .filter(|(_, version)| version.applied.is_none() || version.files == self.model.agreed)
            .collect();
        if candidates.is_empty() {
            return self.apply().await;
        }
        let (number, version) = candidates[self.random.random_range(0..candidates.len())].clone();
        roll_back(&client, number).await?.success()?;
        self.model.activate(version);
        Ok(())
    }

    /// Writes a resource and a rule group, each of which the configuration may own.
    async fn put(&mut self) -> Result<()> {
        let resource = Object::Resource(self.random.random_range(0..NAMES));
        let group = Object::Group(self.random.random_range(0..2 * NAMES));
        for object in [resource, group] {
            // Differs from the configuration's declaration, so that the write is never a no-op.
            let change = if object.is_resource() {
                json!({"failures": 3})
            } else {
                json!({"interval": "2m"})
            };
            let body = merged(&object.declaration(), &change);
            let response = put(&self.any_client(), &object.path(), &body).await?;
            if self.model.active.declared().contains(&object) {
                expect_status(&response, 409, &object.path())?;
            } else {
                response.success()?;
                self.model.api.insert(object);
            }
        }
        Ok(())
    }

    /// Deletes one object of the configuration, and one of the API.
    async fn delete(&mut self) -> Result<()> {
        let client = self.any_client();
        let mut declared: Vec<Object> = self.model.active.declared().into_iter().collect();
        declared.shuffle(&mut self.random);
        let path = declared[0].path();
        expect_status(&delete(&client, &path).await?, 409, &path)?;

        let mut added: Vec<Object> = self.model.api.iter().copied().collect();
        added.shuffle(&mut self.random);
        let Some(object) = added.pop() else { return Ok(()) };
        let response = delete(&client, &object.path()).await?;
        // A retry finds nothing if the outcome of the first attempt was unknown.
        if response.status.as_u16() != 404 {
            response.success()?;
        }
        self.model.api.remove(&object);
        Ok(())
    }

    async fn kill_or_restart(&mut self) -> Result<()> {
        let Some(n) = self.model.down.take() else {
            let n = self.any_running();
            self.model.down = Some(n);
            return self.cluster.nodes[n].kill();
        };
        self.cluster.nodes[n].launch().await?;
        self.model.decide();
        self.cluster.formed().await
    }

    async fn take(&mut self, step: Step) -> Result<()> {
        match step {
            Step::Edit { nodes } => self.edit(nodes).await?,
            // A stored version lacks the keys in the files, so a new one may be rejected until they are updated.
            Step::Apply | Step::RollBack if !self.model.has_agreed_files() => self.edit(3).await?,
            Step::Apply => self.apply().await?,
            Step::RollBack => self.roll_back().await?,
            Step::Put => self.put().await?,
            Step::Delete => self.delete().await?,
            Step::KillOrRestart => self.kill_or_restart().await?,
        }
        self.compare().await
    }

    /// Waits until all running nodes agree with the model, and records the active version.
    async fn compare(&mut self) -> Result<()> {
        let expected = self.model.owners();
        for n in self.model.running() {
            let client = self.cluster.nodes[n].client();
            WAIT.until(&format!("{} monitors {expected:?}", name(n)), async || {
                let found = monitored(&client).await?;
                ensure!(found == expected, "it monitors {found:?}");
                Ok(())
            })
            .await?;
        }
        let number = active_version(&self.any_client()).await?;
        self.history.insert(number, self.model.active.clone());
        Ok(())
    }
}

fn number_from_env(variable: &str, default: u64) -> Result<u64> {
    let Ok(text) = env::var(variable) else { return Ok(default) };
    text.parse().with_context(|| format!("{variable} is not a number: {text}"))
}

#[expect(clippy::print_stderr, reason = "part of a failing test's output")]
fn trace(line: &str) {
    eprintln!("{line}");
}

#[tokio::test(flavor = "multi_thread")]
async fn everything_that_is_declared_is_monitored_or_rejected() -> Result<()> {
    let seed = mutate::seed();
    let steps = number_from_env("STEPS", DEFAULT_STEPS)?;
    trace(&format!("BELLWETHER_SEED={seed} STEPS={steps}"));
    let mut run = Run::start(seed).await?;
    run.compare().await?;
    let mut deck = DECK;
    for (number, card) in (0..steps).zip((0..DECK.len()).cycle()) {
        if card == 0 {
            deck.shuffle(&mut run.random);
        }
        let step = deck[card];
        trace(&format!("step {number}: {step:?}, from {:?}", run.model));
        run.take(step)
            .await
            .with_context(|| format!("BELLWETHER_SEED={seed}, step {number}: {step:?}"))?;
    }
    Ok(())
}
