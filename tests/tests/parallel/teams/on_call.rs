//! An invited colleague is on call on three nodes, without admin rights.

use std::{
    fs::{self, File},
    path::Path,
    process::Command,
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Cluster, Method, Node,
    cluster::{is_formed, leader_of_meta, status},
    receiver::Receiver,
};
use serde_json::{Value, json};

use super::{Caller, WAIT, config, hours_from_now, is_notified, items, start_mock, text_of};

const PASSWORD: &str = "correct horse battery";
const NOTE: &str = "Restarted the payment worker";

/// Starts three nodes, and returns an admin's token. With authentication, the harness cannot bootstrap them over HTTP.
pub(super) async fn launch(cluster: &mut Cluster) -> Result<String> {
    cluster.nodes.iter_mut().try_for_each(Node::start_process)?;
    let formation = cluster.formation;
    let first = &cluster.nodes[0];
    let init = async || first.cli_via_socket(&["cluster", "init"]);
    formation.until("the cluster is bootstrapped", init).await?;
    let create = async || first.token(&["admin", "--role", "admin"]);
    let token = formation.until("there is a token", create).await?;
    for node in &cluster.nodes {
        let client = node.client().with_token(&token)?;
        let formed = async || {
            ensure!(client.is_ready().await, "a node is not ready");
            is_formed(&status(&client).await?, 3)
        };
        formation.until("all groups are fully placed", formed).await?;
    }
    Ok(token)
}

/// Prepares a command of a person with this home directory. `arguments` are separated by spaces.
fn cli(node: &Node, home: &Path, arguments: &str) -> Command {
    let mut command = node.command();
    command.args(arguments.split(' ')).args(["-o", "json"]);
    command.env("BELLWETHER_SERVER", format!("http://{}", node.address()));
    command.env("HOME", home).env("XDG_STATE_HOME", home.join("state"));
    command
}

fn run(command: &mut Command) -> Result<Value> {
    let done = command.output()?;
    ensure!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    Ok(serde_json::from_slice(&done.stdout)?)
}

/// Invites ann on the first node. She sets her password on the second and signs in on the third. Returns her session.
async fn invite(nodes: &[Node], home: &Path, admin: &str) -> Result<String> {
    // Users are rejected until the nodes know each other's versions.
    let create = async || {
        let arguments = "user create ann --role operator -l team=shop";
        run(cli(&nodes[0], home, arguments).env("BELLWETHER_TOKEN", admin))
    };
    let link = text_of(&WAIT.until("ann is invited", create).await?["link"]);
    let (_, key) = link.split_once('#').with_context(|| format!("no key in {link}"))?;
    let body = json!({"key": key, "password": PASSWORD}).to_string();
    nodes[1].client().send(Method::POST, "/auth/set-password", &[], Some(body)).await?.success()?;

    let third = Caller::new(&nodes[2], admin)?;
    WAIT.until("the third node has the password", async || {
        let user = third.get("/api/v1/users/ann").await?;
        ensure!(user["state"] == "active", "{user}");
        Ok(())
    })
    .await?;
    let typed = home.join("password.txt");
    fs::write(&typed, PASSWORD)?;
    run(cli(&nodes[2], home, "login ann --password-stdin").stdin(File::open(typed)?))?;
    let stored = fs::read_dir(home.join("state/bellwether/sessions"))?.next();
    let session = fs::read_to_string(stored.context("no session is stored")??.path())?;
    for node in nodes {
        let ann = Caller::new(node, &session)?;
        let me =
            WAIT.until("the node has the session", async || ann.get("/api/v1/me").await).await?;
        ensure!(me["role"] == "operator" && me["selector"] == "team=shop", "{me}");
    }
    Ok(session)
}

/// Creates a schedule in which bob is on call, takes his shift, and writes a rule. Returns the incident's path.
async fn get_paged(nodes: &[Node], home: &Path, session: &str, mock: &Receiver) -> Result<String> {
    let first = Caller::new(&nodes[0], session)?;
    let second = Caller::new(&nodes[1], session)?;
    for name in ["ann", "bob"] {
        let receiver = json!({"webhook_configs": [{"url": format!("{}/{name}", mock.url)}]});
        first.put(&format!("/api/v1/receivers/{name}"), &receiver).await?;
    }
    let starts = hours_from_now(-24).strftime("%Y-%m-%d %H:%M").to_string();
    let schedule = json!({"starts": starts, "shift": "7d", "rotation": ["bob", "ann"]});
    second.put("/api/v1/schedules/duty", &schedule).await?;
    run(&mut cli(&nodes[2], home, "on-call override duty ann --for 8h"))?;
    let rules = json!([{"alert": "CheckoutFails", "expr": "vector(1)"}]);
    first.put("/api/v1/rule-groups/shop", &json!({"interval": "1s", "rules": rules})).await?;

    is_notified(mock, "/ann", "CheckoutFails").await?;
    WAIT.until("ann sees the incident", async || {
        let list = second.get("/api/v1/incidents?open=true").await?;
        let paged = items(&list).iter().find(|one| one.to_string().contains("CheckoutFails"));
        paged.map(|one| format!("/api/v1/incidents/{}", one["id"])).context("it is not listed")
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invited_operator_handles_a_page_across_the_loss_of_the_leader() -> Result<()> {
    let mock = start_mock()?;
    let directory = tempfile::tempdir()?;
    let home = directory.path();
    let mut cluster = Cluster::prepare(3, &config(""))?;
    let admin = launch(&mut cluster).await?;
    let session = invite(&cluster.nodes, home, &admin).await?;
    let incident = get_paged(&cluster.nodes, home, &session, &mock).await?;

    let leader = leader_of_meta(&cluster.nodes[0].client().with_token(&admin)?).await?;
    cluster.nodes[leader].kill()?;
    let remaining = [&cluster.nodes[(leader + 1) % 3], &cluster.nodes[(leader + 2) % 3]];
    let one = Caller::new(remaining[0], &session)?;
    let other = Caller::new(remaining[1], &session)?;
    one.put(&format!("{incident}/acknowledgement"), &json!({})).await?;
    other.post(&format!("{incident}/notes"), &json!({"text": NOTE, "follow_up": true})).await?;
    WAIT.until("the report has the note", async || {
        let report = one.expect(&Method::GET, &format!("{incident}/report"), &Value::Null).await?;
        ensure!(report.text.contains(NOTE), "{}", report.text);
        let handled = other.get(&incident).await?;
        ensure!(text_of(&handled["acknowledged_by"]).contains("ann"), "{handled}");
        Ok(())
    })
    .await?;
    ensure!(mock.calls("/bob").is_empty(), "bob was paged during ann's shift");

    run(cli(remaining[0], home, "user disable ann").env("BELLWETHER_TOKEN", &admin))?;
    for (node, ann) in remaining.into_iter().zip([&one, &other]) {
        let reader = Caller::new(node, &admin)?;
        WAIT.until("the node has the change", async || {
            let user = reader.get("/api/v1/users/ann").await?;
            ensure!(user["disabled"] == true, "{user}");
            Ok(())
        })
        .await?;
        let response = ann.send(&Method::GET, &incident, &Value::Null).await?;
        ensure!(response.status == 401, "the session still works: {response:?}");
    }
    Ok(())
}
