//! `bellwether add`: monitors a URL, an address, an exporter or a heartbeat. The node guesses the check, as it does for
//! the dashboard.

mod exporter;
pub(crate) mod pair;
mod password;

use std::{collections::BTreeMap, path::PathBuf};

use clap::Args;
use model::{Millis, decode::Problem, selector::Selector};
use reqwest::StatusCode;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::{
    args::{Spelling, label},
    client::{Client, Query, RESOURCES},
    error::{CliError, Verdict},
    objects::{
        self, ApplyArgs, RESOURCE,
        settings::{Assignment, assign},
        store,
    },
    output::{Output, note},
    rows::text,
    short_names::titled,
    text::{printable, printable_lines},
    time::zone_name,
};

/// `bellwether add`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether add shop.example --name shop    an HTTPS request\n  bellwether add db.example:5432             a TCP connection\n  bellwether add 192.0.2.1 -l site=berlin    a ping\n  bellwether add http://lb1:8405/metrics     an exporter, with its profile\n  bellwether add shop.example --dry-run      test it, and print YAML for a file\n  bellwether add shop.example --expect 'Add to cart'\n  bellwether add shop.example/admin --user monitor --password-stdin\n  bellwether add '/var/log/shop/*.log' --match 'ERROR|panic' --agent web1\n  bellwether add --name 'Nightly backup' --heartbeat '0 3 * * *'"
)]
pub struct AddArgs {
    /// URL, host name, IP address or HOST:PORT; or a log: /PATH, journal://UNIT or syslog://DEVICE
    #[arg(value_name = "URL", required_unless_present_any = ["heartbeat", "file"])]
    target: Option<String>,
    /// Name of the resource [default: derived from the URL]
    #[arg(long)]
    name: Option<String>,
    /// Label of the resource; can be repeated
    #[arg(short, long = "label", value_name = "KEY=VALUE", value_parser = label)]
    labels: Vec<(String, String)>,
    /// Time between checks, such as 30s [default: the node's]
    #[arg(long, value_name = "DURATION")]
    interval: Option<String>,
    /// Agent that runs the check or scrapes the exporter
    #[arg(long, value_name = "NAME", conflicts_with_all = ["heartbeat", "file", "password_stdin"])]
    agent: Option<String>,
    /// Only scrape the URL as an exporter, without an HTTP check; a path like /metrics is scraped by default
    #[arg(long, conflicts_with_all = ["heartbeat", "file", "expect"])]
    scrape: bool,
    /// Only check that the URL responds, even if it is an exporter's
    #[arg(long, conflicts_with = "scrape")]
    no_scrape: bool,
    /// User to log in as [default: the one in the URL]
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Secret that holds the user's password
    #[arg(long, value_name = "NAME")]
    password_secret: Option<String>,
    /// Read the password from standard input, or prompt for it, and store it as a secret for this server only
    #[arg(long, conflicts_with_all = ["password_secret", "dry_run"])]
    password_stdin: bool,
    /// Regular expression for the lines of a log that are a problem [default: errors]
    #[arg(long = "match", value_name = "PATTERN", conflicts_with_all = ["heartbeat", "file"])]
    pattern: Option<String>,
    /// Text that the response must contain, or a regular expression for a line that a log must have
    #[arg(long, value_name = "TEXT")]
    expect: Option<String>,
    /// Expect a job to report this often, such as 1h, or on a cron schedule in local time; prints its ping URL
    #[arg(long, value_name = "DURATION|CRON", requires = "name",
        conflicts_with_all = ["target", "interval", "user", "password_secret", "password_stdin", "expect"])]
    heartbeat: Option<String>,
    /// Time that the job has to report once it is due
    #[arg(long, value_name = "DURATION", conflicts_with_all = ["target", "file"])]
    grace: Option<Millis>,
    /// Set any other key, such as check.http.method=HEAD; can be repeated
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<Assignment>,
    /// Create the resources in this YAML or JSON file instead; - for standard input
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["target", "name", "labels", "interval", "user",
        "password_secret", "password_stdin", "expect", "heartbeat", "set", "dry_run"])]
    file: Option<PathBuf>,
    /// Run the check once and print its YAML, without saving it; exits 1 unless it is HEALTHY
    #[arg(long)]
    dry_run: bool,
    /// True if an exporter gets an HTTP check too.
    #[arg(skip)]
    checks_exporter: bool,
}

