//! Security findings on three nodes and an agent, for an admin and for a team.

use std::net::SocketAddr;

use anyhow::{Result, ensure};
use bellwether_tests::{
    Cluster, Method,
    agent::{self, Agent},
    cluster::leader_of_meta,
};
use serde_json::{Value, json};
use tokio::{io::AsyncWriteExt, net::TcpListener};

use super::{Caller, WAIT, config, items, on_call::launch, team::RESOURCES, text_of, with_query};

const RULE: &str = "tls-old-protocol";
const LIST: &str = "/api/v1/findings?rule=tls-old-protocol";

/// Responds to every client with the start of a ServerHello of TLS 1.0.
async fn old_server() -> Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                stream.write_all(&[22, 3, 1, 0, 65, 2, 0, 0, 61, 3, 1]).await?;
                stream.shutdown().await?;
                tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
            });
        }
    });
    Ok(address)
}

/// Waits until the list has these current findings, and returns the times at which they were first seen.
async fn expect(caller: &Caller, expected: &[[&str; 2]]) -> Result<Vec<Value>> {
    WAIT.until("the findings", async || {
        let list = caller.get(LIST).await?;
        let current = items(&list).iter().filter(|one| one["stale"].is_null());
        let found: Vec<_> = current.map(|one| [&one["resource_id"], &one["state"]]).collect();
        ensure!(json!(found) == json!(expected), "{}", list["items"]);
        Ok(items(&list).iter().map(|one| one["first_seen"].clone()).collect())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn findings_and_exceptions_stay_within_a_team_and_outlast_a_failover() -> Result<()> {
    let mut cluster = Cluster::prepare(3, &config("findings: { enabled: true }"))?;
    let token = launch(&mut cluster).await?;
    let leader = leader_of_meta(&cluster.nodes[0].client().with_token(&token)?).await?;
    let node = &cluster.nodes[(leader + 1) % 3];
    let admin = Caller::new(node, &token)?;
    let shop = Caller::new(node, &node.token(&["shop", "--role", "operator", "-l", "team=shop"])?)?;
    let run = |line: &str| -> Result<Option<i32>> {
        let mut command = node.command();
        command.env("BELLWETHER_SERVER", agent::url(node)).env("BELLWETHER_TOKEN", &shop.token);
        Ok(command.args(line.split(' ')).status()?.code())
    };
    let gate = format!("finding list --rule {RULE} --fail-on medium");
    ensure!(run(&gate)? == Some(1), "nothing is assessed yet");

    let mut agent = Agent::prepare("edge", &agent::url(node), &agent::token(node, &[])?)?;
    agent.configure("targets: { allow: [127.0.0.1] }")?;
    agent.start()?;
    let address = old_server().await?;
    for (team, agent) in [("bank", Some("edge")), ("shop", None)] {
        let declaration = json!({"type": "ENDPOINT", "name": team, "labels": {"team": team},
            "probe_agent": agent, "check": {"tls": {"address": address}}});
        admin.put(&format!("{RESOURCES}/tls:{team}"), &declaration).await?;
    }
    let ages = expect(&admin, &[["tls:bank", "fail"], ["tls:shop", "fail"]]).await?;
    expect(&shop, &[["tls:shop", "fail"]]).await?;
    ensure!(run(&gate)? == Some(1));
    let next = text_of(&admin.get(&format!("{LIST}&limit=1")).await?["next"]);
    let last = admin.get(&format!("{LIST}&limit=1&continue={next}")).await?;
    ensure!(last["items"][0]["resource_id"] == "tls:shop" && last["next"].is_null(), "{last}");

    let expired = json!({"rule": RULE, "owner": "ann", "reason": "old", "expires": "2020-01-01"});
    let rejected = shop.send(&Method::PUT, "/api/v1/exceptions/old", &expired).await?;
    ensure!(rejected.text.contains("must be in the future"), "{}", rejected.text);
    // The selector also matches the other team.
    let except = format!("finding except {RULE} -l team --owner ann --reason old --expires 1d");
    ensure!(run(&except)? == Some(0) && run(&gate)? == Some(0));
    let query = format!("bellwether_findings{{rule='{RULE}'}} > 0");
    WAIT.until("the team's series", async || {
        let response =
            shop.get(&with_query("/api/v1/query", &[("query", query.as_str())])?).await?;
        let series = items(&response["data"]["result"]);
        ensure!(series.len() == 1 && series[0]["metric"]["state"] == "excepted", "{response}");
        Ok(())
    })
    .await?;

    cluster.nodes[leader].kill()?;
    // A changed check is stale until a remaining node has stored a new assessment.
    let changed = json!({"type": "ENDPOINT", "name": "shop", "labels": {"team": "shop"},
        "check": {"tls": {"address": old_server().await?}}});
    admin.put(&format!("{RESOURCES}/tls:shop"), &changed).await?;
    admin.get(&format!("{RESOURCES}/tls:shop")).await?;
    ensure!(expect(&admin, &[["tls:bank", "fail"], ["tls:shop", "excepted"]]).await? == ages);
    Ok(())
}
