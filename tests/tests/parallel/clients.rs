//! Runs generated and example API clients in other languages against a real node.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Node,
    component::{self, root},
    control::skip,
};
use serde_json::json;

/// Locates a component. Reports a skip and returns `None` if it is not available.
async fn program(test: &str, name: &str) -> Option<PathBuf> {
    match component::find(name).await {
        Ok(program) => Some(program),
        Err(reason) => {
            skip(test, &reason.to_string());
            None
        }
    }
}

/// Runs a program to completion. No timeout is needed, because each program has its own.
async fn run(mut command: Command) -> Result<String> {
    command.stdin(Stdio::null());
    let command_line = format!("{command:?}");
    let Output { status, stdout, stderr } =
        tokio::task::spawn_blocking(move || command.output()).await??;
    let text = format!("{}{}", String::from_utf8_lossy(&stdout), String::from_utf8_lossy(&stderr));
    ensure!(status.success(), "{command_line}: {status}\n{text}");
    Ok(text)
}

/// Saves the node's OpenAPI document.
async fn save_openapi(node: &Node, to: &Path) -> Result<PathBuf> {
    let text = node.client().get("/openapi.json").await?.success()?.text;
    let path = to.join("openapi.json");
    fs::write(&path, text)?;
    Ok(path)
}

/// Runs a script from `tests/clients` that exercises a generated client.
async fn run_client_script(python: &Path, script: &str, client: &Path, node: &Node) -> Result<()> {
    let mut command = Command::new(python);
    command
        .arg(root().join("tests/clients").join(script))
        .arg(format!("http://{}", node.address()))
        .env("PYTHONPATH", client)
        .env("PYTHONDONTWRITEBYTECODE", "1");
    let output = run(command).await?;
    ensure!(output.trim_end().ends_with("ok"), "{output}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a client generator; run `make test-integration AREA=clients`"]
async fn integration_clients_a_client_from_openapi_generator_works() -> Result<()> {
    let test = "openapi-generator";
    let (Some(generator), Some(python)) =
        (program(test, "openapi-generator").await, program(test, "python-clients").await)
    else {
        return Ok(());
    };
    let node = Node::start(&Config::new()).await?;
    let directory = tempfile::tempdir()?;
    let description = save_openapi(&node, directory.path()).await?;
    let client = directory.path().join("client");
    let mut command = Command::new(generator);
    // Validation is strict: any error in the OpenAPI document fails the generation.
    command.args(["generate", "-g", "python", "--package-name", "bellwether_client"]);
    command.arg("-i").arg(&description).arg("-o").arg(&client);
    run(command).await?;
    run_client_script(&python, "openapi_generator.py", &client, &node).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a client generator; run `make test-integration AREA=clients`"]
async fn integration_clients_a_client_from_openapi_python_client_works() -> Result<()> {
    let Some(python) = program("openapi-python-client", "python-clients").await else {
        return Ok(());
    };
    let node = Node::start(&Config::new()).await?;
    let directory = tempfile::tempdir()?;
    let description = save_openapi(&node, directory.path()).await?;
    let client = directory.path().join("client");
    let mut command = Command::new(&python);
    command.args([
        "-m",
        "openapi_python_client",
        "generate",
        "--meta",
        "none",
        "--fail-on-warning",
    ]);
    command
        .arg("--path")
        .arg(&description)
        .arg("--output-path")
        .arg(client.join("bellwether_client"));
    fs::create_dir(&client)?;
    run(command).await?;
    run_client_script(&python, "openapi_python_client.py", &client, &node).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_watch_example_reconnects_after_503_429_and_a_broken_stream() -> Result<()> {
    if Command::new("node").arg("--version").output().is_err() {
        skip("watch.mjs", "needs Node.js: install the package nodejs");
        return Ok(());
    }
    let config = Config::new()
        .resource(json!({"type": "HOST", "name": "shop", "check": {"push": {"ttl": "1h"}}}));
    let node = Node::start(&config).await?;
    let mut command = Command::new("node");
    command.arg(root().join("tests/clients/watch_test.mjs"));
    command.arg(format!("http://{}", node.address()));
    let output = run(command).await?;
    ensure!(output.trim_end().ends_with("ok"), "{output}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the MCP client; run `make test-integration AREA=clients`"]
async fn integration_clients_the_official_mcp_client_calls_every_tool_as_a_team() -> Result<()> {
    let Some(python) = program("mcp-client", "mcp-client").await else { return Ok(()) };
    let resource = |team: &str| json!({"type": "SERVICE", "name": team, "labels": {"team": team}, "check": {"push": {"ttl": "1h"}}});
    let config =
        Config::new().extra("auth: {}").resource(resource("shop")).resource(resource("bank"));
    let node = Node::start(&config).await?;
    let token = node.token(&["assistant", "--role", "viewer", "--selector", "team=shop"])?;
    let mut command = Command::new(python);
    command.arg(root().join("tests/clients/mcp_client.py"));
    command.arg(format!("http://{}", node.address())).arg(token);
    let output = run(command).await?;
    ensure!(output.lines().any(|line| line == "ok"), "{output}");
    Ok(())
}
