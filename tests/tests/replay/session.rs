//! Runs one script against its own nodes and mocks.
//!
//! Invariant: a step is repeated only until the conditions in its script hold, and never until it matches a recording.

use std::{collections::BTreeMap, fs, path::Path, time::Duration};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Client, Cluster, Config, Method, Node, Wait, config::ListenAddresses, receiver::Reply,
};
use serde_json::{Value, json};

use crate::{
    filter::{self, Filter},
    mocks::Mocks,
    pattern,
    recording::{Recording, parse_body},
    script::{self, Action, Observation, Preparation, Script, Step, first_word},
};

/// Time limit for one step, as for a node's start.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);
/// Polls slowly enough to stay below the rate limit of status pages, 50 requests per second.
const CONDITIONS: Wait = Wait::up_to(STEP_TIMEOUT).every(Duration::from_millis(100));
/// The response headers that programs act on.
const HEADERS: [&str; 6] =
    ["content-type", "etag", "link", "location", "allow", "www-authenticate"];
/// Replaces the settings of whoever runs the test.
const ENVIRONMENT: [(&str, &str); 3] = [("TZ", "UTC"), ("USER", "ann"), ("NO_PROXY", "127.0.0.1")];

pub(crate) struct Session<'a> {
    binary: &'a Path,
    cluster: Option<Cluster>,
    /// The index of the node that steps use.
    current: usize,
    token: Option<String>,
    variables: BTreeMap<String, String>,
    mocks: Mocks,
}

impl<'a> Session<'a> {
    /// Runs a script, and applies the `common` filters to each result.
    pub(crate) async fn run(
        script: &Script,
        binary: &'a Path,
        common: &[Filter],
    ) -> Result<Recording> {
        let mocks = Mocks::start().await?;
        let variables = mocks.variables();
        let mut session = Self { binary, cluster: None, current: 0, token: None, variables, mocks };
        let mut recording = Recording::default();
        for step in &script.steps {
            let result = session.step(step).await.with_context(|| step.line.clone())?;
            if let Some(mut result) = result.filter(|_| !step.options.is_unrecorded) {
                filter::name_variables(&mut result, &session.variables);
                for filter in step.options.filters.iter().chain(common) {
                    filter.apply(&mut result);
                }
                recording.push(&step.line, result);
            }
        }
        // Only the logs of a script that did not finish are printed.
        if let Some(cluster) = &mut session.cluster {
            cluster.nodes.iter_mut().for_each(Node::keep_quiet);
        }
        Ok(recording)
    }

    async fn step(&mut self, step: &Step) -> Result<Option<Value>> {
        let observation = match &step.action {
            Action::Prepare(preparation) => {
                self.prepare(preparation, step).await?;
                return Ok(None);
            }
            Action::Observe(observation) => observation,
        };
        let attempt = async || {
            let result = self.observe(observation, step).await?;
            ensure!(step.options.until.iter().all(|one| one.holds(&result)), "got {result}");
            Ok(result)
        };
        let result = if step.options.until.is_empty() {
            attempt().await?
        } else {
            CONDITIONS.until("the step's conditions hold", attempt).await?
        };
        for (name, path) in &step.options.saves {
            let found = pattern::select(&result, path);
            let value = found.first().and_then(Value::as_str);
            let value = value.with_context(|| format!("no string at {path} in {result}"))?;
            self.variables.insert(name.clone(), value.to_owned());
        }
        Ok(Some(result))
    }

    async fn prepare(&mut self, preparation: &Preparation, step: &Step) -> Result<()> {
        let argument = self.expand(&step.argument);
        let body = self.expand(&step.body);
        match preparation {
            Preparation::Nodes => self.prepare_nodes(argument.parse()?, &body)?,
            Preparation::Start => {
                let cluster = self.cluster.as_mut().context("`nodes` must come first")?;
                match cluster.nodes.as_mut_slice() {
                    [single] => single.launch().await.map(drop)?,
                    _ => cluster.launch().await?,
                }
            }
            Preparation::Node => {
                self.current = argument.parse::<usize>()?.checked_sub(1).context("no such node")?;
            }
            Preparation::Token => self.token = Some(argument).filter(|token| !token.is_empty()),
            Preparation::File => {
                let file = self.node()?.dir().join(argument);
                fs::create_dir_all(file.parent().context("the file has no directory")?)?;
                fs::write(file, body)?;
            }
            Preparation::Replace => {
                let file = self.node()?.config_file();
                let yaml = fs::read_to_string(&file)?;
                ensure!(yaml.contains(&argument), "the text is not in the configuration:\n{yaml}");
                fs::write(file, yaml.replace(&argument, body.trim_end()))?;
            }
            Preparation::Mock => {
                let (prefix, status) = first_word(&argument);
                let status = if status.is_empty() { 200 } else { status.parse()? };
                self.mocks.set(prefix, Reply::of(status, &body));
            }
        }
        Ok(())
    }