/// Creates a resource.
pub async fn run(
    args: &AddArgs,
    spelling: Spelling,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    if let Some(file) = &args.file {
        let args = ApplyArgs::create_only(None, file, false);
        return objects::apply(&RESOURCE, &args, client, output).await;
    }
    if let Some(period) = &args.heartbeat {
        let declaration = complete(args, heartbeat(period, args.grace, client).await?, None)?;
        return create(args, &declaration, client, output).await;
    }
    let guess = post(client, "guess", &json!({"target": args.target})).await?;
    let Guess { declaration, password_removed, is_exporter } = serde_json::from_value(guess)
        .map_err(|error| CliError::Failed(format!("cannot read the node's response: {error}")))?;
    // In version 0.3.0, these flags described a check.
    let is_check = args.no_scrape || args.expect.is_some() || !args.set.is_empty();
    // No script for version 0.3.0 has these flags, so none expects a resource with them.
    let has_later_flag = args.scrape || args.agent.is_some() || args.password_stdin;
    let args = &AddArgs {
        no_scrape: !args.scrape && (is_check || !is_exporter),
        checks_exporter: spelling == Spelling::Former && !has_later_flag,
        ..args.clone()
    };
    let has_password = args.password_stdin || args.password_secret.is_some();
    if password_removed && has_password && args.user.is_none() && declaration.lacks_redis_user() {
        note("the word before `@` was left out as a password; if it is the user, pass --user NAME");
    }
    if args.password_stdin {
        return password::create_with_secret(args, declaration, client, output).await;
    }
    if password_removed && !has_password {
        return Err(CliError::Failed(
            "a password in a URL is not stored, so nothing was added; pass --password-stdin, or \
             --password-secret NAME"
                .to_owned(),
        ));
    }
    let declaration = complete(args, declaration, args.password_secret.as_deref())?;
    create(args, &declaration, client, output).await
}

/// Returns a push check with the labels of the caller's team, as the node's guess for a URL has them.
async fn heartbeat(
    period: &str,
    grace: Option<Millis>,
    client: &Client,
) -> Result<Guessed, CliError> {
    let mut keys = Map::new();
    if period.contains([' ', '@']) {
        keys.insert("schedule".to_owned(), json!(period));
        keys.insert("time_zone".to_owned(), json!(zone_name()));
    } else {
        keys.insert("ttl".to_owned(), json!(period));
    }
    keys.insert("grace".to_owned(), json!(grace));
    keys.insert("on_missed".to_owned(), json!("critical"));
    let caller = client.get(&["api", "v1", "me"], &[], &Query::new()).await?.body;
    let scope: Selector = text(&caller, "selector").parse().unwrap_or_default();
    let labels = scope.equalities().map(|(key, value)| (key.to_owned(), value.to_owned()));
    Ok(Guessed {
        r#type: "SERVICE".to_owned(),
        name: String::new(),
        labels: labels.collect(),
        check: BTreeMap::from([("push".to_owned(), keys)]),
    })
}

