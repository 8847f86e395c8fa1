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
/// Time that a scaling activity has to bring an instance into service.
const LAUNCH_GRACE_PERIOD: Millis = Millis::from_secs(900);

pub(crate) async fn list(session: &Session, caller: &Caller) -> Result<Listing, CallError> {
    let (mut listing, now) = (Listing::default(), session.transport.http.clock.now());
    let groups = zones::all(&|page| groups(session, caller, page), None).await?;
    listing.mark_resources_listed();
    for group in groups {
        let name = required(group.auto_scaling_group_name())?;
        // The last activity is retained for weeks. It matters only while the group is not at its desired capacity.
        let is_settled = Some(in_service(&group)) == group.desired_capacity();
        let last = if is_settled {
            Ok(None)
        } else {
            listing.record(last_activity(session, caller, name).await)
        };
        let size = size(&group, last.as_ref().ok().and_then(Option::as_ref), now);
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

fn in_service(group: &AutoScalingGroup) -> i32 {
    capacity(group, "InService")
}

/// Returns the healthy capacity in a lifecycle state and its substates, in the units of the minimum size: instances may
/// be weighted.
fn capacity(group: &AutoScalingGroup, lifecycle: &str) -> i32 {
    let counted = group.instances().iter().filter(|instance| {
        instance.lifecycle_state().is_some_and(|state| state.as_str().starts_with(lifecycle))
            && instance.health_status().is_some_and(|health| health.eq_ignore_ascii_case("healthy"))
    });
    counted
        .map(|instance| {
            instance.weighted_capacity().and_then(|weight| weight.parse().ok()).unwrap_or(1)
        })
        .fold(0, i32::saturating_add)
}

fn size(group: &AutoScalingGroup, last: Option<&Activity>, now: WallTime) -> State {
    let (serving, min_size) = (in_service(group), group.min_size().unwrap_or_default());
    let is_young =
        group.created_time().is_some_and(|made| now.since(time(made)) < STARTUP_GRACE_PERIOD);
    let desired = group.desired_capacity().unwrap_or(min_size);
    // Only a group that is being deleted has a status.
    if serving >= min_size || is_young || group.status().is_some() {
        return State::healthy(format!("{serving} of {desired} in service"));
    }
    let (pending, below) = (
        capacity(group, "Pending"),
        format!("{serving} in service, below the group's minimum size of {min_size}"),
    );
    match () {
        () if !is_scaling(pending, last, now) => State::critical("size", below),
        () if serving > 0 && serving.saturating_add(pending) >= min_size => {
            State::healthy(format!("{serving} of {desired} in service, {pending} launching"))
        }
        () => State::warning("size", format!("{below}; instances are being launched or replaced")),
    }
}

/// Returns true while instances are being launched or replaced, unless that has failed or takes too long. By default,
/// an instance refresh terminates instances while it launches their replacements.
fn is_scaling(pending: i32, last: Option<&Activity>, now: WallTime) -> bool {
    let started = last.and_then(Activity::start_time);
    let is_overdue = started.is_some_and(|started| now.since(time(started)) > LAUNCH_GRACE_PERIOD);
    match last.and_then(Activity::status_code).map(|code| code.as_str()) {
        Some("Failed") => false,
        None | Some("Successful" | "Cancelled") => pending > 0 && !is_overdue,
        Some(_) => !is_overdue,
    }
}

fn activity(activity: &Activity) -> State {
    if activity.status_code().is_some_and(|code| code.as_str() == "Failed") {
        return State::warning(
            "scaling",
            format!(
                "scaling activity failed: {}",
                activity.status_message().unwrap_or("no reason given")
            ),
        );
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

    #[tokio::test]
    async fn group_below_its_minimum_has_time_to_launch_instances() {
        let now = cloud::testing::http().clock.now();
        for (states, activity, minutes, expected) in [
            (["InService", "Pending:Wait"], "MidLifecycleAction", 2, (Healthy, "1 launching")),
            (
                ["InService", "Terminating"],
                "InProgress",
                2,
                (Warning, "being launched or replaced"),
            ),
            (["Pending", "Pending"], "PreInService", 2, (Warning, "0 in service")),
            (["InService", "Pending:Wait"], "MidLifecycleAction", 20, (Critical, "below")),
            (["InService", "Pending"], "Failed", 2, (Critical, "below")),
            (["InService", "Warmed:Pending"], "Successful", 2, (Critical, "below")),
        ] {
            let instance = |state| {
                format!(
                    "<member><LifecycleState>{state}</LifecycleState><HealthStatus>Healthy</HealthStatus></member>"
                )
            };
            let group = format!(
                "<member><AutoScalingGroupName>web</AutoScalingGroupName><MinSize>2</MinSize><DesiredCapacity>2</DesiredCapacity><Instances>{}</Instances></member>",
                states.map(instance).concat()
            );
            let started = now.minus(model::Millis::from_secs(minutes * 60));
            let activity = format!(
                "<member><StatusCode>{activity}</StatusCode><StartTime>{started}</StartTime></member>"
            );
            let responses = [
                query("DescribeAutoScalingGroups", "AutoScalingGroups", &group),
                query("DescribeScalingActivities", "Activities", &activity),
            ];
            assert_states(&listed("groups", &responses).await.unwrap().resources, [expected]);
        }
    }
}
