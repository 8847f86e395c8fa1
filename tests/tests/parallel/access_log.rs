//! `auth.access_log`.

use anyhow::{Result, ensure};
use bellwether_tests::{Config, Node};

#[tokio::test(flavor = "multi_thread")]
async fn the_access_log_has_reads_and_rejections_but_no_credentials() -> Result<()> {
    let node = Node::start(&Config::new().shards(1).extra("auth: { access_log: true }")).await?;
    let token = node.token(&["ann", "--role", "viewer"])?;
    let client = node.client().with_token(&token)?;
    for path in ["/api/v1/query?query=hunter2", "/api/v1/users", "/ping/hunter2"] {
        client.get(path).await?;
    }
    let log = std::fs::read_to_string(node.log_file())?;
    let lines: Vec<_> = log.lines().filter(|line| line.contains(r#""caller":"ann""#)).collect();
    ensure!(lines.len() == 2, "{log}");
    ensure!(lines[0].contains("/api/v1/query") && !lines[0].contains("rejected"), "{log}");
    ensure!(lines[1].contains(r#""rejected":403"#), "{log}");
    ensure!(!log.contains("hunter2") && !log.contains(&token), "{log}");
    Ok(())
}
