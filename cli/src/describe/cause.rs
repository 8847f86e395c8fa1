//! The chain of causes of an unhealthy resource, up to the root cause, and the resources that it affects.

use model::WallTime;
use reqwest::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{
    client::{Client, Query, RESOURCES},
    error::{CliError, ErrorResponse},
    output::Output,
    rows::{Resource, dash, decode, decode_each},
    text::{age, ellipsize, grouped, now, printable},
};

/// The maximum length of the chain of causes.
const MAX_CAUSE_DEPTH: usize = 16;
/// The maximum number of resources per health status that are scanned for affected ones.
const MAX_SCANNED: usize = 20_000;
/// The maximum number of affected resources shown.
const MAX_SHOWN: usize = 10;

/// The resources that one resource suppresses: their number, and the first few.
#[derive(Deserialize)]
pub(super) struct Consequences {
    count: u64,
    resources: Vec<Resource>,
}

/// Fetches the causes, with the root cause last. A cause that cannot be fetched ends the chain, with the error as its
/// reason.
pub(super) async fn causes(resource: &Resource, client: &Client) -> Result<Vec<Value>, CliError> {
    let mut causes = Vec::new();
    let mut seen = vec![resource.resource_id.to_string()];
    let mut next = cause_of(resource).map(str::to_owned);
    while let Some(id) = next {
        if seen.contains(&id) || seen.len() > MAX_CAUSE_DEPTH {
            break;
        }
        let cause = match client.get(&RESOURCES, &[&id], &Query::new()).await {
            Ok(response) => response.body,
            Err(CliError::Api(rejection)) => {
                json!({"resource_id": id, "reason": lookup_error(rejection)})
            }
            Err(error) => return Err(error),
        };
        next = cause_of(&decode(&cause)?).map(str::to_owned);
        causes.push(cause);
        seen.push(id);
    }
    Ok(causes)
}

fn cause_of(resource: &Resource) -> Option<&str> {
    resource.suppressed_by.as_ref().map(|cause| &*cause.resource_id)
}

fn lookup_error(rejection: ErrorResponse) -> String {
    let is_gone = rejection.status == StatusCode::NOT_FOUND;
    if is_gone { "no longer exists".to_owned() } else { rejection.detail }
}

/// Fetches the number of affected resources and the first few of them. A healthy resource affects none.
pub(super) async fn consequences(resource: &Resource, client: &Client) -> Result<Value, CliError> {
    let mut found = Vec::new();
    if resource.health_status != "HEALTHY" {
        for status in ["CRITICAL", "WARNING", "UNKNOWN"] {
            found.extend(suppressed(resource, status, client).await?);
        }
    }
    let count = found.len();
    found.truncate(MAX_SHOWN);
    Ok(json!({"count": count, "resources": found}))
}

async fn suppressed(
    resource: &Resource,
    status: &str,
    client: &Client,
) -> Result<Vec<Value>, CliError> {
    let query: Query = [("health_status", status), ("limit", "5000"), ("partial", "allow")]
        .map(|(name, value)| (name, value.to_owned()))
        .into();
    let rows = match client.list(&RESOURCES, &[], &query, MAX_SCANNED).await {
        Ok(rows) => rows,
        // The rest of the page is still useful.
        Err(CliError::Api(_)) => Vec::new(),
        Err(error) => return Err(error),
    };
    let rows = decode_each(rows)?.into_iter();
    let own = rows.filter(|(row, _)| cause_of(row) == Some(&*resource.resource_id));
    Ok(own.map(|(_, json)| json).collect())
}

/// Formats a resource on one line, such as `node:prod:n7 CRITICAL for 5m: not ready`.
pub(super) fn line(output: &Output, row: &Resource) -> String {
    let (id, reason) = (dash(&row.resource_id), printable(&row.reason));
    let status = &row.health_status;
    if status.is_empty() {
        return format!("{id} {reason}");
    }
    let since = Some(row.health_since).filter(|since| *since != WallTime::default());
    let lasted = since.map(|since| format!(" for {}", age(since, now()))).unwrap_or_default();
    let reason = if reason.is_empty() { reason } else { format!(": {reason}") };
    format!("{id} {}{lasted}{reason}", output.status(status, 0))
}

