//! Tests with Azure Monitor and Application Gateway responses.

use cloud::testing::{Answer, assert_rows};
use model::HealthStatus::{Critical, Healthy, Unknown};

use super::*;
use crate::testing::{listed, row};

async fn probed(metric: Value) -> Listing {
    let balancer = row(
        BALANCER,
        "front",
        json!({"probes": [{"name": "p"}], "backendAddressPools": [{"name": "b"}]}),
    );
    listed(
        "balancers",
        &[balancer],
        &[("/providers/Microsoft.Insights/metrics", Answer::new(200, json!({"value": [metric]})))],
    )
    .await
}

fn availability(percents: &[f64]) -> Value {
    let series = |(n, percent)| {
        json!({"metadatavalues": [{"name": {"value": "backendport"}, "value": "443"}, {"name": {"value": "backendipaddress"}, "value": format!("10.0.0.{n}")}],
            "data": [{"timeStamp": "a", "average": 50.0}, {"timeStamp": "b", "average": percent}, {"timeStamp": "c"}]})
    };
    json!({"name": {"value": "DipAvailability"}, "errorCode": "Success", "timeseries": percents.iter().enumerate().map(series).collect::<Vec<_>>()})
}

#[tokio::test]
async fn each_row_of_a_balancer_has_its_health() {
    let listing = probed(availability(&[100.0, 0.0])).await;
    assert_rows(&listing.things, [(Healthy, "1 of 2"), (Healthy, "100 %"), (Critical, "fails")]);
    assert_eq!(
        (listing.things[2].id.as_str(), listing.dollars),
        ("target:sub:shop:front:port-443:10.0.0.1", PRICE)
    );
    assert_rows(
        &probed(availability(&[0.0])).await.things,
        [(Critical, "no healthy targets in port-443"), (Critical, "")],
    );
    assert_rows(&probed(availability(&[])).await.things, [(Unknown, "no health for any backend")]);
}

#[tokio::test]
async fn an_error_inside_a_success_is_a_gap() {
    let listing =
        probed(json!({"timeseries": [], "errorCode": "InvalidSamplingType", "errorMessage": "no"}))
            .await;
    assert!(listing.gap.is_some());
    assert_rows(&listing.things, [(Unknown, "InvalidSamplingType")]);
}

#[tokio::test]
async fn a_gateway_answers_later_and_at_its_own_host_whatever_the_link_says() {
    let servers = json!([{"address": "10.0.0.1", "health": "Up"}, {"address": "10.0.0.2", "health": "Down", "healthProbeLog": "502"}]);
    let health = json!({"backendAddressPools": [{"backendAddressPool": {"id": "/x/web"}, "backendHttpSettingsCollection": [{"backendHttpSettings": {"id": "/x/https"}, "servers": servers}]}]});
    let later = Answer::new(202, "")
        .with("location", "https://elsewhere.invalid/operationResults/7")
        .with("retry-after", "0");
    let others = [("/backendhealth", later), ("/operationResults/7", Answer::new(200, health))];
    let things = listed(
        "balancers",
        &[row(GATEWAY, "door", json!({"operationalState": "Running"}))],
        &others,
    )
    .await
    .things;
    assert_rows(&things, [(Healthy, "1 of 2"), (Healthy, "up"), (Critical, "502")]);
    assert_eq!(things[1].id.as_str(), "target:sub:shop:gateway:door:web:https:10.0.0.1");
}
