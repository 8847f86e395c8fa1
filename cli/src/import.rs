//! `bellwether import`: reads the files of another monitor, and prints the converted checks.

mod sqlite;

use std::{
    fs::{self, DirBuilder, File},
    io::{self, Read, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use import::{
    Conversion, Item, Outcome, Report,
    blackbox::{self, Target},
    gatus, kuma,
};
use model::{HealthStatus, Kinds};
use serde::Serialize;
use serde_json::{Value, json};

use crate::{
    args::Format,
    error::{CliError, Verdict},
    output::{Output, note},
    text::{counted, printable},
};

const MAX_FILE_BYTES: u64 = 16 << 20;

/// The monitors whose files can be converted.
#[derive(Debug, Subcommand)]
pub enum ImportCommand {
    /// Convert the endpoints of Gatus, and list what cannot be converted
    #[command(after_help = "Example:\n  bellwether import gatus config.yaml > bellwether.yaml")]
    Gatus {
        /// The files to convert.
        #[command(flatten)]
        input: Input,
        /// Replace $NAME and ${NAME} with environment variables
        #[arg(long)]
        expand_env: bool,
    },
    /// Convert the modules of blackbox exporter, and list what cannot be converted
    #[command(
        after_help = "A module without a target becomes a template.\n\nExamples:\n  bellwether import blackbox blackbox.yml --prometheus prometheus.yml\n  bellwether import blackbox blackbox.yml --target http_2xx=https://shop.example/"
    )]
    Blackbox {
        /// The files to convert.
        #[command(flatten)]
        input: Input,
        /// Prometheus configuration, or Probe objects, to take the targets from
        #[arg(long, value_name = "FILE")]
        prometheus: Option<PathBuf>,
        /// A target and the module that probes it; repeatable
        #[arg(long, value_name = "MODULE=TARGET", value_parser = target)]
        target: Vec<Target>,
    },
    /// Convert the monitors, notifications and status pages of Uptime Kuma
    #[command(
        after_help = "The database is only read. If you copy it, also copy kuma.db-wal, which has the latest changes.\n\nExample:\n  bellwether import uptime-kuma data/kuma.db --secrets-dir secrets > bellwether.yaml"
    )]
    UptimeKuma {
        /// The SQLite database kuma.db, or a JSON backup; - reads a backup from standard input
        file: PathBuf,
        /// Directory to write passwords and tokens to; without it, checks and receivers that need one are skipped
        #[arg(long, value_name = "DIR")]
        secrets_dir: Option<PathBuf>,
        /// Run each converted check once from this machine, and list those that fail; exits 1 if there are any
        #[arg(long)]
        test: bool,
    },
}

/// The result of one run of a converted check.
#[derive(Debug, Serialize)]
pub struct TestResult {
    /// The resource id.
    pub id: String,
    /// The health that this result leads to if it persists. UNKNOWN if the check could not run.
    pub health_status: HealthStatus,
    /// The reason for the health status; may be empty.
    pub reason: String,
}

/// Runs each check of a configuration once, given its YAML.
pub type TestChecks<'a> = &'a dyn Fn(&str) -> Result<Vec<TestResult>, CliError>;

/// The arguments that Gatus and blackbox exporter share.
#[derive(Debug, Args)]
pub struct Input {
    /// Configuration files, Helm values or ConfigMaps; - is standard input
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Directory to write passwords and tokens to; without it, checks that need one are skipped
    #[arg(long, value_name = "DIR")]
    secrets_dir: Option<PathBuf>,
    /// Run each converted check once from this machine, and list those that fail; exits 1 if there are any
    #[arg(long)]
    test: bool,
}

fn target(text: &str) -> Result<Target, &'static str> {
    let parts = text
        .split_once('=')
        .filter(|(module, address)| !module.contains('/') && !address.is_empty());
    let (module, address) =
        parts.ok_or("expected MODULE=TARGET, such as http_2xx=https://shop.example/")?;
    Ok(Target::new(module, address))
}

