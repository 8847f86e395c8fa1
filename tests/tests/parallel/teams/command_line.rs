//! The 18 everyday tasks on the command line, on three nodes with authentication. A team's operator does all that needs
//! no admin. Each effect is checked on another node, or at a mock.

use std::{
    cell::RefCell,
    io::{self, Write},
    net::Ipv4Addr,
    path::Path,
    process::{Command, Stdio},
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Cluster, Method, Node,
    agent::{self, Agent},
    receiver::{Receiver, Reply},
};
use serde_json::{Value, json};

use super::{Caller, WAIT, config, is_notified, items, on_call::launch, requests, text_of};

const SHOP: &str = "v1/infrastructure/resources/endpoint:web-shop";
const COPY: &str = "v1/infrastructure/resources/endpoint:staging-shop";
const PASSWORD: &str = "correct horse battery";

/// A shell for the first node, in which `$MOCK` is the mock's URL and `$ADMIN` an admin's token.
struct Shell<'a> {
    nodes: &'a [Node],
    home: &'a Path,
    mock: &'a Receiver,
    /// An admin on the second node.
    observer: Caller,
    /// The task of each command that was counted.
    commands: RefCell<Vec<&'static str>>,
}

struct Printed {
    stdout: String,
    stderr: String,
}

impl Shell<'_> {
    /// Runs a line that must succeed. A leading `!` expects its command to fail.
    fn run(&self, line: &str) -> Result<Printed> {
        let mut shell = Command::new("sh");
        shell.arg("-c").arg(format!("bellwether() {{ \"$BINARY\" \"$@\"; }}; {line}"));
        shell.env_clear().env("PATH", std::env::var("PATH")?).env("HOME", self.home);
        shell.env("BINARY", self.nodes[0].command().get_program());
        shell.env("BELLWETHER_SERVER", agent::url(&self.nodes[0]));
        shell.env("MOCK", &self.mock.url).env("ADMIN", &self.observer.token);
        let done = shell.current_dir(self.home).stdin(Stdio::null()).output()?;
        let stdout = String::from_utf8(done.stdout)?;
        let stderr = String::from_utf8(done.stderr)?;
        ensure!(done.status.success(), "{line}: {stdout}{stderr}");
        Ok(Printed { stdout, stderr })
    }

    /// Runs one command, and counts it for a task. Returns its output.
    fn step(&self, task: &'static str, line: &str) -> Result<String> {
        let printed = self.run(line)?;
        self.commands.borrow_mut().push(task);
        Ok(printed.stdout.trim().to_owned())
    }

    fn prints(&self, line: &str, text: &str) -> Result<()> {
        let Printed { stdout, stderr } = self.run(line)?;
        ensure!(stdout.contains(text) || stderr.contains(text), "{line}: {stdout}{stderr}");
        Ok(())
    }

    /// Waits until the response for a path below `/api/` has a value at a JSON pointer.
    async fn expect(&self, path: &str, pointer: &str, value: impl Into<Value>) -> Result<()> {
        let value = value.into();
        WAIT.until(&format!("{path} has {value} at {pointer}"), async || {
            let response =
                self.observer.send(&Method::GET, &format!("/api/{path}"), &Value::Null).await?;
            ensure!(response.json().pointer(pointer) == Some(&value), "{}", response.text);
            Ok(())
        })
        .await
    }
}

async fn invite_a_colleague(shell: &Shell<'_>) -> Result<()> {
    const TASK: &str = "Login, colleague";
    let invite =
        "export BELLWETHER_TOKEN=$ADMIN; bellwether user create ann --role operator -l team=shop";
    // Users are rejected until the nodes know each other's versions.
    let link = WAIT.until("ann is invited", async || shell.step(TASK, invite)).await?;
    let (_, key) = link.split_once('#').context("the link has no key")?;
    // This is what the link's page sends.
    let body = json!({"key": key, "password": PASSWORD}).to_string();
    shell.nodes[0]
        .client()
        .send(Method::POST, "/auth/set-password", &[], Some(body))
        .await?
        .success()?;
    shell.step(TASK, &format!("echo {PASSWORD} | bellwether login ann --password-stdin"))?;
    shell.prints("bellwether whoami", "operator of resources with team=shop")
}

async fn change_exactly_what_was_typed(shell: &Shell<'_>) -> Result<()> {
    const TILL: &str = "v1/infrastructure/resources/endpoint:till";
    shell.run(
        "bellwether add $MOCK/till --name till --set check.http.headers.X-Build=41 \
         --set 'check.http.status=[201, 202, 200]'",
    )?;
    shell.run(
        "bellwether resource edit till --unset check.http.status.0 --unset check.http.status.1 \
         --unset check.http.headers",
    )?;
    shell.expect(TILL, "/check/http/status", json!(["200"])).await?;
    for text in ["42", "[beta]", r#""Till" #2"#] {
        shell.run(&format!(
            "bellwether resource edit till --set 'description={text}' --set 'labels.note={text}'"
        ))?;
        shell.expect(TILL, "/description", text).await?;
        shell.expect(TILL, "/labels/note", text).await?;
    }

    shell.run("bellwether resource clone till kiosk --set 'description=[new]'")?;
    shell.run("bellwether resource edit till --set name=till.example:8080")?;
    shell.run("bellwether resource edit kiosk --set name=till")?;
    shell.prints("! bellwether resource delete till", "matches 2 resources")?;
    shell.prints("bellwether resource delete till.example:8080 kiosk", "(endpoint:till)")
}