async fn create(
    args: &AddArgs,
    declaration: &Value,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let is_heartbeat = args.heartbeat.is_some();
    if !is_heartbeat
        && !args.no_scrape
        && let Some(found) = exporter::recognize(args, declaration, client).await?
    {
        return Box::pin(exporter::create(args, found, declaration, client, output)).await;
    }
    let declaration = &mut declaration.clone();
    let valid = store::validate(declaration, &args.set, client).await.map_err(explain_rejection)?;
    let id = text(&valid, "id");
    if args.dry_run {
        let yaml = printable_lines(text(&valid, "yaml"));
        output.show(&valid["declaration"], |_| vec![id.to_owned()], |_| yaml)?;
        return if is_heartbeat { Ok(Verdict::Good) } else { test(client, declaration).await };
    }
    let saved = match client.create_resource(id, declaration, None).await {
        Err(CliError::Api(error))
            if matches!(error.status, StatusCode::PRECONDITION_FAILED | StatusCode::CONFLICT) =>
        {
            let replaced = if args.no_scrape {
                Box::pin(pair::replace_check(id, declaration, client)).await?
            } else {
                None
            };
            replaced.ok_or_else(|| {
                CliError::Failed(format!("{id} already exists; choose another name with --name"))
            })?
        }
        response => response?.body,
    };
    if is_heartbeat {
        return show_heartbeat(saved, client, output).await;
    }
    output.show(&saved, |_| vec![id.to_owned()], |_| added_line(&saved))?;
    note_first_result(&saved, declaration, client).await;
    Ok(Verdict::Good)
}

fn added_line(saved: &Value) -> String {
    printable(&format!("added {}: {}", titled(saved), summary(&saved["check"]))) + "\n"
}

async fn note_first_result(saved: &Value, declaration: &Value, client: &Client) {
    let id = printable(text(saved, "resource_id"));
    for problem in crate::rows::items(&saved["problems"]) {
        note(&printable(&format!("warning: {}", text(problem, "detail"))));
    }
    if declaration["probe_agent"].is_string() {
        note(&format!("the agent runs it; `bellwether describe {id}` shows the result"));
    } else if let Err(error) = test(client, declaration).await {
        note(&format!("the check is saved, but could not be tested: {error}"));
    }
}

async fn show_heartbeat(
    mut saved: Value,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let id = text(&saved, "resource_id").to_owned();
    let ping = client.get(&RESOURCES, &[&id, "ping"], &Query::new()).await;
    let ping = ping.inspect_err(|_| {
        note(&format!("the heartbeat is saved; `bellwether describe {id}` shows its ping URL"));
    })?;
    let url = printable(text(&ping.body, "ping_url"));
    let lines = format!("added {}; after each run, call:\n  curl -fsS {url}\n", titled(&saved));
    if let Some(keys) = saved.as_object_mut() {
        keys.insert("ping_url".to_owned(), json!(url));
    }
    output.show(&saved, |_| vec![id], |_| lines)?;
    Ok(Verdict::Good)
}

async fn post(client: &Client, action: &str, body: &Value) -> Result<Value, CliError> {
    let response = client.create(&["api", "v1", "checks", action], body).await;
    Ok(response.map_err(explain_rejection)?.body)
}

fn explain_rejection(error: CliError) -> CliError {
    match error {
        CliError::Api(error) if !error.field_errors.is_empty() => {
            let errors: Vec<String> = error.field_errors.iter().map(explain).collect();
            CliError::Failed(errors.join("; "))
        }
        other => other,
    }
}

/// Names the argument instead of the JSON pointer of a request that the user has not seen.
fn explain(Problem { pointer, detail, .. }: &Problem) -> String {
    match pointer.split('/').skip(1).collect::<Vec<_>>()[..] {
        ["target"] => format!("the address {detail}"),
        [.., "password_secret"] => format!("--password-secret: {detail}"),
        [.., "user" | "username"] => format!("--user: {detail}"),
        ["check", "push", "ttl" | "schedule"] => format!("--heartbeat: {detail}"),
        ["check", kind] | ["check", kind, "url" | "address" | "host" | "name"] => {
            format!("the URL is not a valid {kind} check: {detail}")
        }
        ["probe_agent"] => format!("--agent: {detail}"),
        ["check", "log", flag @ ("match" | "expect")] => format!("--{flag}: {detail}"),
        ["labels", ..] => format!("--label: {detail}"),
        [flag @ ("name" | "interval")] => format!("--{flag}: {detail}"),
        _ => format!("{pointer}: {detail}"),
    }
}

