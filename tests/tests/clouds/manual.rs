//! Checks the AWS policy that the manual gives to users.

use std::{collections::BTreeSet, fs};

use anyhow::{Context, Result, ensure};
use bellwether_tests::component::root;
use serde_json::Value;

/// The calls are found in the source code, where each names its action in a string for error messages.
#[test]
fn the_policy_for_aws_allows_each_call_that_the_source_can_make_and_no_other() -> Result<()> {
    let mut allowed = BTreeSet::new();
    for name in ["account", "findings", "networks"] {
        let text = fs::read_to_string(root().join(format!("deploy/clouds/aws-{name}.json")))?;
        let policy: Value = serde_json::from_str(&text)?;
        let actions = policy["Statement"][0]["Action"].as_array().context("no actions")?.iter();
        allowed.extend(
            actions.filter_map(|action| Some(action.as_str()?.split_once(':')?.1.to_owned())),
        );
    }
    let (mut paths, mut called) = (vec![root().join("plugins/sources/aws/src")], BTreeSet::new());
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(fs::read_dir(path)?.flatten().map(|entry| entry.path()));
            continue;
        }
        let text = fs::read_to_string(&path)?;
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        for (start, end) in [("(caller, (", ')'), ("const ACTION: &'static str =", ';')] {
            let action = |rest: &str| Some(rest.split(end).next()?.split('"').nth(1)?.to_owned());
            called.extend(code.split(start).skip(1).filter_map(action));
        }
    }
    // `GetCallerIdentity` needs no permission.
    called.remove("GetCallerIdentity");
    ensure!(called == allowed, "{:?}", called.symmetric_difference(&allowed));
    Ok(())
}
