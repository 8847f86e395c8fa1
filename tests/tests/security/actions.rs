//! The roles, scopes and audit entries of actions.

use std::{net::Ipv4Addr, time::Duration};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Client, Config,
    actions::{post, run, runs, settled},
    eventually,
    receiver::{Receiver, Reply},
};
use serde_json::json;

use crate::SecuredNode;

#[tokio::test(flavor = "multi_thread")]
async fn a_run_needs_two_operators_of_its_target_and_every_attempt_is_audited() -> Result<()> {
    let target = Receiver::listen(Ipv4Addr::LOCALHOST.into(), |_| Reply::of(200, ""))?;
    let webhook = json!({"url": format!("{}/?key=hunter2", target.url)});
    let actions = json!([{"name": "restart", "selector": "team", "mode": "approve", "verify": "0s", "webhook": webhook}]);
    let shop = json!({"type": "SERVICE", "name": "shop", "labels": {"team": "shop"}, "check": {"push": {"ttl": "1h"}}});
    let config = Config::new().resource(shop).extra(&format!("auth: {{}}\nactions: {actions}"));
    let secured = SecuredNode::start(&config).await?;
    let holder = |arguments: &str| {
        let arguments: Vec<_> = ["--role"].into_iter().chain(arguments.split(' ')).collect();
        secured.node.client().with_token(&secured.node.token(&arguments)?)
    };
    let (admin, viewer, reporter) = (secured.admin()?, holder("viewer v")?, holder("reporter r")?);
    let (requester, same_person) =
        (holder("operator -l team=shop first")?, holder("operator first")?);
    let (colleague, outsider) =
        (holder("operator -l team=shop second")?, holder("operator -l team=mail third")?);
    let status = async |client: &Client, path: &str| {
        let body = if path.ends_with("runs") {
            json!({"resources": ["service:shop"]})
        } else {
            json!({"by": "other"})
        };
        post(client, path, &body).await.map(|response| response.status)
    };
    assert_eq!(
        run(&requester, "restart", Some("service:shop")).await?["state"],
        "awaiting_approval"
    );
    let (start, approve, reject) =
        ("actions/restart/runs", "action-runs/1/approve", "action-runs/1/reject");
    for path in [start, approve, reject, "actions/stop", "actions/resume"] {
        assert_eq!(
            [status(&viewer, path).await?, status(&reporter, path).await?],
            [403; 2],
            "{path}"
        );
    }
    for path in [start, approve, reject] {
        assert_eq!(status(&outsider, path).await?, 404, "{path}");
    }
    assert_eq!([runs(&viewer, "").await?.len(), runs(&outsider, "").await?.len()], [1, 0]);
    assert_eq!(reporter.get("/api/v1/action-runs").await?.status, 403);
    assert_eq!(
        [status(&requester, approve).await?, status(&same_person, approve).await?],
        [409; 2]
    );

    let (one, other) = tokio::try_join!(status(&colleague, approve), status(&admin, approve))?;
    assert_eq!([one.min(other), one.max(other)], [200, 409]);
    assert_eq!(settled(&admin, 1).await?["state"], "succeeded");
    assert_eq!(target.calls("/?key=hunter2").len(), 1);

    assert_eq!(status(&colleague, "actions/stop").await?, 403);
    assert_eq!(status(&same_person, "actions/stop").await?, 204);
    assert_eq!(status(&same_person, "actions/resume").await?, 403);
    assert_eq!(status(&admin, "actions/resume").await?, 204);
    eventually("the audit log is complete", Duration::from_secs(60), async || {
        let log = admin.get("/api/v1/audit").await?.text;
        for words in [
            "role viewer may not",
            "another person",
            "there is no run 1",
            "approved by",
            "succeeded",
            "StopActions",
        ] {
            ensure!(log.contains(words), "{words}: {log}");
        }
        Ok(())
    })
    .await?;
    for path in ["audit", "config", "actions", "action-runs"] {
        let text = admin.get(&format!("/api/v1/{path}")).await?.success()?.text;
        ensure!(!text.contains("hunter2"), "{path}: {text}");
    }
    Ok(())
}
