//! EC2 Auto Scaling groups.

use aws_sdk_autoscaling::{
    Client,
    types::{Activity, AutoScalingGroup},
};
use cloud::{CallError, Caller, CloudResource, Kind, Listing, Service, State};
use model::{HealthStatus, Millis, WallTime};

use crate::{
    session::Session,
    transport::time,
    zones::{self, Page, pairs, required},
};

const SCALING: Service = Service { name: "autoscaling", per_second: 5.0, is_shared: false };
/// Time that a new group has to reach its minimum size.
const STARTUP_GRACE_PERIOD: Millis = Millis::from_secs(600);

pub(crate) async fn list(session: &Session, caller: &Caller) -> Result<Listing, CallError> {
    let (mut listing, now) = (Listing::default(), session.transport.http.clock.now());
    let groups = zones::all(&|page| groups(session, caller, page), None).await?;
    listing.mark_resources_listed();
    for group in groups {
        let (name, size) = (required(group.auto_scaling_group_name())?, size(&group, now));
        // The last activity is retained for weeks. It matters only while the group is not at its desired capacity.
        let is_settled = Some(in_service(&group)) == group.desired_capacity();
        let last = if is_settled {
            Ok(None)
        } else {
            listing.record(last_activity(session, caller, name).await)
        };
        let state = match last {
            Err(reason) if size.status() == HealthStatus::Healthy => Err(reason),
            last => Ok(size.and(last.ok().flatten().as_ref().map(activity).unwrap_or_default())),
        };
        let id = Kind::Group.id(&caller.account, &format!("{}:{name}", caller.region));
        let mut resource = CloudResource::new(Kind::Group, id, name, state);
        resource.tags = Some(pairs(group.tags().iter().map(|tag| (tag.key(), tag.value()))));
        resource.metrics.ready_replicas = u64::try_from(in_service(&group)).ok();
        listing.resources.push(resource);
    }
    Ok(listing)
}

/// Returns the healthy in-service capacity, in the units of the minimum size: instances may be weighted.
fn in_service(group: &AutoScalingGroup) -> i32 {
    let serving = group.instances().iter().filter(|instance| {
        instance.lifecycle_state().is_some_and(|state| state.as_str() == "InService")
            && instance.health_status().is_some_and(|health| health.eq_ignore_ascii_case("healthy"))
    });
    serving
        .map(|instance| {
            instance.weighted_capacity().and_then(|weight| weight.parse().ok()).unwrap_or(1)
        })
        .fold(0, i32::saturating_add)
}

fn size(group: &AutoScalingGroup, now: WallTime) -> State {
    let (serving, min_size) = (in_service(group), group.min_size().unwrap_or_default());
    let is_young =
        group.created_time().is_some_and(|made| now.since(time(made)) < STARTUP_GRACE_PERIOD);
    // Only a group that is being deleted has a status.
    if serving < min_size && !is_young && group.status().is_none() {
        return State::critical(format!(
            "{serving} in service, below the group's minimum size of {min_size}"
        ));
    }
    State::healthy(format!(
        "{serving} of {} in service",
        group.desired_capacity().unwrap_or(min_size)
    ))
}

fn activity(activity: &Activity) -> State {
    if activity.status_code().is_some_and(|code| code.as_str() == "Failed") {
        return State::warning(format!(
            "scaling activity failed: {}",
            activity.status_message().unwrap_or("no reason given")
        ));
    }
    State::default()
}

async fn groups(
    session: &Session,
    caller: &Caller,
    (token, _): Page,
) -> Result<(Vec<AutoScalingGroup>, Option<String>), CallError> {
    let request = |config: &_| {
        Client::new(config)
            .describe_auto_scaling_groups()
            .max_records(100)
            .set_next_token(token.clone())
            .send()
    };
    let page = session.call(caller, (SCALING, "DescribeAutoScalingGroups"), request).await?;
    Ok((page.auto_scaling_groups.unwrap_or_default(), page.next_token))
}

async fn last_activity(
    session: &Session,
    caller: &Caller,
    group: &str,
) -> Result<Option<Activity>, CallError> {
    let request = |config: &_| {
        Client::new(config)
            .describe_scaling_activities()
            .auto_scaling_group_name(group)
            .max_records(1)
            .send()
    };
    let page = session.call(caller, (SCALING, "DescribeScalingActivities"), request).await?;
    Ok(page.activities.into_iter().flatten().next())
}

#[cfg(test)]
mod tests {
    use cloud::testing::assert_states;
    use model::HealthStatus::{Critical, Healthy, Warning};

    use crate::testing::{listed, query};

    #[tokio::test]
    async fn auto_scaling_group_states_map_to_health() {
        let serving = "<member><InstanceId>i-1</InstanceId><LifecycleState>InService</LifecycleState><HealthStatus>Healthy</HealthStatus></member>";
        let (sick, heavy) = (
            serving.replace(">Healthy", ">Unhealthy"),
            serving.replace("</member>", "<WeightedCapacity>4</WeightedCapacity></member>"),
        );
        let rows = [
            (1, 1, serving, "Failed", Healthy, "1 of 1 in service"),
            (4, 4, &heavy, "Successful", Healthy, "4 of 4"),
            (
                1,
                1,
                &sick,
                "Successful",
                Critical,
                "0 in service, below the group's minimum size of 1",
            ),
            (1, 3, serving, "InProgress", Healthy, "1 of 3"),
            (1, 3, serving, "Failed", Warning, "scaling activity failed: no capacity"),
        ];
        for (min_size, wanted, instances, activity, status, reason) in rows {
            let group = format!(
                "<member><AutoScalingGroupName>web</AutoScalingGroupName><MinSize>{min_size}</MinSize><DesiredCapacity>{wanted}</DesiredCapacity>\
                 <CreatedTime>2020-01-01T00:00:00Z</CreatedTime><Instances>{instances}</Instances></member>"
            );
            let activity = format!(
                "<member><StatusCode>{activity}</StatusCode><StatusMessage>no capacity</StatusMessage></member>"
            );
            let responses = [
                query("DescribeAutoScalingGroups", "AutoScalingGroups", &group),
                query("DescribeScalingActivities", "Activities", &activity),
            ];
            assert_states(
                &listed("groups", &responses).await.unwrap().resources,
                [(status, reason)],
            );
        }
    }
}