/// Applies the flags to the node's guess.
fn complete(args: &AddArgs, guessed: Guessed, secret: Option<&str>) -> Result<Value, CliError> {
    let Guessed { r#type, name, mut labels, mut check } = guessed;
    for (kind, keys) in &mut check {
        set_credentials(args, secret, kind, keys)?;
        if kind != "log" && args.pattern.is_some() {
            return Err(CliError::Usage(format!("--match does not apply to {kind} checks")));
        }
        // A pattern replaces the guess of which lines are errors.
        if kind == "log" && (args.pattern.is_some() || args.expect.is_some()) {
            keys.insert("match".to_owned(), json!(args.pattern));
        }
        if let Some(expected) = &args.expect {
            let key = match kind.as_str() {
                "http" => "body_contains",
                "tcp" | "websocket" | "dns" | "log" => "expect",
                _ => {
                    return Err(CliError::Usage(format!(
                        "--expect does not apply to {kind} checks"
                    )));
                }
            };
            keys.insert(
                key.to_owned(),
                if kind == "dns" { json!([expected]) } else { json!(expected) },
            );
        }
    }
    labels.extend(args.labels.iter().cloned());
    let name = args.name.as_deref().map_or(name.as_str(), str::trim);
    let mut declaration = json!({"type": r#type, "name": name, "labels": labels, "check": check, "interval": args.interval});
    if let Some(agent) = &args.agent {
        declaration["probe_agent"] = json!(agent);
    }
    assign(&mut declaration, &args.set)?;
    Ok(declaration)
}

fn set_credentials(
    args: &AddArgs,
    secret: Option<&str>,
    kind: &str,
    check: &mut Map<String, Value>,
) -> Result<(), CliError> {
    let is_web = matches!(kind, "http" | "websocket" | "grpc");
    // The guess discards a lone word before `@`, because it is often a token.
    let has_user = args.user.is_some() || check.contains_key("basic_auth");
    if is_web && secret.is_some() && !has_user {
        return Err(CliError::Failed("a password needs --user NAME".to_owned()));
    }
    let user_key = if is_web { "username" } else { "user" };
    for (key, value) in [(user_key, args.user.as_deref()), ("password_secret", secret)] {
        let Some(value) = value else { continue };
        if is_web {
            check.entry("basic_auth").or_insert(Value::Null)[key] = json!(value);
        } else {
            check.insert(key.to_owned(), json!(value));
        }
    }
    Ok(())
}

#[derive(Deserialize)]
struct Guess {
    declaration: Guessed,
    password_removed: bool,
    /// Absent in version 0.3.0.
    #[serde(default)]
    is_exporter: bool,
}

#[derive(Deserialize)]
struct Guessed {
    r#type: String,
    name: String,
    labels: BTreeMap<String, String>,
    check: BTreeMap<String, Map<String, Value>>,
}

impl Guessed {
    /// Returns true for a Redis check without a user, which is valid, and so would not be noticed.
    fn lacks_redis_user(&self) -> bool {
        self.check.get("redis").is_some_and(|keys| !keys.contains_key("user"))
    }
}

/// Describes a check as "http check of URL".
fn summary(check: &Value) -> String {
    let Some((kind, keys)) = check.as_object().and_then(|check| check.iter().next()) else {
        return String::new();
    };
    let target = ["url", "address", "host", "name"].into_iter().find_map(|key| keys[key].as_str());
    let log = ["files", "journal", "syslog"].into_iter().find_map(|key| keys[key][0].as_str());
    format!("{kind} check of {}", target.or(log).unwrap_or_default())
}

/// Runs the check once, and prints the result on standard error.
async fn test(client: &Client, declaration: &Value) -> Result<Verdict, CliError> {
    let result = post(client, "test", declaration).await?;
    let (health, reason) = (text(&result, "health_status"), text(&result, "reason"));
    let detail = match result["metrics"]["duration_ms"].as_f64() {
        _ if !reason.is_empty() => format!(": {reason}"),
        Some(duration) => format!(" in {duration:.0} ms"),
        None => String::new(),
    };
    note(&printable(&format!("{health}{detail}")));
    Ok(if health == "HEALTHY" { Verdict::Good } else { Verdict::Bad })
}
