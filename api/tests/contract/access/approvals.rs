//! Tests of changes that wait for a second admin.

use bellwether_api::Access;
use serde_json::{Value, json};

use super::SecuredNode;

const TOKENS: &str = "/api/v1/tokens";

#[tokio::test(flavor = "multi_thread")]
async fn approval_of_another_current_admin_admits_the_same_request_once() {
    let node = SecuredNode::with(Access { require_approval: true, ..Access::default() }).await;
    let admin = async |name: &str| node.token(json!({"role": "admin", "name": name})).await;
    let (ann, also_ann) = (admin("ann").await.0, admin("Ann").await.0);
    let ((bob, bob_id), cy) = (admin("bob").await, admin("cy").await.0);
    let grant = async |token: &str, name: &str| {
        node.send_as(token, "POST", TOKENS, json!({"role": "admin", "name": name})).await
    };

    let requested = grant(&ann, "dee").await;
    let id = requested.header("bellwether-approval");
    assert!(requested.problem(409).contains(id));
    assert_eq!(requested.json()["type"], "urn:bellwether:problem:approval-required");
    let path = format!("/api/v1/approvals/{id}/approve");
    let approve = async |token: &str| node.send_as(token, "POST", &path, Value::Null).await;
    approve(&ann).await.problem(403);
    approve(&also_ann).await.problem(403);

    assert_eq!(approve(&bob).await.json()["approved_by"], "bob");
    node.send_as(&cy, "DELETE", &format!("{TOKENS}/{bob_id}"), Value::Null).await;
    assert_eq!(grant(&ann, "dee").await.header("bellwether-approval"), id, "bob is no admin");

    assert_eq!(approve(&cy).await.json()["state"], "approved");
    grant(&ann, "eve").await.problem(409);
    grant(&cy, "dee").await.problem(409);
    assert_eq!(grant(&ann, "dee").await.status, 201);
    let repeated = grant(&ann, "dee").await;
    let next_id = repeated.header("bellwether-approval");
    assert_ne!(next_id, id);

    node.send_as(&cy, "DELETE", &format!("/api/v1/approvals/{next_id}"), Value::Null).await;
    assert!(!node.get(&cy, "/api/v1/approvals").await.text().contains(next_id));
    let audit = node.get(&cy, "/api/v1/audit").await.text();
    for outcome in ["approval requested", "approved", "approval used", "approval rejected"] {
        assert!(audit.contains(&format!("\"outcome\":\"{outcome}\"")), "{outcome}: {audit}");
    }
}
