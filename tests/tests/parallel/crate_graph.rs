//! The crate graph in `docs/development/architecture.md` matches the manifests, and an agent can be built without the
//! store.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    process::Command,
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::component::root;
use serde_json::Value;

/// Each workspace crate with its normal dependencies, without the prefix `bellwether-`.
struct Graph(BTreeMap<String, BTreeSet<String>>);

impl Graph {
    fn load() -> Result<Self> {
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(["metadata", "--no-deps", "--offline", "--format-version", "1"]);
        let output = cargo.current_dir(root()).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let metadata: Value = serde_json::from_slice(&output.stdout)?;
        let name = |item: &Value| {
            item["name"].as_str().unwrap_or_default().trim_start_matches("bellwether-").to_owned()
        };
        let packages = metadata["packages"].as_array().context("no packages")?;
        let crates = packages.iter().map(|package| {
            let dependencies = package["dependencies"].as_array().into_iter().flatten();
            (name(package), dependencies.filter(|d| d["kind"].is_null()).map(name).collect())
        });
        Ok(Self(crates.collect()))
    }

    /// The dependencies of a crate, and those of the workspace crates among them.
    fn closure(&self, name: &str) -> BTreeSet<String> {
        let direct = self.0.get(name).into_iter().flatten();
        direct.flat_map(|other| self.closure(other).into_iter().chain([other.clone()])).collect()
    }

    /// The workspace crates that a crate uses, except those that it also reaches through another one.
    fn arrows(&self, name: &str) -> Vec<&str> {
        let direct = &self.0[name];
        let indirect: BTreeSet<_> = direct.iter().flat_map(|other| self.closure(other)).collect();
        let own = direct.iter().filter(|other| self.0.contains_key(*other));
        own.filter(|other| !indirect.contains(*other)).map(String::as_str).collect()
    }
}

#[test]
fn the_documented_crate_graph_matches_the_manifests() -> Result<()> {
    let graph = Graph::load()?;
    let mut diagram = "```text\n".to_owned();
    let used = graph.closure("node");
    for name in graph.0.keys().filter(|name| *name == "node" || used.contains(*name)) {
        let arrows = graph.arrows(name);
        if !arrows.is_empty() {
            diagram += &format!("{name} -> {}\n", arrows.join(", "));
        }
    }
    diagram += "```";
    let page = fs::read_to_string(root().join("docs/development/architecture.md"))?;
    ensure!(
        page.contains(&diagram),
        "the crate graph in docs/development/architecture.md must be:\n{diagram}"
    );
    Ok(())
}

#[test]
fn configuration_and_kinds_link_without_rocksdb_raft_or_the_api() -> Result<()> {
    let graph = Graph::load()?;
    let kinds =
        graph.0.keys().filter(|name| name.starts_with("sink-") || name.starts_with("source-"));
    let others =
        ["agent", "api-types", "checks", "cli", "client", "config", "databases", "kit", "logs"];
    for name in kinds.map(String::as_str).chain(others) {
        let used = graph.closure(name);
        ensure!(used.contains("model"), "{name} is not a crate of the workspace");
        for heavy in ["rocksdb", "openraft", "raft", "api"] {
            ensure!(!used.contains(heavy), "{name} depends on {heavy}");
        }
    }
    Ok(())
}