/// Formats the section of affected resources; empty if there are none.
pub(super) fn page(output: &Output, consequences: &Consequences) -> String {
    let count = consequences.count;
    if count == 0 {
        return String::new();
    }
    let rows = &consequences.resources;
    let max_width = output.width.map_or(usize::MAX, |width| width.saturating_sub(2));
    let plain = Output { colour: false, ..*output };
    let lines: String = rows
        .iter()
        .map(|row| format!("  {}\n", ellipsize(&line(&plain, row), max_width)))
        .collect();
    let more = count.saturating_sub(rows.len() as u64);
    let more = if more > 0 { format!("  and {} more\n", grouped(more)) } else { String::new() };
    let others = if count == 1 {
        "1 other resource".to_owned()
    } else {
        format!("{} other resources", grouped(count))
    };
    format!("\nCause of {others}\n{lines}{more}")
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;
    use crate::{
        args::Format,
        rows::{fixture, text},
    };

    const OUTPUT: Output = Output { format: Format::Table, colour: false, width: None };

    fn row(id: &str, status: &str, cause: Option<&str>) -> Value {
        json!({"resource_id": id, "health_status": status, "reason": format!("{id} fails"),
            "cluster_id": "prod", "suppressed_by": cause.map(|id| json!({"resource_id": id, "revision": 1}))})
    }

    /// Starts a mock node that serves these resources until the test ends.
    async fn node(rows: Vec<Value>) -> Client {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let base = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut request = vec![0; 4_096];
                let length = stream.read(&mut request).await.unwrap();
                let request = String::from_utf8_lossy(&request[..length]).into_owned();
                let path = request.split_whitespace().nth(1).unwrap();
                let (status, body) = mock_response(&rows, path);
                let response = format!(
                    "HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
                    body.len()
                );
                stream.write_all(response.as_bytes()).await.unwrap();
            }
        });
        Client::new(base.parse().unwrap(), &Default::default()).unwrap()
    }

    fn mock_response(rows: &[Value], path: &str) -> (&'static str, String) {
        if let Some((_, query)) = path.split_once("?health_status=") {
            let found = rows.iter().filter(|row| query.starts_with(text(row, "health_status")));
            return ("200 OK", found.cloned().collect::<Value>().to_string());
        }
        let id = path.rsplit('/').next();
        match rows.iter().find(|row| row["resource_id"].as_str() == id) {
            Some(row) => ("200 OK", row.to_string()),
            None => ("404 Not Found", json!({"detail": "there is none"}).to_string()),
        }
    }

    #[tokio::test]
    async fn causes_are_followed_to_their_root() {
        let deployment = row("deployment:a", "WARNING", Some("pod:a"));
        let rows = vec![
            row("pod:a", "UNKNOWN", Some("node:a")),
            row("node:a", "CRITICAL", None),
            row("x", "WARNING", Some("y")),
            row("y", "WARNING", Some("x")),
        ];
        let client = node(rows.clone()).await;
        let lines = |causes: &[Value]| -> Vec<String> {
            causes.iter().map(|cause| line(&OUTPUT, &fixture(cause))).collect()
        };
        let found = causes(&fixture(&deployment), &client).await.unwrap();
        assert_eq!(lines(&found), ["pod:a UNKNOWN: pod:a fails", "node:a CRITICAL: node:a fails"]);
        assert_eq!(
            causes(&fixture(&rows[2]), &client).await.unwrap().len(),
            1,
            "a cycle terminates"
        );
        let gone = causes(&fixture(&row("z", "WARNING", Some("none"))), &client).await.unwrap();
        assert_eq!(lines(&gone), ["none no longer exists"]);
    }

    #[tokio::test]
    async fn cause_shows_the_count_and_the_first_affected_resources() {
        let pods = (0..12).map(|n| row(&format!("pod:{n}"), "UNKNOWN", Some("node:a")));
        let other = row("pod:other", "UNKNOWN", Some("node:b"));
        let client = node(pods.chain([other]).collect()).await;
        let found =
            consequences(&fixture(&row("node:a", "CRITICAL", None)), &client).await.unwrap();
        let text = page(&OUTPUT, &fixture(&found));
        assert!(
            text.starts_with("\nCause of 12 other resources\n  pod:0 UNKNOWN: pod:0 fails\n"),
            "{text}"
        );
        assert!(text.ends_with("  pod:9 UNKNOWN: pod:9 fails\n  and 2 more\n"), "{text}");
        let healthy =
            consequences(&fixture(&row("node:a", "HEALTHY", None)), &client).await.unwrap();
        assert_eq!(page(&OUTPUT, &fixture(&healthy)), "");
    }
}
