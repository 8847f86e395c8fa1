//! Configures a secret everywhere that accepts one, and searches all of the node's output for them.

use std::{fs, time::Duration};

use anyhow::{Context, Result, ensure};
use base64::{Engine, prelude::BASE64_STANDARD};
use bellwether_tests::{Client, Config, Method, Node, eventually, ports::free_port};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
};

const RESOURCES: &str = "/api/v1/infrastructure/resources";
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);
/// The secrets, as (file name, content).
const PLANTED: [(&str, &str); 5] = [
    ("key", "planted-1-api-key"),
    ("password", "planted-2-password"),
    ("bearer", "planted-3-bearer"),
    ("client", "planted-4-oidc"),
    ("broker", "planted-5-broker"),
];

#[tokio::test(flavor = "multi_thread")]
async fn no_output_of_a_node_contains_a_secret() -> Result<()> {
    let echo = echo().await?;
    let mut node = Node::prepare(&config(&echo, free_port()?))?;
    for (name, secret) in PLANTED {
        fs::write(node.dir().join(name), secret)?;
    }
    node.launcher().set("RUST_LOG", "debug,h2=trace,hyper=trace");
    node.launch().await?;
    let admin = node.token(&["--role", "admin", "ann"])?;
    let client = node.client().with_token(&admin)?;
    eventually("all checks have a result", WAIT_TIMEOUT, async || {
        let rows = client.list("").await?;
        ensure!(
            rows.len() == 4 && rows.iter().all(|row| row["health_status"] != "UNKNOWN"),
            "{rows:?}"
        );
        anyhow::Ok(())
    })
    .await?;
    let mut outputs = misplaced_secret_responses(&client, &admin).await?;
    outputs.extend(all_responses(&client).await?);
    outputs.push(("the log".to_owned(), node.log(usize::MAX)));
    outputs.push(("the events".to_owned(), fs::read_to_string(node.events_file())?));
    for command in [&["audit", "export"][..], &["token", "list"], &["describe", "endpoint:json"]] {
        outputs.push((command.join(" "), node.cli_via_socket(command)?));
    }
    let echoed = outputs.iter().any(|(_, text)| text.contains("endpoint:json"));
    ensure!(outputs.len() > 30 && echoed, "too little output was searched");
    let secrets = PLANTED.map(|(_, secret)| secret).into_iter().chain([admin.as_str()]);
    let forms = secrets.flat_map(|secret| [secret.to_owned(), BASE64_STANDARD.encode(secret)]);
    let forms: Vec<String> =
        forms.chain([BASE64_STANDARD.encode(format!("ann:{}", PLANTED[1].1))]).collect();
    let found: Vec<String> = outputs
        .iter()
        .flat_map(|(origin, text)| {
            let found = forms.iter().filter(|form| text.contains(*form));
            found.map(move |form| format!("{form} in {origin}: {}", around(text, form)))
        })
        .collect();
    ensure!(found.is_empty(), "{}", found.join("\n"));
    Ok(())
}

/// Configures one check for each way of sending a secret, against a server that echoes requests.
fn config(echo: &str, broker: u16) -> Config {
    let web = |name: &str, check: Value| {
        let mut http = json!({"url": format!("http://{echo}/")});
        http.as_object_mut()
            .into_iter()
            .for_each(|http| http.extend(check.as_object().cloned().unwrap_or_default()));
        json!({"type": "ENDPOINT", "name": name, "check": {"http": http}})
    };
    let key = json!({"X-Api-Key": {"secret": "key"}});
    // Use one shard: every Raft group adds to the debug log, which is slow to write.
    Config::new()
        .shards(1)
        .timing("1s", "900ms")
        .resource(web("status", json!({"headers": key, "status": [204]})))
        .resource(web("json", json!({"headers": key, "json_path": "$.sent", "equals": "else"})))
        .resource(web("body", json!({"basic_auth": {"username": "ann", "password_file": "password"},
            "body_contains": "nowhere"})))
        .resource(web("bearer", json!({"bearer_token_file": "bearer", "body_regex": "^nowhere$"})))
        .sink(&format!("pulsar: {{ url: \"pulsar://127.0.0.1:{broker}\", topic: \"persistent://public/default/a\", \
                        token_file: broker }}"))
        .extra(
            "secrets: { key: { file: key } }\nauth: { oidc: { issuer_url: \"http://127.0.0.1:1\", client_id: a, \
             client_secret_file: client, roles: [{ group: a, role: viewer }] } }",
        )
}

/// Starts a web server that echoes each request in its response.
async fn echo() -> Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?.to_string();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut head = vec![0; 8192];
            let count = stream.read(&mut head).await.unwrap_or(0);
            let sent = String::from_utf8_lossy(&head[..count]);
            let body = json!({"sent": sent}).to_string();
            let length = body.len();
            let line = sent.lines().find(|line| line.contains("planted")).unwrap_or_default();
            let response = format!(
                "HTTP/1.1 200 {line}\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
            );
            // Ignore errors: the client may stop reading early.
            let _ = stream.write_all(response.as_bytes()).await;
        }
    });
    Ok(address)
}

/// Returns the node's responses to requests with a misplaced secret.
async fn misplaced_secret_responses(client: &Client, admin: &str) -> Result<Vec<(String, String)>> {
    let secret = PLANTED[0].1;
    let declared =
        |url: String| json!({"type": "ENDPOINT", "name": "x", "check": {"http": {"url": url}}});
    let mut responses = Vec::new();
    for (tried, method, path, body) in [
        (
            "a password in a URL",
            Method::PUT,
            format!("{RESOURCES}/x"),
            declared(format!("http://ann:{secret}@127.0.0.1/")),
        ),
        (
            "a token in a query",
            Method::GET,
            format!("{RESOURCES}?access_token={admin}"),
            Value::Null,
        ),
        ("a token in a path", Method::GET, format!("/{admin}"), Value::Null),
    ] {
        let body = (!body.is_null()).then(|| body.to_string());
        let response = client.send(method, &path, &[], body).await?;
        ensure!(response.status.is_client_error(), "{tried}: {}", response.status);
        responses.push((tried.to_owned(), response.text));
    }
    Ok(responses)
}

/// Fetches every GET route without path parameters, and one resource.
async fn all_responses(client: &Client) -> Result<Vec<(String, String)>> {
    let described = client.get("/openapi.json").await?.success()?.json();
    let paths = described["paths"].as_object().context("no paths")?;
    let plain = paths.iter().filter(|(path, at)| !path.contains('{') && !at["get"].is_null());
    let plain = plain.map(|(path, _)| path.clone());
    let one = ["", "/events"].map(|part| format!("{RESOURCES}/endpoint:json{part}"));
    let mut responses = Vec::new();
    let quick = client.with_timeout(Duration::from_secs(2));
    for path in plain.chain(one) {
        // Streams never end and time out here; their content is also in the lists.
        if let Ok(response) = quick.get(&path).await {
            responses.push((path, response.text));
        }
    }
    Ok(responses)
}

fn around(text: &str, found: &str) -> String {
    let at = text.find(found).unwrap_or(0);
    let part = text.as_bytes().get(at.saturating_sub(200)..(at + 100).min(text.len()));
    String::from_utf8_lossy(part.unwrap_or_default()).into_owned()
}