async fn manage_checks(shell: &Shell<'_>) -> Result<()> {
    shell
        .step("Add check", "bellwether add $MOCK/shop --name 'Web shop' --expect 'Add to cart'")?;
    shell.expect(SHOP, "/check/http/body_contains", "Add to cart").await?;
    shell.expect(SHOP, "/health_status", "HEALTHY").await?;
    shell.prints("bellwether resources list", "Web shop")?;

    shell.step("Edit", "bellwether resource edit 'Web shop' --set check.http.url=$MOCK/edited")?;
    is_notified(shell.mock, "/edited", "").await?;
    shell.prints(
        "! bellwether resource edit 'Web shop' --set interval=1h --if-version 1",
        "generation",
    )?;

    shell.step(
        "Clone",
        "bellwether resource clone 'Web shop' 'Staging shop' --set labels.env=test",
    )?;
    shell.expect(COPY, "/check/http/body_contains", "Add to cart").await?;
    shell.run("bellwether resource label -l env=test --set env=staging --set a=1 --set b=2")?;
    shell.run("bellwether resource label -l env=staging --unset a,b")?;
    shell.expect(COPY, "/labels", json!({"team": "shop", "env": "staging"})).await?;

    shell.step("Pause", "bellwether resource pause 'Staging shop'")?;
    shell.expect(COPY, "/health_status", "MAINTENANCE").await?;
    shell.run("bellwether resource resume -l env=staging")?;
    shell.expect(COPY, "/health_status", "HEALTHY").await?;

    shell.run("bellwether resource export -l env=staging > staging.yaml")?;
    shell.prints("! bellwether resource delete -l env=staging", "1 resource: Staging shop")?;
    shell.step("Delete", "bellwether resource delete -l env=staging --yes")?;
    shell.expect(COPY, "/status", 404).await?;
    shell.run("bellwether resource create -f staging.yaml")?;
    shell.expect(COPY, "/name", "Staging shop").await
}

async fn add_a_password_and_a_heartbeat(shell: &Shell<'_>) -> Result<()> {
    let add = "echo hunter2 | bellwether add $MOCK/admin --name admin --user ann --password-stdin";
    shell.step("Check with password", add)?;
    let authorization = "Basic YW5uOmh1bnRlcjI=";
    WAIT.until("a scheduled check sends the password", async || {
        let calls = shell.mock.calls("/admin");
        let signed_in = calls.iter().filter(|call| {
            call.headers.get("authorization").is_some_and(|sent| sent == authorization)
        });
        // The first request is the test that `add` runs.
        ensure!(signed_in.count() > 1, "{:?}", requests(shell.mock, "/admin"));
        Ok(())
    })
    .await?;
    shell.prints(&format!("! {add}"), "already exists")?;
    let secrets = shell.observer.get("/api/v1/secrets").await?;
    ensure!(items(&secrets).len() == 1, "the failed command left a secret: {secrets}");
    let ambiguous = "! bellwether add redis://ann@127.0.0.1:1 --password-secret none --dry-run";
    shell.prints(ambiguous, "if it is the user, pass --user NAME")?;

    let printed = shell.run("bellwether add --name backup --heartbeat 1h")?.stdout;
    let url: reqwest::Url = printed.split_whitespace().last().context("no ping URL")?.parse()?;
    shell.nodes[0].client().get(url.path()).await?.success()?;
    shell.expect("v1/infrastructure/resources/service:backup", "/health_status", "HEALTHY").await
}

async fn get_paged(shell: &Shell<'_>) -> Result<()> {
    shell.step("Add receiver", "bellwether receiver create chat $MOCK/chat")?;
    shell.prints("bellwether receiver edit chat -l env=stagingg", "warning: no resource has")?;
    let routed = shell.step("Route a team", "bellwether receiver edit chat -l team=shop 2>&1")?;
    ensure!(!routed.contains("warning"), "{routed}");
    shell.expect("v1/receivers/chat", "/matchers", json!(["team=\"shop\""])).await?;

    let rule = "--set interval=1s --set rules.0.alert=CheckoutFails --set 'rules.0.expr=vector(1)'";
    shell.step("Write rule", &format!("bellwether rule create shop {rule}"))?;
    shell.run("bellwether resource edit 'Web shop' --set check.http.body_contains=Sale")?;
    is_notified(shell.mock, "/chat", "CheckoutFails").await?;
    is_notified(shell.mock, "/chat", "Web shop is CRITICAL").await?;

    let number = shell.step("Acknowledge", "bellwether incident ack 'Web shop' -o name")?;
    let incident = shell.observer.get(&format!("/api/v1/incidents/{number}")).await?;
    ensure!(incident["cause"] == "endpoint:web-shop", "{incident}");
    ensure!(text_of(&incident["acknowledged_by"]).contains("ann"), "{incident}");
    Ok(())
}

