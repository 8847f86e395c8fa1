//! Credentials, traps and discovery against Net-SNMP's agent.

use std::{fs, time::Duration};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Node,
    control::skip,
    eventually,
    namespace::{Namespace, isolated},
    snmp::{
        COMMUNITY, Snmpd,
        snmpd::{AUTH_PASSWORD, PRIVACY_PASSWORD, USER},
    },
};
use serde_json::{Value, json};

const WAIT_TIMEOUT: Duration = Duration::from_secs(180);

async fn with_snmpd(test: impl AsyncFnOnce(Namespace) -> Result<()>) -> Result<()> {
    if let Err(reason) = Snmpd::available().await {
        skip("snmpd", &reason.to_string());
        return Ok(());
    }
    isolated(test).await
}

async fn start_node(sources: &[Value], interval: &str, timeout: &str) -> Result<Node> {
    let source = |keys| json!({"snmp": keys, "interval": interval, "timeout": timeout});
    let sources: Value = sources.iter().map(source).collect();
    let mut node = Node::prepare(&Config::new().shards(1).extra(&format!("sources: {sources}\n")))?;
    let secrets = [COMMUNITY, AUTH_PASSWORD, PRIVACY_PASSWORD, "another-secret"];
    for (file, secret) in ["community", "auth", "privacy", "wrong"].into_iter().zip(secrets) {
        fs::write(node.dir().join(file), secret)?;
    }
    node.launch().await?;
    Ok(node)
}

/// Waits until a resource contains all the texts.
async fn expect(node: &Node, id: &str, texts: &[&str]) -> Result<()> {
    let client = node.client();
    eventually(&format!("{id} has {texts:?}"), WAIT_TIMEOUT, async || {
        let row = client.resource(id).await?;
        let shown = format!("{} {} {}", row["health_status"], row["name"], row["reason"]);
        ensure!(texts.iter().all(|text| shown.contains(text)), "{shown}");
        Ok(())
    })
    .await
}

