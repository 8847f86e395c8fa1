//! Parses scripts, whose format is described in `tests/released/behaviour/README.md`.

use anyhow::{Context, Result, bail, ensure};
use bellwether_tests::Method;
use regex::Regex;

use crate::{filter::Filter, pattern::Condition};

pub(crate) const INDENT: &str = "  ";

pub(crate) struct Script {
    pub(crate) name: String,
    pub(crate) steps: Vec<Step>,
    releases: Releases,
}

/// The releases that record a script.
enum Releases {
    Since(String),
    Only(String),
}

/// The treatment of `<<TEXT>>`, a change that the changelog prescribes to get the old result.
#[derive(Clone, Copy)]
pub(crate) enum Remedies {
    Apply,
    Omit,
}

pub(crate) struct Step {
    /// The line without remedies, which names the step in recordings.
    pub(crate) line: String,
    pub(crate) action: Action,
    pub(crate) argument: String,
    pub(crate) body: String,
    pub(crate) options: Options,
}

pub(crate) enum Action {
    Prepare(Preparation),
    Observe(Observation),
}

/// A step without a result.
pub(crate) enum Preparation {
    Nodes,
    Start,
    Node,
    Token,
    File,
    Replace,
    Mock,
}

/// A step with a result.
pub(crate) enum Observation {
    Command,
    Request(Method),
    Watch,
    Read,
    Sent,
    Indexed,
}

#[derive(Default)]
pub(crate) struct Options {
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) until: Vec<Condition>,
    /// The name of each variable, and the path of its value.
    pub(crate) saves: Vec<(String, String)>,
    pub(crate) filters: Vec<Filter>,
    pub(crate) is_unrecorded: bool,
}

/// A line with the indented lines and the options that follow it.
pub(crate) struct Block<'a> {
    pub(crate) line: &'a str,
    pub(crate) body: String,
    options: Vec<&'a str>,
}

impl Script {
    pub(crate) fn parse(name: &str, text: &str, remedies: Remedies) -> Result<Self> {
        let blocks = blocks(text)?;
        let (header, blocks) = blocks.split_first().context("the script is empty")?;
        let releases = match first_word(header.line) {
            ("since", release) => Releases::Since(release.to_owned()),
            ("only", release) => Releases::Only(release.to_owned()),
            _ => bail!("a script starts with `since RELEASE` or `only RELEASE`"),
        };
        let remedy = Regex::new("<<(.*?)>>")?;
        let replacement = match remedies {
            Remedies::Apply => "$1",
            Remedies::Omit => "",
        };
        let mut steps = Vec::new();
        for block in blocks {
            let code = block.line.split(" # ").next().unwrap_or(block.line);
            let (verb, argument) = first_word(code);
            steps.push(Step {
                line: remedy.replace_all(block.line, "").into_owned(),
                action: Action::parse(verb)?,
                argument: remedy.replace_all(argument, replacement).into_owned(),
                body: remedy.replace_all(&block.body, replacement).into_owned(),
                options: Options::parse(&block.options).context(block.line.to_owned())?,
            });
        }
        Ok(Self { name: name.to_owned(), steps, releases })
    }

    pub(crate) fn is_for(&self, release: &str) -> bool {
        let numbers =
            |version: &str| -> Vec<u32> { version.split('.').flat_map(str::parse).collect() };
        match &self.releases {
            Releases::Since(first) => numbers(release) >= numbers(first),
            Releases::Only(only) => release == only,
        }
    }
}

impl Action {
    fn parse(verb: &str) -> Result<Self> {
        Ok(match verb {
            "nodes" => Self::Prepare(Preparation::Nodes),
            "start" => Self::Prepare(Preparation::Start),
            "node" => Self::Prepare(Preparation::Node),
            "token" => Self::Prepare(Preparation::Token),
            "file" => Self::Prepare(Preparation::File),
            "replace" => Self::Prepare(Preparation::Replace),
            "mock" => Self::Prepare(Preparation::Mock),
            "$" => Self::Observe(Observation::Command),
            "GET" | "POST" | "PUT" | "DELETE" => Self::Observe(Observation::Request(verb.parse()?)),
            "watch" => Self::Observe(Observation::Watch),
            "read" => Self::Observe(Observation::Read),
            "sent" => Self::Observe(Observation::Sent),
            "indexed" => Self::Observe(Observation::Indexed),
            _ => bail!("unknown step `{verb}`"),
        })
    }
}

impl Options {
    fn parse(lines: &[&str]) -> Result<Self> {
        let mut options = Self::default();
        for line in lines {
            let (option, arguments) = first_word(line);
            let (name, value) = first_word(arguments);
            match option {
                "header" => options.headers.push((name.to_owned(), value.to_owned())),
                "until" => options.until.push(Condition::parse(arguments)?),
                "save" => options.saves.push((name.to_owned(), value.to_owned())),
                "unrecorded" => options.is_unrecorded = true,
                _ => options.filters.push(Filter::parse(line)?),
            }
        }
        Ok(options)
    }
}

/// Iterates over the lines that are neither empty nor comments.
pub(crate) fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

pub(crate) fn blocks(text: &str) -> Result<Vec<Block<'_>>> {
    const NO_STEP: &str = "the first line is not a step";
    let mut blocks: Vec<Block<'_>> = Vec::new();
    for line in lines(text) {
        if let Some(body) = line.strip_prefix(INDENT) {
            blocks.last_mut().context(NO_STEP)?.body.extend([body, "\n"]);
        } else if let Some(option) = line.strip_prefix("| ") {
            blocks.last_mut().context(NO_STEP)?.options.push(option);
        } else {
            blocks.push(Block { line, body: String::new(), options: Vec::new() });
        }
    }
    Ok(blocks)
}

pub(crate) fn first_word(text: &str) -> (&str, &str) {
    text.split_once(' ').unwrap_or((text, ""))
}

/// Splits a command line at spaces. Single quotes enclose a whole argument.
pub(crate) fn arguments(line: &str) -> Result<Vec<&str>> {
    let mut arguments = Vec::new();
    let mut is_quoted = true;
    for part in line.split('\'') {
        is_quoted = !is_quoted;
        if is_quoted {
            arguments.push(part);
        } else {
            arguments.extend(part.split_whitespace());
        }
    }
    ensure!(!is_quoted, "a quote is not closed");
    Ok(arguments)
}
