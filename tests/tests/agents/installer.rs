//! The command that installs an agent, up to the point where it would change this machine.

use std::{
    env::consts::ARCH,
    process::{Command, Output},
};

use anyhow::{Context, Result};
use bellwether_tests::{Config, Node, agent::url};
use serde_json::Value;

fn shell(command: &str) -> Result<Output> {
    Ok(Command::new("sh").args(["-c", command]).env("no_proxy", "*").output()?)
}

#[tokio::test]
#[ignore = "needs curl"]
async fn integration_full_install_command_verifies_the_files_of_the_node() -> Result<()> {
    let node = Node::start(&Config::new().shards(1)).await?;
    let created = node.cli_via_socket(&["agent", "token", "create", "-o", "json"])?;
    let created: Value = serde_json::from_str(&created)?;
    let command = created["install_command"].as_str().context("no command")?;

    // The installer rejects the option before it changes anything.
    let command = format!("{command} --unknown");
    let genuine = shell(&command)?;
    assert!(!genuine.status.success());
    assert!(String::from_utf8(genuine.stderr)?.contains("unknown option --unknown"));

    // The node itself can act as the proxy, because it accepts absolute URLs.
    let unreachable = command.replace(&url(&node), "http://127.0.0.1:1");
    for separator in [' ', '='] {
        let proxy = url(&node);
        let proxied =
            shell(&format!("unset no_proxy NO_PROXY; {unreachable} --proxy{separator}{proxy}"))?;
        assert!(String::from_utf8(proxied.stderr)?.contains("unknown option --unknown"));
    }

    let substituted = shell(&command.replace("/api/v1/agent-files/install.sh", "/livez"))?;
    let errors = String::from_utf8(substituted.stderr)?;
    assert!(!substituted.status.success());
    assert!(errors.lines().last().is_some_and(|line| line.starts_with("sha256sum:")), "{errors}");

    let download = format!("curl -fsS {}/api/v1/agent-files/{ARCH} | sha256sum", url(&node));
    let output = String::from_utf8(shell(&download)?.stdout)?;
    let (checksum, _) = output.split_once(' ').context("no checksum")?;
    assert!(command.contains(&format!("{ARCH}={checksum}")), "{command}");

    assert_eq!(node.client().get("/api/v1/agent-files/..%2Fbellwether").await?.status, 404);
    Ok(())
}