/// Returns the keys of a source of 127.0.0.1: a community, or else SNMPv3 with both passwords. `null` removes a key.
fn source(name: &str, changes: &Value) -> Value {
    let mut keys = json!({"name": name, "targets": ["127.0.0.1"]});
    if changes["community_file"].is_null() {
        keys["user"] = json!(USER);
        (keys["auth_password_file"], keys["privacy_password_file"]) =
            ("auth".into(), "privacy".into());
    }
    changes.as_object().into_iter().flatten().for_each(|(key, value)| keys[key] = value.clone());
    keys.as_object_mut().into_iter().for_each(|keys| keys.retain(|_, value| !value.is_null()));
    keys
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs snmpd; run `make test-integration AREA=networks`"]
async fn integration_networks_snmpd_is_read_at_every_security_level_and_names_wrong_credentials()
-> Result<()> {
    with_snmpd(async |here| {
        let mut settings =
            format!("createUser signed SHA-256 {AUTH_PASSWORD}\nrouser signed auth\n");
        settings.push_str("createUser plain\nrouser plain noauth\n");
        let readable = [
            json!({"community_file": "community", "version": "v1"}),
            json!({"user": "signed", "privacy_password_file": null}),
            json!({"user": "plain", "auth_password_file": null, "privacy_password_file": null}),
        ];
        let unreadable = [
            (json!({"user": "nobody"}), "does not know this `user`"),
            (
                json!({"auth_password_file": "wrong", "auth_protocol": "sha256"}),
                "rejects the authentication password",
            ),
            (json!({"auth_protocol": "md5"}), "rejects the authentication password"),
            (
                json!({"privacy_password_file": "wrong", "privacy_protocol": "aes"}),
                "not the privacy password",
            ),
            (json!({"privacy_password_file": null}), "shows no objects"),
            (json!({"user": "signed"}), "another security level"),
            (json!({"community_file": "wrong"}), "check the community"),
        ];
        let cases = readable.into_iter().map(|keys| (keys, ["", "1 of 1 ports are up"]));
        let cases = cases.chain(unreadable.map(|(keys, text)| (keys, ["UNKNOWN", text])));
        let (sources, expected): (Vec<_>, Vec<_>) = cases
            .enumerate()
            .map(|(n, (keys, texts))| (source(&format!("s{n}"), &keys), texts))
            .unzip();
        let _snmpd = Snmpd::start(&here, "127.0.0.1:161", &settings).await?;
        let node = start_node(&sources, "2s", "1s").await?;
        for (n, texts) in expected.iter().enumerate() {
            expect(&node, &format!("device:s{n}:127.0.0.1"), texts).await?;
        }
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs snmpd; run `make test-integration AREA=networks`"]
async fn integration_networks_one_source_detects_the_protocols_of_each_snmpd() -> Result<()> {
    with_snmpd(async |here| {
        let auths = ["MD5", "SHA", "SHA-224", "SHA-256", "SHA-384", "SHA-512"];
        let privacies = ["AES-256-C", "AES-256", "AES-192", "DES", "AES-192-C", "AES"];
        let (mut agents, mut targets) = (Vec::new(), Vec::new());
        for (port, (auth, privacy)) in (1161..).zip(auths.into_iter().zip(privacies)) {
            let user =
                format!("createUser any {auth} {AUTH_PASSWORD} {privacy} {PRIVACY_PASSWORD}");
            let target = format!("127.0.0.1:{port}");
            agents.push(Snmpd::start(&here, &target, &format!("{user}\nrouser any priv")).await?);
            targets.push(target);
        }
        let keys = source("lab", &json!({"user": "any", "targets": targets}));
        let node = start_node(&[keys], "2s", "1s").await?;
        for target in targets {
            expect(&node, &format!("device:lab:{target}"), &["1 of 1 ports are up"]).await?;
        }
        Ok(())
    })
    .await
}

/// Within the sources' interval of an hour, only a notification explains a second poll.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs snmpd; run `make test-integration AREA=networks`"]
async fn integration_networks_traps_of_a_restarted_snmpd_trigger_polls_of_its_new_engine()
-> Result<()> {
    with_snmpd(async |here| {
        // The agent is polled at 192.0.2.2, and sends from its other address.
        let router = here.another().await?;
        here.link(("eth0", "198.51.100.1/24"), &router, ("eth0", "198.51.100.2/24"))?;
        router.run("ip address add 192.0.2.2/32 dev lo")?;
        here.run("ip route add 192.0.2.2 via 198.51.100.2")?;
        let user = format!(
            "-v3 -u {USER} -l authPriv -a SHA-256 -A {AUTH_PASSWORD} -x AES -X {PRIVACY_PASSWORD}"
        );
        let senders = [
            ("community", format!("-v1 -c {COMMUNITY}")),
            ("community", format!("-v2c -Ci -c {COMMUNITY}")),
            ("", user.clone()),
            ("", format!("-Ci {user}")),
            ("community", "-v2c -c other".to_owned()),
        ];
        let (mut sources, mut settings) =
            (Vec::new(), "engineID second\nsysName after\n".to_owned());
        for (port, (file, options)) in (1162..).zip(senders) {
            let (traps, file) =
                (format!("198.51.100.1:{port}"), (!file.is_empty()).then_some(file));
            settings.push_str(&format!("trapsess {options} {traps}\n"));
            let keys = json!({"targets": ["192.0.2.2"], "traps": traps, "community_file": file});
            sources.push(source(&format!("s{port}"), &keys));
        }
        let first =
            Snmpd::start(&router, "192.0.2.2:161", "engineID first\nsysName before").await?;
        let node = start_node(&sources, "1h", "30s").await?;
        for port in 1162..=1166 {
            expect(&node, &format!("device:s{port}:192.0.2.2"), &["before"]).await?;
        }
        drop(first);
        let _second = Snmpd::start(&router, "192.0.2.2:161", &settings).await?;
        for port in 1162..=1165 {
            let texts = ["after", "ports are up", "received coldStart trap"];
            expect(&node, &format!("device:s{port}:192.0.2.2"), &texts).await?;
        }
        expect(&node, "device:s1166:192.0.2.2", &["ignored a trap"]).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs snmpd; run `make test-integration AREA=networks`"]
async fn integration_networks_a_sweep_finds_each_snmpd_once_and_skips_excluded_ones() -> Result<()>
{
    with_snmpd(async |here| {
        let mut devices = Vec::new();
        for subnet in [0, 8, 16] {
            let (device, address) = (here.another().await?, |host| format!("192.0.2.{}/29", subnet + host));
            here.link((&format!("eth{subnet}"), &address(1)), &device, ("eth0", &address(2)))?;
            device.run(&format!("ip address add {} dev eth0", address(3)))?;
            // Clones of one image have the same name and engine id.
            let settings = "sysName clone\nengineID clone";
            devices.push((Snmpd::start(&device, "161", settings).await?, device));
        }
        let mut keys = json!({
            "targets": null, "discover": ["192.0.2.0/27"], "exclude": ["192.0.2.16/29"], "discover_interval": "1s",
        });
        let v3 = source("v3", &keys);
        keys["community_file"] = json!("community");
        let node = start_node(&[source("v2c", &keys), v3], "2s", "1s").await?;
        let client = node.client();
        eventually("each source has two devices", WAIT_TIMEOUT, async || {
            let rows = client.list("limit=500").await?;
            let ids: Vec<_> = rows.iter().filter_map(|row| row["resource_id"].as_str()).collect();
            for prefix in ["device:v2c:192.0.2.", "device:v3:192.0.2."] {
                // A timeout may make the second address of a device the first one found.
                let hosts = ids.iter().filter_map(|id| id.strip_prefix(prefix)?.parse::<u8>().ok());
                let mut subnets: Vec<_> = hosts.map(|host| host / 8).collect();
                subnets.sort_unstable();
                ensure!(subnets == [0, 1], "{ids:?}");
            }
            Ok(())
        })
        .await
    })
    .await
}
