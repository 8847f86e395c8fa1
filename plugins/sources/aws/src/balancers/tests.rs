//! Tests with Elastic Load Balancing API responses.

use cloud::testing::{MockResponse, Server, assert_states, fault_ids};
use model::HealthStatus::{Critical, Healthy, Unknown, Warning};

use super::*;
use crate::testing::{aws, list, listed, query, respond};

/// Responses for a load balancer in `state` whose targets have the given states and reasons.
fn mock_responses(state: &str, targets: &[(&str, &str)]) -> Vec<(String, String)> {
    let balancer = format!(
        "<member><LoadBalancerArn>arn:lb</LoadBalancerArn><LoadBalancerName>shop</LoadBalancerName><State><Code>{state}</Code></State></member>"
    );
    let group = "<member><TargetGroupArn>arn:tg</TargetGroupArn><TargetGroupName>web</TargetGroupName><LoadBalancerArns><member>arn:lb</member></LoadBalancerArns></member>";
    let tags = "<member><ResourceArn>arn:lb</ResourceArn><Tags><member><Key>env</Key><Value>prod</Value></member></Tags></member>";
    let target = |(n, (state, reason)): (usize, &(&str, &str))| {
        format!(
            "<member><Target><Id>i-{n}</Id><Port>80</Port></Target><TargetHealth><State>{state}</State><Reason>{reason}</Reason></TargetHealth></member>"
        )
    };
    vec![
        query("DescribeLoadBalancers", "LoadBalancers", &balancer),
        query("DescribeTargetGroups", "TargetGroups", group),
        query("DescribeTags", "TagDescriptions", tags),
        query(
            "DescribeTargetHealth",
            "TargetHealthDescriptions",
            &targets.iter().enumerate().map(target).collect::<String>(),
        ),
    ]
}

#[tokio::test]
async fn target_states_map_to_health() {
    let rows = [
        ("healthy", "", Healthy),
        ("unhealthy", "Target.Timeout", Critical),
        ("unhealthy", "Target.ResponseCodeMismatch", Critical),
        ("unhealthy", "Target.FailedHealthChecks", Critical),
        ("initial", "Elb.InitialHealthChecking", Healthy),
        ("draining", "Target.DeregistrationInProgress", Healthy),
        ("unused", "Target.InvalidState", Healthy),
        ("unavailable", "Target.HealthCheckDisabled", Unknown),
        ("unhealthy", "Elb.InternalError", Unknown),
        ("unhealthy", "Target.Bored", Unknown),
        ("quarantined", "", Unknown),
    ];
    let listing = listed(
        "balancers",
        &mock_responses("active", &rows.map(|(state, reason, _)| (state, reason))),
    )
    .await
    .unwrap();
    assert_states(&listing.resources[..1], [(Healthy, "1 of 11 targets are healthy")]);
    assert_states(&listing.resources[1..], rows.map(|(.., status)| (status, "")));
    let target = &listing.resources[1];
    let parents: Vec<&str> = target.depends_on.iter().map(|id| id.as_str()).collect();
    assert_eq!(parents, ["instance:123456789012:i-0", "balancer:123456789012:eu-west-1:shop"]);
    assert_eq!(target.tags, Some(vec![("env".to_owned(), "prod".to_owned())]));
}

#[tokio::test]
async fn load_balancer_states_map_to_health() {
    let (well, down) = (("healthy", ""), ("unhealthy", "Target.Timeout"));
    for (state, targets, status, reason) in [
        ("active", &[well, down][..], Healthy, "1 of 2"),
        ("active", &[down, down], Critical, "no healthy targets in web"),
        (
            "active",
            &[("unused", "Target.InvalidState")],
            Warning,
            "all instances in target group web are stopped",
        ),
        ("active", &[], Warning, "target group web has no targets"),
        ("active", &[("unused", "Target.NotInUse"), ("draining", "")], Warning, "has no targets"),
        ("active", &[("initial", ""), ("draining", "")], Healthy, "0 of 2"),
        ("provisioning", &[], Healthy, "0 of 0"),
        ("active_impaired", &[well], Warning, "cannot scale"),
        ("failed", &[], Critical, "provisioning failed"),
        ("resting", &[well], Unknown, "\"resting\""),
    ] {
        let listing = listed("balancers", &mock_responses(state, targets)).await.unwrap();
        assert_states(&listing.resources[..1], [(status, reason)]);
        assert_eq!(listing.resources[0].usage == Usage::Empty, targets.is_empty());
    }
}

