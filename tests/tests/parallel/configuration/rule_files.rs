//! A rule file means the same to a node, to `config apply` and to `rule apply`.

use std::fs;

use anyhow::{Result, ensure};
use bellwether_tests::Node;
use serde_json::json;

use super::{
    APPLY, WAIT, config, expect_status, firing_group, get, merged, put, reconfigure, reload,
    rule_groups, store,
};

const DOCUMENTS: &str = "\
groups:
- name: plain
  rules: [{alert: Old, expr: vector(1), annotations: {since: 1.20}}]
---
kind: Service
---
kind: List
items:
- kind: PrometheusRule
  metadata: {name: shop}
  spec: {groups: [{name: wrapped, rules: []}]}
";

fn write(node: &Node, name: &str, text: &str) -> Result<String> {
    let path = node.dir().join(name);
    fs::write(&path, text)?;
    Ok(path.display().to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn both_commands_read_every_form_and_drop_nothing() -> Result<()> {
    let node = Node::start(&config(&json!({}))).await?;
    let client = node.client();
    let rules = write(&node, "rules.yml", "")?;
    let applied = write(&node, "applied.yaml", "alerts: {rule_files: [rules.yml]}")?;
    for (command, owner) in [
        (vec!["rule", "apply", "-f", rules.as_str()], "api"),
        (vec!["config", "apply", applied.as_str()], "config"),
    ] {
        for (text, place) in [
            ("groups: [{name: a}]\nrules: []", "rules.yml:2: rules"),
            ("groups: []\n---\nkind: PrometheusRules\nspec: {groups: []}", "rules.yml:3: kind"),
        ] {
            fs::write(&rules, text)?;
            let output = node.cli(&command)?;
            let error = String::from_utf8(output.stderr)?;
            ensure!(!output.status.success() && error.contains(place), "{command:?}: {error}");
        }
        fs::write(&rules, DOCUMENTS)?;
        node.cli_via_socket(&command)?;
        let plain = get(&client, "rule-groups/plain").await?;
        assert_eq!(plain["rules"][0]["annotations"]["since"], "1.20");
        assert_eq!(get(&client, "rule-groups/wrapped").await?["managed_by"], owner);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_in_a_rule_file_has_one_owner() -> Result<()> {
    let node = Node::start(&config(&json!({}))).await?;
    let client = node.client();
    write(&node, "a.yml", DOCUMENTS)?;
    write(&node, "b.yml", "groups: [{name: plain, rules: []}]")?;
    reconfigure(&node, &json!({"alerts": {"rule_files": ["a.yml", "b.yml"]}})).await?.success()?;
    let taken = put(&client, "rule-groups/wrapped", &firing_group("New")).await?;
    expect_status(&taken, 409, "the name of a file's group")?;

    write(&node, "a.yml", &DOCUMENTS.replace("Old", "Edited"))?;
    let report = reload(&client).await?.success()?.json();
    assert_eq!(report["last_change"]["objects"], json!(["changed rule group plain"]));

    let group = merged(&firing_group("New"), &json!({"name": "plain"}));
    let document = json!({"alerts": {"rule_groups": [group]}});
    expect_status(&put(&client, "config", &document).await?, 409, "without replace_file")?;
    store(&client, APPLY, &document).await?;
    WAIT.until("the applied group replaces those of the files", async || {
        let mut groups = rule_groups(&client).await?;
        groups.retain(|name| name == "plain");
        let rules = get(&client, "rules").await?.to_string();
        ensure!(groups.len() == 1 && !rules.contains("Edited"), "{rules}");
        Ok(())
    })
    .await
}
