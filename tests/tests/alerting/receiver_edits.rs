//! Changing a receiver without entering its credentials again.

use anyhow::Result;
use bellwether_tests::Method;
use serde_json::json;

use crate::support::*;

const PATH: &str = "/api/v1/receivers/chat";

#[tokio::test]
async fn a_change_of_matchers_keeps_the_credentials_of_each_integration() -> Result<()> {
    let mock = ok_receiver()?;
    let node = TeamNode::start(&json!({})).await?;
    let hooks = ["first", "second"].map(|key| json!({"url": format!("{}/{key}", mock.url)}));
    send_json(&node.shop, Method::PUT, PATH, &json!({"webhook_configs": hooks}))
        .await?
        .success()?;

    let mut shown = node.shop.get(PATH).await?.success()?.json();
    assert!(!shown.to_string().contains("first"), "{shown}");
    shown["matchers"] = json!(["severity=critical"]);
    let saved = send_json(&node.shop, Method::PUT, PATH, &shown).await?.success()?.json();
    assert!(saved["matchers"].to_string().contains("critical"), "{saved}");
    node.shop.send(Method::POST, &format!("{PATH}/test"), &[], None).await?.success()?;
    assert_eq!(["/first", "/second"].map(|path| mock.calls(path).len()), [1, 1]);

    // The two look the same, so it is unknown which one is meant.
    let only_one = json!({"webhook_configs": [shown["webhook_configs"][0]]});
    assert_eq!(send_json(&node.shop, Method::PUT, PATH, &only_one).await?.status, 400);
    Ok(())
}

#[tokio::test]
async fn a_new_address_needs_the_credentials_again() -> Result<()> {
    let old = ok_receiver()?;
    let new = ok_receiver()?;
    let node = TeamNode::start(&json!({})).await?;
    for http_config in
        [json!({"bearer_token": "k3y"}), json!({"http_headers": {"X-Key": {"values": ["k3y"]}}})]
    {
        let receiver = json!({"webhook_configs": [{"url": old.url, "http_config": http_config}]});
        send_json(&node.shop, Method::PUT, PATH, &receiver).await?.success()?;
        let mut moved = node.shop.get(PATH).await?.success()?.json();
        moved["webhook_configs"][0]["url"] = json!(new.url);
        let response = send_json(&node.shop, Method::PUT, PATH, &moved).await?;
        assert_eq!(response.status, 400);
        assert!(response.text.contains("/webhook_configs/0/http_config/"), "{}", response.text);
    }
    Ok(())
}