#[tokio::test]
async fn a_pool_that_fails_is_stopped_or_is_empty_has_the_same_fault() {
    for targets in
        [&[("unhealthy", "Target.Timeout")][..], &[("unused", "Target.InvalidState")], &[]]
    {
        let listing = listed("balancers", &mock_responses("active", targets)).await.unwrap();
        assert_eq!(fault_ids(&listing.resources[0]), ["pool/web"], "{targets:?}");
    }
}

#[tokio::test]
async fn failed_target_health_call_gives_partial_listing_not_empty_pool() {
    let listing = listed("balancers", &mock_responses("active", &[])[..3]).await.unwrap();
    assert!(listing.partial_error.is_some() && listing.resources[0].state.is_err());
    assert_eq!(listing.resources[0].usage, Usage::Used);
}

#[tokio::test]
async fn empty_group_beside_a_healthy_one_warns_only_if_it_gets_requests() {
    let denied = "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>";
    for (weight, expected) in [
        (Some(0), (Healthy, "1 of 1")),
        (Some(10), (Warning, "target group green has no targets")),
        (None, (Warning, "target group green has no targets")),
    ] {
        let mut known = mock_responses("active", &[("healthy", "")]);
        let green = "<member><TargetGroupArn>green</TargetGroupArn><TargetGroupName>green</TargetGroupName><LoadBalancerArns><member>arn:lb</member></LoadBalancerArns></member>";
        known[1].1 = known[1].1.replace("</TargetGroups>", &format!("{green}</TargetGroups>"));
        let rule = format!(
            "<member><Actions><member><ForwardConfig><TargetGroups><member><TargetGroupArn>arn:tg</TargetGroupArn><Weight>90</Weight></member>\
             <member><TargetGroupArn>green</TargetGroupArn><Weight>{}</Weight></member></TargetGroups></ForwardConfig></member></Actions></member>",
            weight.unwrap_or(0)
        );
        known.push(query(
            "DescribeListeners",
            "Listeners",
            "<member><ListenerArn>l</ListenerArn></member>",
        ));
        known.push(query("DescribeRules", "Rules", &rule));
        let empty = [query("DescribeTargetHealth", "TargetHealthDescriptions", "")];
        let server = Server::start(move |request| match &request.body {
            body if body.contains("TargetGroupArn=green") => respond(&empty, request),
            body if body.contains("DescribeListeners") && weight.is_none() => {
                MockResponse::new(403, denied)
            }
            _ => respond(&known, request),
        });
        let listing = list(&aws(&server.await, Vec::new()), "balancers").await.unwrap();
        assert_states(&listing.resources[..1], [expected]);
        assert!(listing.partial_error.is_none());
    }
}

#[tokio::test]
async fn nodes_without_pods_of_a_local_service_count_only_for_their_pool() {
    let (well, down) = (("healthy", ""), ("unhealthy", "Target.FailedHealthChecks"));
    for (port, targets, expected) in [
        ("31900", [well, down], [(Healthy, "1 of 2"), (Healthy, ""), (Healthy, "no ready pod")]),
        ("31900", [down, down], [(Critical, "no healthy"), (Healthy, ""), (Healthy, "")]),
        ("10256", [well, down], [(Healthy, "1 of 2"), (Healthy, ""), (Critical, "failing")]),
    ] {
        let mut responses = mock_responses("active", &targets);
        let check = format!(
            "<HealthCheckPort>{port}</HealthCheckPort><HealthCheckPath>/healthz</HealthCheckPath><LoadBalancerArns>"
        );
        responses[1].1 = responses[1].1.replace("<LoadBalancerArns>", &check);
        assert_states(&listed("balancers", &responses).await.unwrap().resources, expected);
    }
}