/// Prints the configuration to standard output, and the differences to standard error.
pub fn run(
    command: &ImportCommand,
    kinds: Kinds,
    test_checks: TestChecks<'_>,
    output: &Output,
) -> Result<Verdict, CliError> {
    let (secrets_dir, wants_test) = match command {
        ImportCommand::Gatus { input, .. } | ImportCommand::Blackbox { input, .. } => {
            (&input.secrets_dir, input.test)
        }
        ImportCommand::UptimeKuma { secrets_dir, test, .. } => (secrets_dir, *test),
    };
    let store = |name: &str, value: &str| {
        let directory =
            secrets_dir.as_ref().ok_or("it has a password or token; add --secrets-dir DIR")?;
        store_secret(directory, name, value)
            .map_err(|error| format!("cannot write {}: {error}", directory.join(name).display()))
    };
    let report = convert(command, kinds).and_then(|conversion| conversion.finish(kinds, &store));
    let report = report.map_err(|reason| CliError::Failed(printable(&reason)))?;
    let is_json = output.format == Format::Json;
    if !is_json {
        output.print(&report.configuration)?;
        summarize(&report);
    }
    let tests = wants_test.then(|| test_checks(&report.configuration)).transpose()?;
    if is_json {
        let mut document = json!(report);
        if let Some(tests) = &tests {
            document["tests"] = json!(tests);
        }
        output.show(&document, |_| Vec::new(), |_| String::new())?;
    } else if let Some(tests) = &tests {
        summarize_tests(tests);
    }
    Ok(if tests.iter().flatten().all(TestResult::is_passed) { Verdict::Good } else { Verdict::Bad })
}

impl TestResult {
    fn is_passed(&self) -> bool {
        self.health_status == HealthStatus::Healthy
    }
}

fn summarize_tests(tests: &[TestResult]) {
    let failed: Vec<_> = tests.iter().filter(|test| !test.is_passed()).collect();
    for TestResult { id, health_status, reason } in &failed {
        note(&format!("{id} is {health_status}: {}", printable(reason)));
    }
    let passed = tests.len() - failed.len();
    note(&format!(
        "{} tested: {passed} passed, {} did not",
        counted(tests.len(), "check"),
        failed.len()
    ));
}

fn convert(command: &ImportCommand, kinds: Kinds) -> Result<Conversion, String> {
    match command {
        ImportCommand::Gatus { input, expand_env } => {
            let environment = |name: &str| expand_env.then(|| std::env::var(name).ok()).flatten();
            gatus::convert(&input.read()?, &environment).map_err(|reason| input.error(&reason))
        }
        ImportCommand::Blackbox { input, prometheus, target } => {
            let mut files = input.read()?;
            files.extend(prometheus.as_deref().map(read).transpose()?);
            let last = prometheus.as_ref().or(input.files.last());
            let base =
                Path::new(".").join(last.and_then(|file| file.parent()).unwrap_or(Path::new("")));
            blackbox::convert(&files, target.clone(), &|pattern| read_matching(&base.join(pattern)))
                .map_err(|reason| input.error(&reason))
        }
        ImportCommand::UptimeKuma { file, .. } => {
            convert_kuma(file, kinds).map_err(|reason| format!("{}: {reason}", file.display()))
        }
    }
}

impl Input {
    fn read(&self) -> Result<Vec<Value>, String> {
        self.files.iter().map(|file| read(file)).collect()
    }

    fn error(&self, reason: &str) -> String {
        let names: Vec<_> = self.files.iter().map(|file| file.to_string_lossy()).collect();
        format!("{}: {reason}", names.join(", "))
    }
}

fn convert_kuma(path: &Path, kinds: Kinds) -> Result<Conversion, String> {
    if path.is_dir() {
        return Err("is a directory; name the file kuma.db in it".to_owned());
    }
    let start = read_start(path)?;
    if !start.starts_with(sqlite::MAGIC) {
        return kuma::convert_backup(within_limit(&start)?, kinds);
    }
    if !path.is_file() {
        return Err("a database cannot be read from a pipe; name its file".to_owned());
    }
    kuma::convert_database(&sqlite::read(path).map_err(|error| error.to_string())?, kinds)
}