async fn plan_work(shell: &Shell<'_>) -> Result<()> {
    let id = shell
        .step("Silence", "bellwether silence create -l alertname=CheckoutFails --for 2h -o name")?;
    shell
        .expect("v2/alerts?filter=alertname%3DCheckoutFails", "/0/status/silencedBy/0", id.as_str())
        .await?;
    shell.run(&format!("bellwether silence edit {id:.8} --for 4h --set comment=sale"))?;
    shell.expect(&format!("v2/silence/{id}"), "/comment", "sale").await?;

    let window = shell.step(
        "Maintenance",
        "bellwether maintenance create web-shop 'Staging shop' --for 1h -o name",
    )?;
    shell.expect(SHOP, "/health_status", "MAINTENANCE").await?;
    shell.expect(COPY, "/health_status", "MAINTENANCE").await?;
    shell.prints("bellwether maintenance list", "Staging shop")?;
    shell.run("bellwether maintenance edit 'Web shop' --for 2h --set reason=move")?;
    shell.expect(&format!("v1/infrastructure/maintenance/{window}"), "/reason", "move").await?;
    shell.run("bellwether maintenance delete 'Web shop'")?;
    shell.expect(COPY, "/health_status", "HEALTHY").await?;

    shell.run("bellwether receiver create bob $MOCK/bob")?;
    shell.run(
        "bellwether schedule create duty --set 'starts=2020-01-06 09:00' --set rotation.0=chat",
    )?;
    shell.step("On-call override", "bellwether schedule override create duty bob --for 8h")?;
    shell.expect("v1/on-call", "/0/receiver", "bob").await
}

async fn publish_and_report(shell: &Shell<'_>) -> Result<()> {
    shell.step(
        "Status page",
        "bellwether status-page create shop --set title=Shop --set selector=team=shop",
    )?;
    WAIT.until("the page is public", async || {
        let page = shell.nodes[2].client().get("/status/shop").await?.success()?.text;
        ensure!(page.contains("Web shop"), "{page}");
        Ok(())
    })
    .await?;

    let metric = "bellwether_resource_duration_ms";
    let panel = format!("panels.0={{title: Latency, kind: line, queries: [{{expr: {metric}}}]}}");
    shell.step(
        "Chart",
        &format!("bellwether dashboard create shop --set title=Shop --set '{panel}'"),
    )?;
    shell.expect("v1/dashboards/shop", "/panels/0/queries/0/expr", metric).await?;
    let query = format!("bellwether query {metric} --since 5m");
    WAIT.until("the chart has data", async || shell.prints(&query, "web-shop")).await?;

    let since = text_of(&shell.observer.get(&format!("/api/{SHOP}")).await?["health_since"]);
    let report = shell.step(
        "Monthly report",
        &format!("bellwether report uptime --month {since:.7} --report html"),
    )?;
    ensure!(report.contains("Web shop"), "{report}");
    Ok(())
}

async fn enrol_an_agent(shell: &Shell<'_>) -> Result<()> {
    const TASK: &str = "Enrol agent";
    let create =
        "export BELLWETHER_TOKEN=$ADMIN; bellwether agent token create -l team=shop -o name";
    let mut agent =
        Agent::prepare("web1", &agent::url(&shell.nodes[2]), &shell.step(TASK, create)?)?;
    agent.start()?;
    shell.commands.borrow_mut().push(TASK);
    shell.expect("v1/infrastructure/resources/agent:web1", "/health_status", "HEALTHY").await?;
    WAIT.until("ann sees it", async || shell.prints("bellwether agent get web1", " connected"))
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_everyday_tasks_work_on_the_command_line() -> Result<()> {
    let mock = Receiver::listen(Ipv4Addr::LOCALHOST.into(), |_| Reply::of(200, "Add to cart"))?;
    let home = tempfile::tempdir()?;
    let mut cluster = Cluster::prepare(3, &config(""))?;
    let admin = launch(&mut cluster).await?;
    let shell = Shell {
        nodes: &cluster.nodes,
        home: home.path(),
        mock: &mock,
        observer: Caller::new(&cluster.nodes[1], &admin)?,
        commands: RefCell::default(),
    };
    invite_a_colleague(&shell).await?;
    manage_checks(&shell).await?;
    change_exactly_what_was_typed(&shell).await?;
    add_a_password_and_a_heartbeat(&shell).await?;
    get_paged(&shell).await?;
    plan_work(&shell).await?;
    publish_and_report(&shell).await?;
    enrol_an_agent(&shell).await?;

    let commands = shell.commands.take();
    let tasks: Vec<&[&str]> = commands.chunk_by(|one, next| one == next).collect();
    for task in &tasks {
        writeln!(io::stderr(), "commands for {}: {}", task[0], task.len())?;
    }
    ensure!(tasks.len() == 18, "{tasks:?}");
    Ok(())
}
