//! An independent topic consumer, built on Apache Pulsar's Python client, that shares no code with Bellwether.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tempfile::TempDir;

use crate::{
    component::{self, Missing},
    oracle::{EventFile, ParsedEvent},
};

const PROGRAM: &str = include_str!("consumer.py");
const FOREIGN_PRODUCER: &str = include_str!("stranger.py");

/// A running consumer. It is killed on drop.
#[derive(Debug)]
pub struct Consumer {
    python: PathBuf,
    url: String,
    topic: String,
    directory: TempDir,
    /// The number of times it was started.
    starts: u32,
    child: Option<Child>,
}

/// The events that a consumer received.
#[derive(Debug, Clone, Default)]
pub struct Consumed {
    /// The events in arrival order, deduplicated by shard and offset. An event that differs from an earlier one at the
    /// same position is retained.
    pub events: Vec<ParsedEvent>,
    /// The number of duplicates in the topic.
    pub duplicates: usize,
}

impl Consumer {
    /// Returns a Python interpreter that has the Pulsar client, installing it on first use.
    ///
    /// # Errors
    ///
    /// Fails if it is not available on this machine.
    pub fn available() -> Result<PathBuf, Missing> {
        component::find_blocking("pulsar-client")
    }

    /// Publishes messages that are not Bellwether events to these partitions, from an independent producer.
    ///
    /// # Errors
    ///
    /// Fails if the producer fails.
    pub fn send_foreign(python: &Path, url: &str, partitions: &[String]) -> Result<()> {
        let sent =
            Command::new(python).args(["-c", FOREIGN_PRODUCER, url]).args(partitions).output()?;
        ensure!(sent.status.success(), "{}", String::from_utf8_lossy(&sent.stderr));
        Ok(())
    }

    /// Subscribes and reads from the oldest message. Returns once subscribed.
    ///
    /// # Errors
    ///
    /// Fails if the consumer cannot subscribe.
    pub fn start(python: &Path, url: &str, topic: &str) -> Result<Self> {
        let directory = tempfile::tempdir()?;
        std::fs::write(directory.path().join("consumer.py"), PROGRAM)?;
        let (python, url, topic) = (python.to_owned(), url.to_owned(), topic.to_owned());
        let mut consumer = Self { python, url, topic, directory, starts: 0, child: None };
        consumer.resume()?;
        Ok(consumer)
    }

    /// Restarts the consumer where it stopped. Messages received earlier are retained.
    ///
    /// # Errors
    ///
    /// Fails if the consumer cannot subscribe.
    pub fn resume(&mut self) -> Result<()> {
        self.stop();
        self.starts += 1;
        let path = |name: &str| self.directory.path().join(name);
        let log = std::fs::File::create(path("log"))?;
        let mut command = Command::new(&self.python);
        command.arg(path("consumer.py")).args([&self.url, &self.topic]).arg(self.file(self.starts));
        command.arg(self.starts.to_string());
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(log);
        let child = self.child.insert(command.spawn().context("cannot start the consumer")?);
        let output = child.stdout.take().context("the consumer has no stdout")?;
        let mut line = String::new();
        BufReader::new(output).read_line(&mut line)?;
        ensure!(line.trim() == "ready", "the consumer failed to subscribe: {}", self.log());
        Ok(())
    }

    /// Kills the consumer.
    pub fn stop(&mut self) {
        if let Some(mut child) = self.child.take() {
            // Ignore errors: the process may have exited already.
            let _ = child.kill().and_then(|()| child.wait());
        }
    }

    /// Returns the events received so far.
    ///
    /// # Errors
    ///
    /// Fails if a message violates the event contract.
    pub fn consumed(&self) -> Result<Consumed> {
        let read = |run| std::fs::read_to_string(self.file(run)).unwrap_or_default();
        // Drop a partial last line: a consumer killed while writing it receives that message again.
        let whole = |text: String| text[..text.rfind('\n').map_or(0, |end| end + 1)].to_owned();
        let whole: String = (1..=self.starts).map(|run| whole(read(run))).collect();
        // A redelivered message is not a duplicate in the topic.
        let (mut messages, mut lines) = (BTreeSet::new(), String::new());
        for line in whole.lines() {
            let value: Value = serde_json::from_str(line)?;
            if messages.insert(value["message"].as_str().unwrap_or_default().to_owned()) {
                lines.push_str(line);
                lines.push('\n');
            }
        }
        let all = EventFile::parse(&lines)?.events;
        let (count, mut places) = (all.len(), BTreeMap::new());
        let mut is_new = |event: &ParsedEvent| match places.entry((event.shard, event.offset)) {
            Entry::Vacant(place) => {
                place.insert(event.clone());
                true
            }
            Entry::Occupied(first) => first.get() != event,
        };
        let events: Vec<ParsedEvent> = all.into_iter().filter(|event| is_new(event)).collect();
        let duplicates = count - events.len();
        Ok(Consumed { events, duplicates })
    }

    fn file(&self, run: u32) -> PathBuf {
        self.directory.path().join(format!("events-{run}"))
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.directory.path().join("log")).unwrap_or_default()
    }
}

impl Drop for Consumer {
    fn drop(&mut self) {
        self.stop();
    }
}
