//! Passes every YAML block of the manual through the binary.
//!
//! A block without a file name is a complete configuration. A block whose first line is `# NAME.yaml` or `# NAME.yml`
//! is that file, and its name selects the command that checks it. Each block is checked in a directory that also has:
//!
//! - the named blocks of its page; of several with one name, the nearest;
//! - a dummy for each secret file that the page names by a relative path, and for each file in `dashboards/`;
//! - `certs/`, with certificates for the nodes n1, n2 and n3.

use std::{
    cmp::Reverse,
    fs,
    os::unix::fs::symlink,
    path::Path,
    process::{Child, Output, Stdio},
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{Config, Node, component::root};
use tempfile::TempDir;

/// The number of commands that run at the same time.
const CONCURRENCY: usize = 4;
const SECRET_SUFFIXES: [&str; 5] = [".token", ".pass", ".key", ".url", ".txt"];
/// The text by which `check config` reports a syntax error.
const SYNTAX_ERROR: &str = "is not valid YAML";

struct Block {
    /// The line number of the opening fence.
    line: usize,
    text: String,
}

impl Block {
    fn name(&self) -> Option<&str> {
        let name = self.text.lines().next()?.strip_prefix("# ")?;
        let is_yaml = name.ends_with(".yaml") || name.ends_with(".yml");
        (is_yaml && is_inside(name) && !name.contains(' ')).then_some(name)
    }

    /// Returns the command that validates the block, or `None` if it only has to be well-formed YAML.
    fn command(&self) -> Option<[&'static str; 2]> {
        let path = self.name().unwrap_or("bellwether.yaml");
        match path.rsplit('/').next().unwrap_or(path) {
            name if name.starts_with("bellwether") => Some(["check", "config"]),
            name if name.starts_with("alertmanager") => Some(["check", "routes"]),
            name if name.ends_with(".test.yml") => Some(["test", "rules"]),
            name if name.contains("rules") => Some(["check", "rules"]),
            _ => None,
        }
    }

    /// Returns true if only a binary with the optional cloud features accepts the block.
    fn needs_clouds(&self) -> bool {
        let mut words = self.text.split([' ', '\n', '{']);
        self.command() == Some(["check", "config"])
            && words.any(|word| {
                ["aws:", "google:", "azure:", "ec2_sd_configs:"].contains(&word)
                    || word.starts_with("s3://")
            })
    }

    fn dummy_files(&self) -> impl Iterator<Item = &str> {
        let words = self.text.split(|c: char| !c.is_ascii_alphanumeric() && !"._-/".contains(c));
        words.filter(|word| {
            let is_secret = SECRET_SUFFIXES.iter().any(|suffix| word.ends_with(suffix));
            let is_dashboard = word.starts_with("dashboards/") && word.ends_with(".json");
            (is_secret || is_dashboard) && is_inside(word) && !word.starts_with("certs/")
        })
    }

    /// Returns the errors and warnings of the block's command, if there are any.
    fn failure(&self, output: &Output) -> Option<String> {
        let stderr = String::from_utf8_lossy(&output.stderr);
        let has_warning = stderr.lines().any(|line| line.starts_with("warning:"));
        let has_failed = match self.command() {
            Some(_) => !output.status.success() || has_warning,
            None => stderr.contains(SYNTAX_ERROR),
        };
        has_failed.then(|| format!("{stderr}{}", String::from_utf8_lossy(&output.stdout)))
    }
}

/// Returns true for a relative path that cannot leave its directory.
fn is_inside(path: &str) -> bool {
    !path.starts_with('/') && !path.contains("..")
}

/// Returns the YAML blocks of a page, without the indentation of an enclosing list.
fn blocks(page: &str) -> Vec<Block> {
    let (mut found, mut lines) = (Vec::new(), page.lines().zip(1..));
    while let Some((fence, line)) = lines.next() {
        let Some(indent) = fence.strip_suffix("```yaml").filter(|rest| rest.trim().is_empty())
        else {
            continue;
        };
        let body = lines.by_ref().map(|(text, _)| text).take_while(|text| text.trim() != "```");
        let text = body.flat_map(|text| [text.strip_prefix(indent).unwrap_or(text), "\n"]);
        found.push(Block { line, text: text.collect() });
    }
    found
}

fn write(path: &Path, text: &str) -> Result<()> {
    fs::create_dir_all(path.parent().context("no parent directory")?)?;
    Ok(fs::write(path, text)?)
}

/// Writes the files of a block to a new directory, and starts its command there.
fn start(node: &Node, block: &Block, page: &[Block]) -> Result<(TempDir, Child)> {
    let directory = tempfile::tempdir()?;
    let at = |name: &str| directory.path().join(name);
    symlink(node.dir().join("certs"), at("certs"))?;
    let mut nearest_last: Vec<&Block> = page.iter().collect();
    nearest_last.sort_by_key(|other| Reverse(other.line.abs_diff(block.line)));
    for other in nearest_last {
        for name in other.dummy_files() {
            let text = match name.rsplit('.').next() {
                // Validation parses the URL, but does not connect to it.
                Some("url") => "http://127.0.0.1:7420/hook",
                Some("json") => r#"{"schemaVersion": 41, "panels": []}"#,
                _ => "dummy",
            };
            write(&at(name), text)?;
        }
        if let Some(name) = other.name() {
            write(&at(name), &other.text)?;
        }
    }
    let file = block.name().unwrap_or("example.yaml");
    write(&at(file), &block.text)?;
    let mut command = node.command();
    command.args(block.command().unwrap_or(["check", "config"])).arg(file);
    command.current_dir(directory.path()).stdout(Stdio::piped()).stderr(Stdio::piped());
    Ok((directory, command.spawn()?))
}

/// Checks the blocks that need the cloud features, or all others. Returns their number and the failures.
fn check(pages: &[(String, Vec<Block>)], clouds: bool) -> Result<(usize, Vec<String>)> {
    let node = Node::prepare(&Config::new())?;
    let certs = node.command().args(["certs", "--out", "certs", "n1", "n2", "n3"]).output()?;
    ensure!(certs.status.success(), "{}", String::from_utf8_lossy(&certs.stderr));
    let mut selected: Vec<(&str, &Block, &[Block])> = Vec::new();
    for (name, page) in pages {
        let wanted = page.iter().filter(|block| block.needs_clouds() == clouds);
        selected.extend(wanted.map(|block| (name.as_str(), block, page.as_slice())));
    }
    let mut failures = Vec::new();
    for batch in selected.chunks(CONCURRENCY) {
        let started = batch.iter().map(|(_, block, page)| start(&node, block, page));
        let started = started.collect::<Result<Vec<_>>>()?;
        for ((name, block, _), (_directory, child)) in batch.iter().zip(started) {
            if let Some(failure) = block.failure(&child.wait_with_output()?) {
                failures.push(format!("{name}:{}:\n{failure}", block.line));
            }
        }
    }
    Ok((selected.len(), failures))
}

fn check_manual(clouds: bool, min_examples: usize) -> Result<()> {
    let mut pages = Vec::new();
    for (path, text) in super::pages()? {
        pages.push((path.strip_prefix(root())?.display().to_string(), blocks(&text)));
    }
    let (checked, failures) = check(&pages, clouds)?;
    ensure!(failures.is_empty(), "{} invalid examples:\n\n{}", failures.len(), failures.join("\n"));
    ensure!(checked >= min_examples, "found only {checked} examples");
    Ok(())
}

#[test]
fn every_yaml_example_is_valid() -> Result<()> {
    check_manual(false, 75)
}

#[test]
#[ignore = "needs every cargo feature; run `make test-integration AREA=full`"]
fn integration_full_every_yaml_example_of_a_cloud_is_valid() -> Result<()> {
    check_manual(true, 5)
}

#[test]
fn invalid_examples_are_reported_with_their_page_and_line() -> Result<()> {
    let page = [
        "1. Valid:\n   ```yaml\n   # values.yaml\n   replicas: 3\n   ```",
        "```yaml\nnode: { naem: n1 }\n```",
        "```yaml\n# values.yaml\nreplicas: [3\n```",
        "```yaml\n# alertmanager.yml\nroute: { receiver: missing }\n```",
        "```yaml\n# shop-rules.yml\ngroups: 3\n```",
        "```yaml\nsources: [{ aws: { skipped: true } }]\n```",
    ];
    let (checked, failures) = check(&[("page.md".to_owned(), blocks(&page.join("\n")))], false)?;
    let places: Vec<_> = failures.iter().filter_map(|failure| failure.lines().next()).collect();
    assert_eq!(checked, 5);
    assert_eq!(places, ["page.md:6:", "page.md:9:", "page.md:13:", "page.md:17:"], "{failures:?}");
    Ok(())
}