fn read(path: &Path) -> Result<Value, String> {
    let parsed = read_start(path).and_then(|start| import::parse(within_limit(&start)?));
    parsed.map_err(|reason| format!("{}: {reason}", path.display()))
}

fn within_limit(bytes: &[u8]) -> Result<&[u8], &'static str> {
    if bytes.len() as u64 > MAX_FILE_BYTES { Err("is larger than 16 MiB") } else { Ok(bytes) }
}

/// Reads at most one byte more than the size limit.
fn read_start(path: &Path) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let length = if path == Path::new("-") {
        io::stdin().take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)
    } else {
        File::open(path).and_then(|file| file.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes))
    };
    match length {
        Err(_) if path.is_dir() => {
            Err("is a directory; name its files, as in config/*.yaml".to_owned())
        }
        Err(error) => Err(format!("cannot be read: {error}")),
        Ok(_) => Ok(bytes),
    }
}

/// Reads the files of an entry of `file_sd_configs`, whose last component may have one `*`.
fn read_matching(pattern: &Path) -> Result<Vec<Value>, String> {
    let name = |path: &Path| path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let wanted = name(pattern);
    let entries =
        fs::read_dir(pattern.parent().unwrap_or(pattern)).map_err(|error| error.to_string())?;
    let matches = |path: &PathBuf| match wanted.split_once('*') {
        Some((start, end)) => {
            name(path).strip_prefix(start).is_some_and(|rest| rest.ends_with(end))
        }
        None => name(path) == wanted,
    };
    let mut paths: Vec<_> = entries
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| matches(path) && path.is_file())
        .collect();
    if paths.is_empty() {
        return Err("no such file".to_owned());
    }
    paths.sort();
    paths.iter().map(|path| read(path)).collect()
}

/// Never replaces a file, which a running node may use. An identical one is reused, so that an import can be repeated.
fn store_secret(directory: &Path, name: &str, value: &str) -> io::Result<String> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    let path = std::path::absolute(directory.join(name))?;
    if !fs::read(&path).is_ok_and(|stored| stored == value.as_bytes()) {
        File::options()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path)?
            .write_all(value.as_bytes())?;
    }
    Ok(path.display().to_string())
}

fn summarize(report: &Report) {
    for check in &report.checks {
        check.messages.iter().for_each(|message| note(&format!("{}: {message}", check.name)));
    }
    let sections = [
        ("source", &report.sources),
        ("receiver", &report.receivers),
        ("status page", &report.status_pages),
    ];
    for (noun, items) in sections {
        for item in items {
            item.messages
                .iter()
                .for_each(|message| note(&format!("{noun} {}: {message}", item.name)));
        }
    }
    report.not_converted.iter().for_each(|setting| note(&format!("not converted: {setting}")));
    let templates = report.checks.iter().filter(|check| check.is_template);
    if !report.checks.is_empty() && templates.clone().count() == report.checks.len() {
        note(
            "No targets were found, so nothing is checked yet; add --prometheus FILE or --target MODULE=TARGET.",
        );
    }
    count("template", templates);
    count("check", report.checks.iter().filter(|check| !check.is_template));
    for (noun, items) in sections {
        count(noun, items.iter());
    }
}

fn count<'a>(noun: &str, items: impl Iterator<Item = &'a Item>) {
    let outcomes: Vec<Outcome> = items.map(|item| item.outcome).collect();
    let with = |wanted: Outcome| outcomes.iter().filter(|outcome| **outcome == wanted).count();
    if !outcomes.is_empty() {
        note(&format!(
            "{}: {} converted, {} partial, {} skipped",
            counted(outcomes.len(), noun),
            with(Outcome::Converted),
            with(Outcome::Partial),
            with(Outcome::Skipped)
        ));
    }
}