    fn prepare_nodes(&mut self, count: usize, yaml: &str) -> Result<()> {
        // Events have a total order only within a shard.
        let config = Config::new().shards(1).extra(yaml);
        let mut cluster = if count == 1 {
            Cluster::single_node(&config, self.binary.to_owned())?
        } else {
            let addresses = (0..count).map(|_| ListenAddresses::loopback());
            Cluster::prepare_at(addresses.collect::<Result<_>>()?, &config, self.binary.to_owned())?
        };
        for (node, number) in cluster.nodes.iter_mut().zip(1..) {
            self.variables.insert(format!("NODE{number}"), node.address());
            self.variables.insert(format!("DIR{number}"), node.dir().display().to_string());
            for (name, value) in ENVIRONMENT {
                node.launcher().set(name, value);
            }
        }
        self.cluster = Some(cluster);
        Ok(())
    }

    async fn observe(&self, observation: &Observation, step: &Step) -> Result<Value> {
        let argument = self.expand(&step.argument);
        let body = match observation {
            Observation::Command => return self.command(&argument).await,
            Observation::Request(method) => return self.request(method, &argument, step).await,
            Observation::Watch => {
                let mut watch = self.client()?.watch(None, &argument).await?;
                let (rows, _cursor) = watch.snapshot(STEP_TIMEOUT).await?;
                rows.into()
            }
            Observation::Read => {
                parse_body(&fs::read_to_string(self.node()?.dir().join(argument))?)
            }
            Observation::Sent => self.mocks.sent(&argument)?.into(),
            Observation::Indexed => self.mocks.indexed(&argument)?.into(),
        };
        Ok(json!({"body": body}))
    }

    async fn command(&self, line: &str) -> Result<Value> {
        let node = self.node()?;
        let arguments = script::arguments(line)?;
        let mut command = tokio::process::Command::from(node.command());
        command
            .args(&arguments)
            .envs(ENVIRONMENT)
            .env("XDG_STATE_HOME", node.dir())
            .env("BELLWETHER_SERVER", format!("http://{}", node.address()))
            .envs(self.token.iter().map(|token| ("BELLWETHER_TOKEN", token)))
            .kill_on_drop(true);
        let output = tokio::time::timeout(STEP_TIMEOUT, command.output()).await??;
        #[expect(clippy::print_stderr, reason = "part of a failing test's output")]
        if !output.status.success() {
            eprintln!("$ {line}: {}", String::from_utf8_lossy(&output.stderr).trim_end());
        }
        let mut result = json!({"exit": output.status.code()});
        // Tables and messages are for people, and may change.
        if arguments.iter().any(|argument| ["-o", "--report"].contains(argument)) {
            result["body"] = parse_body(str::from_utf8(&output.stdout)?);
        }
        Ok(result)
    }

    async fn request(&self, method: &Method, url: &str, step: &Step) -> Result<Value> {
        let path = url.trim_start_matches(&format!("http://{}", self.node()?.address()));
        let expanded: Vec<_> =
            step.options.headers.iter().map(|(name, value)| (name, self.expand(value))).collect();
        let headers: Vec<_> =
            expanded.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        let body = Some(self.expand(&step.body)).filter(|body| !body.is_empty());
        let response = self.client()?.send(method.clone(), path, &headers, body).await?;
        let mut result =
            json!({"status": response.status.as_u16(), "body": parse_body(&response.text)});
        for name in HEADERS {
            if let Some(value) = response.header(name) {
                result[name] = value.into();
            }
        }
        Ok(result)
    }

    fn client(&self) -> Result<Client> {
        let client = self.node()?.client().with_timeout(STEP_TIMEOUT);
        match &self.token {
            Some(token) => client.with_token(token),
            None => Ok(client),
        }
    }

    fn node(&self) -> Result<&Node> {
        let cluster = self.cluster.as_ref().context("`nodes` must come first")?;
        cluster.nodes.get(self.current).context("no such node")
    }

    fn expand(&self, text: &str) -> String {
        let mut text = text.replace("{NOW}", &jiff::Timestamp::now().as_second().to_string());
        for (name, value) in &self.variables {
            text = text.replace(&format!("{{{name}}}"), value);
        }
        text
    }
}
