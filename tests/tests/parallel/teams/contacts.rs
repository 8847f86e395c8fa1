//! A team's escalation pages its members through their own contact methods.

use std::net::Ipv4Addr;

use anyhow::{Result, ensure};
use bellwether_tests::{
    Method, Node,
    receiver::{Receiver, Reply},
};
use serde_json::{Value, json};

use super::{Caller, config, is_notified, items, members::accept, requests};

const CONTACT: &str = "/api/v1/me/contacts/app";
const ON_CALL: &str = "/api/v1/teams/shop/on-call";

#[tokio::test(flavor = "multi_thread")]
async fn a_member_is_paged_at_a_private_address_until_the_user_is_deleted() -> Result<()> {
    let mock = Receiver::listen(Ipv4Addr::LOCALHOST.into(), |_| Reply::of(200, r#"{"id":"a1"}"#))?;
    let push = json!({"name": "push", "ntfy_configs": [{"url": format!("{}/push", mock.url), "topic": "ops"}]});
    let alerts = json!({"route": {"receiver": "null"}, "receivers": [{"name": "null"}, push]});
    let node = Node::start(&config(&format!("alerts: {alerts}"))).await?;
    let admin = Caller::new(&node, &node.token(&["admin", "--role", "admin"])?)?;
    admin.put("/api/v1/teams/shop", &json!({})).await?;
    let invite = async || {
        let invited =
            admin.put("/api/v1/teams/shop/members/ann", &json!({"manager": true})).await?;
        accept(&node, &invited["invitation_url"]).await
    };
    let ann = invite().await?;

    ann.put(CONTACT, &json!({"via": "push", "to": "anns-topic"})).await?;
    assert_eq!(ann.post(&format!("{CONTACT}/test"), &Value::Null).await?, json!({"sent": true}));
    let escalate = async |first: &str| {
        let steps = json!({"steps": [{"notify": first}, {"after": "1h", "notify": "user:ann"}]});
        ann.send(&Method::PUT, "/api/v1/teams/shop/escalation", &steps).await
    };
    assert_eq!(escalate("push").await?.status, 400);
    escalate("user:absent").await?.success()?;
    let steps = ann.get(ON_CALL).await?["steps"].take();
    assert!(steps[0]["problem"].is_string() && steps[1]["now"] == json!(["user:ann"]), "{steps}");

    ann.post("/api/v1/incidents", &json!({"title": "Refunds fail"})).await?;
    is_notified(&mock, "/push", "Refunds fail").await?;
    assert!(requests(&mock, "/push").iter().all(|request| request.contains("anns-topic")));
    for path in ["config", "config/export", "audit", "receivers", "users/ann", "incidents/1"] {
        let text = admin.expect(&Method::GET, &format!("/api/v1/{path}"), &Value::Null).await?.text;
        ensure!(!text.contains("anns-topic"), "{path}: {text}");
    }

    assert_eq!(admin.get("/api/v1/users/ann/usage").await?["escalations"], json!(["shop"]));
    admin.expect(&Method::DELETE, "/api/v1/users/ann", &Value::Null).await?;
    let namesake = invite().await?;
    assert!(items(&namesake.get("/api/v1/me/contacts").await?).is_empty());
    assert!(namesake.get(ON_CALL).await?["steps"][1]["problem"].is_string());
    Ok(())
}
