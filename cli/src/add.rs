//! `bellwether add`: monitors a URL or address. The node guesses the check, as it does for the dashboard.

use std::collections::BTreeMap;

use clap::Args;
use model::decode::Problem;
use reqwest::StatusCode;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::{Output, note},
    rows::text,
    text::{printable, printable_lines},
};

/// `bellwether add`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether add shop.example --name shop    an HTTPS request\n  bellwether add db.example:5432             a TCP connection\n  bellwether add 192.0.2.1 -l site=berlin    a ping\n  bellwether add shop.example --dry-run      test it, and print YAML for a file"
)]
pub struct AddArgs {
    /// URL, host name, IP address or HOST:PORT
    #[arg(value_name = "URL")]
    target: String,
    /// Name of the resource [default: derived from the URL]
    #[arg(long)]
    name: Option<String>,
    /// Label of the resource; can be repeated
    #[arg(short, long = "label", value_name = "KEY=VALUE", value_parser = label)]
    labels: Vec<(String, String)>,
    /// Time between checks, such as 30s [default: the node's]
    #[arg(long, value_name = "DURATION")]
    interval: Option<String>,
    /// User to log in as [default: the one in the URL]
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Entry of the node's `secrets` that holds the user's password
    #[arg(long, value_name = "NAME")]
    password_secret: Option<String>,
    /// Run the check once and print its YAML, without saving it; exits 1 unless it is HEALTHY
    #[arg(long)]
    dry_run: bool,
}

fn label(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE, such as team=shop")?;
    Ok((key.to_owned(), value.to_owned()))
}

/// Creates a resource for a URL or address.
pub async fn run(args: &AddArgs, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let guess = post(client, "guess", &json!({"target": args.target})).await?;
    let declaration = complete(args, guess)?;
    let valid = post(client, "validate", &declaration).await?;
    let id = text(&valid, "id");
    if args.dry_run {
        let yaml = printable_lines(text(&valid, "yaml"));
        output.show(&valid["declaration"], |_| vec![id.to_owned()], |_| yaml)?;
        return test(client, &declaration).await;
    }
    let saved = client.create_resource(id, &declaration).await.map_err(|error| match error {
        CliError::Api(error)
            if matches!(error.status, StatusCode::PRECONDITION_FAILED | StatusCode::CONFLICT) =>
        {
            CliError::Failed(format!("{id} already exists; choose another name with --name"))
        }
        other => other,
    })?;
    let line = printable(&format!("added {id}: {}", summary(&saved.body["check"])));
    output.show(&saved.body, |_| vec![id.to_owned()], |_| line + "\n")?;
    for problem in crate::rows::items(&saved.body["problems"]) {
        note(&printable(&format!("warning: {}", text(problem, "detail"))));
    }
    if let Err(error) = test(client, &declaration).await {
        note(&format!("the check is saved, but could not be tested: {error}"));
    }
    Ok(Verdict::Good)
}

async fn post(client: &Client, action: &str, body: &Value) -> Result<Value, CliError> {
    match client.create(&["api", "v1", "checks", action], body).await {
        Err(CliError::Api(error)) if !error.field_errors.is_empty() => {
            let errors: Vec<String> = error.field_errors.iter().map(explain).collect();
            Err(CliError::Failed(errors.join("; ")))
        }
        response => Ok(response?.body),
    }
}

/// Names the argument instead of the JSON pointer of a request that the user has not seen.
fn explain(Problem { pointer, detail }: &Problem) -> String {
    match pointer.split('/').skip(1).collect::<Vec<_>>()[..] {
        ["target"] => format!("the address {detail}"),
        [.., "password_secret"] => format!("--password-secret: {detail}"),
        [.., "user" | "username"] => format!("--user: {detail}"),
        ["check", kind, ..] => format!("the URL is not a valid {kind} check: {detail}"),
        ["labels", ..] => format!("--label: {detail}"),
        [flag @ ("name" | "interval")] => format!("--{flag}: {detail}"),
        _ => format!("{pointer}: {detail}"),
    }
}

/// Applies the flags to the node's guess.
fn complete(args: &AddArgs, guess: Value) -> Result<Value, CliError> {
    let Guess { mut declaration, password_removed } = serde_json::from_value(guess)
        .map_err(|error| CliError::Failed(format!("cannot read the node's response: {error}")))?;
    if password_removed && args.password_secret.is_none() {
        return Err(CliError::Failed(
            "a password in a URL is not stored, so nothing was added; store it with `bellwether secret set \
             NAME --origin ORIGIN`, and pass --password-secret NAME"
                .to_owned(),
        ));
    }
    for (kind, check) in &mut declaration.check {
        set_credentials(args, kind, check)?;
    }
    let Guessed { r#type, name, mut labels, check } = declaration;
    labels.extend(args.labels.iter().cloned());
    let name = args.name.as_deref().map_or(name.as_str(), str::trim);
    Ok(
        json!({"type": r#type, "name": name, "labels": labels, "check": check, "interval": args.interval}),
    )
}

fn set_credentials(
    args: &AddArgs,
    kind: &str,
    check: &mut Map<String, Value>,
) -> Result<(), CliError> {
    let is_web = matches!(kind, "http" | "websocket" | "grpc");
    // The guess discards a lone word before `@`, because it is often a token.
    let has_user = args.user.is_some() || check.contains_key("basic_auth");
    if is_web && args.password_secret.is_some() && !has_user {
        return Err(CliError::Failed("--password-secret needs --user NAME".to_owned()));
    }
    let user_key = if is_web { "username" } else { "user" };
    for (key, value) in [(user_key, &args.user), ("password_secret", &args.password_secret)] {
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
}

#[derive(Deserialize)]
struct Guessed {
    r#type: String,
    name: String,
    labels: BTreeMap<String, String>,
    check: BTreeMap<String, Map<String, Value>>,
}

/// Describes a check as "http check of URL".
fn summary(check: &Value) -> String {
    let Some((kind, keys)) = check.as_object().and_then(|check| check.iter().next()) else {
        return String::new();
    };
    let target = ["url", "address", "host", "name"].into_iter().find_map(|key| keys[key].as_str());
    format!("{kind} check of {}", target.unwrap_or_default())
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
