//! Health rules for HorizontalPodAutoscalers.

use model::{Millis, WallTime, sighting::Fault};

use super::Autoscaler;
use crate::{
    Object,
    conditions::{Condition, Holds},
    times::{lasted, minutes},
};

/// Grace period, because metrics are missing for a while after each start of a workload.
const PATIENCE: Millis = minutes(15);

/// The autoscaler is at `maxReplicas`, so it needs more pods than allowed, or soon will.
pub(super) fn at_maximum(autoscaler: &Object<Autoscaler>, now: WallTime) -> Option<Fault> {
    let (status, max) = (&autoscaler.status, autoscaler.spec.max_replicas);
    let is_fixed = autoscaler.least() >= max;
    if status.current_replicas < max || is_fixed || is_off(autoscaler) {
        return None;
    }
    let fault = Fault::new("maximum", format!("at maxReplicas ({max})")).warning(minutes(15));
    Some(fault.lasting(lasted(status.last_scale_time, now)))
}

/// The autoscaler cannot read or update the scale of its target.
pub(super) fn cannot_scale(autoscaler: &Object<Autoscaler>, now: WallTime) -> Option<Fault> {
    let able = autoscaler.status.conditions.get("AbleToScale")?;
    (able.status == Holds::False).then(|| fault("scale", able, now))
}

/// The autoscaler cannot compute the desired number of replicas.
pub(super) fn cannot_measure(autoscaler: &Object<Autoscaler>, now: WallTime) -> Option<Fault> {
    let active = autoscaler.status.conditions.get("ScalingActive")?;
    let is_blind = active.status == Holds::False && !is_off(autoscaler);
    is_blind.then(|| fault("measure", active, now))
}

/// Returns true if the target was scaled to 0, which disables autoscaling.
fn is_off(autoscaler: &Autoscaler) -> bool {
    let active = autoscaler.status.conditions.get("ScalingActive");
    active.is_some_and(|active| &*active.reason == "ScalingDisabled")
}

fn fault(name: &str, condition: &Condition, now: WallTime) -> Fault {
    Fault::new(name, condition.text()).warning(PATIENCE).lasting(condition.lasted(now))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        Kind, Name, World,
        testing::{ago, faults, judged, object},
    };

    const ABLE: (&str, &str, &str) = ("AbleToScale", "True", "ReadyForNewScale");
    const ACTIVE: (&str, &str, &str) = ("ScalingActive", "True", "ValidMetricFound");

    /// An autoscaler for 2 to 10 replicas of the Deployment `shop`, which has `current` replicas.
    fn autoscaler(current: u32, conditions: [(&str, &str, &str); 2]) -> Value {
        let conditions = conditions.map(|(about, status, reason)| {
            json!({"type": about, "status": status, "reason": reason,
                "message": format!("{reason} it is"), "lastTransitionTime": ago(minutes(5))})
        });
        json!({"metadata": {"name": "shop", "namespace": "web"},
            "spec": {"minReplicas": 2, "maxReplicas": 10, "metrics": [],
                "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"}},
            "status": {"currentReplicas": current, "desiredReplicas": current, "currentMetrics": null,
                "lastScaleTime": ago(minutes(20)), "conditions": conditions}})
    }

    #[test]
    fn an_autoscaler_that_stays_at_its_maximum_says_so() {
        let expected = Fault::new("maximum", "at maxReplicas (10)").warning(minutes(15));
        let sent = autoscaler(10, [ABLE, ACTIVE]);
        assert_eq!(faults::<Autoscaler>(&sent), [expected.lasting(minutes(20))]);
        let (sighting, _) = judged::<Autoscaler>(&autoscaler(9, [ABLE, ACTIVE]));
        assert_eq!((sighting.faults, &*sighting.note), (vec![], "9 replicas (min 2, max 10)"));
    }

    #[test]
    fn an_autoscaler_that_has_no_choice_or_is_switched_off_is_well() {
        let mut fixed = autoscaler(10, [ABLE, ACTIVE]);
        fixed["spec"]["minReplicas"] = json!(10);
        let mut alone = autoscaler(1, [ABLE, ACTIVE]);
        alone["spec"] = json!({"maxReplicas": 1});
        let off = autoscaler(10, [ABLE, ("ScalingActive", "False", "ScalingDisabled")]);
        for sent in [fixed, alone, off] {
            assert_eq!(faults::<Autoscaler>(&sent), [], "{sent}");
        }
    }

    #[test]
    fn an_autoscaler_that_cannot_do_its_work_says_why() {
        let failing = [
            ("AbleToScale", "False", "FailedGetScale"),
            ("ScalingActive", "False", "FailedGetResourceMetric"),
        ];
        let expected = |name: &str, reason: &str| {
            Fault::new(name, reason).warning(PATIENCE).lasting(minutes(5))
        };
        assert_eq!(
            faults::<Autoscaler>(&autoscaler(3, failing)),
            [
                expected("scale", "FailedGetScale it is"),
                expected("measure", "FailedGetResourceMetric it is")
            ]
        );
    }

    #[test]
    fn an_autoscaler_depends_on_what_it_scales() {
        let mut sent = autoscaler(3, [ABLE, ACTIVE]);
        let parents = |sent: &Value| {
            let autoscaler = object::<Autoscaler>(sent);
            Autoscaler::parents(&autoscaler, &World::new("prod"))
        };
        assert_eq!(parents(&sent), [Name::new("deployment", Some("web"), "shop")]);
        sent["spec"]["scaleTargetRef"]["kind"] = json!("Rollout");
        assert_eq!(parents(&sent), []);
    }
}
