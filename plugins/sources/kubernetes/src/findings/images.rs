//! Joins running images to the VulnerabilityReports of Trivy's operator, or else to imported reports.
//!
//! Invariant: a report applies only in its own namespace, and never to another digest under the same tag.

use std::collections::{BTreeMap, BTreeSet};

use kit::findings::{
    Assessment, FindingStore, Verdict,
    images::{ImageName, ImageScan, RULES, Vulnerability},
};
use model::{Millis, ResourceType, WallTime};
use serde::{Deserialize, Deserializer};

use super::{input::Input, workloads::Workload};
use crate::{ApiResource, ClusterState, Kind, Scope, pods::Image, times::hours};

/// By default, the operator replaces a report daily.
const MAX_AGE: Millis = hours(7 * 24);

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct VulnerabilityReport {
    report: Option<Report>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Report {
    #[serde(deserialize_with = "crate::times::timestamp")]
    update_timestamp: Option<WallTime>,
    registry: Registry,
    artifact: Artifact,
    #[serde(deserialize_with = "summarize")]
    vulnerabilities: ImageScan,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Registry {
    server: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Artifact {
    repository: String,
    tag: String,
    digest: String,
}

impl Kind for VulnerabilityReport {
    const API_RESOURCE: ApiResource = ApiResource {
        group: "aquasecurity.github.io",
        version: "v1alpha1",
        kind: "VulnerabilityReport",
        plural: "vulnerabilityreports",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "vulnerabilityreport";
    const TYPE: Option<ResourceType> = None;
    /// A report may be as large as etcd allows, 1.5 MiB.
    const PAGE_SIZE: u32 = 20;
}

fn summarize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ImageScan, D::Error> {
    let mut scan = ImageScan::default();
    Vec::<Vulnerability>::deserialize(deserializer)?.iter().for_each(|one| scan.add(one));
    Ok(scan)
}

impl Report {
    fn describes(&self, image: ImageName<'_>) -> bool {
        let Artifact { repository, tag, digest } = &self.artifact;
        match image.digest {
            Some(running) if !digest.is_empty() => running == digest,
            _ => {
                image.tag == tag
                    && image.repository
                        == ImageName::of(&format!("{}/{repository}", self.registry.server))
                            .repository
            }
        }
    }

    fn verdicts(&self, image: &str, now: WallTime) -> [Verdict; 2] {
        let is_old = self.update_timestamp.is_none_or(|at| now.since(at) > MAX_AGE);
        self.vulnerabilities.verdicts(image).map(|verdict| match verdict {
            Verdict::Pass if is_old => {
                Verdict::NotAssessed(format!("the report on {image} is older than a week"))
            }
            verdict => verdict,
        })
    }
}

/// Without the operator, the rules are optional, and must not appear as "not assessed".
pub(super) fn rules(input: &Input<VulnerabilityReport>) -> &'static [&'static str] {
    if input.is_installed() { &RULES } else { &[] }
}

pub(super) fn assess(
    state: &ClusterState,
    input: &Input<VulnerabilityReport>,
    store: &dyn FindingStore,
    workloads: &[Workload<'_>],
    assessment: &mut Assessment,
) {
    let now = state.now();
    let has_operator = input.is_installed();
    let objects = input.objects.lock();
    let mut reports = BTreeMap::<_, Vec<&Report>>::new();
    for object in objects.values() {
        reports.entry(object.name.namespace()).or_default().extend(&object.report);
    }
    for workload in workloads {
        let images: BTreeSet<&Image> =
            workload.pods.iter().flat_map(|pod| &pod.common.images).collect();
        for Image { name, digest } in images {
            let mut image = ImageName::of(name);
            image.digest = image.digest.or(digest.as_deref());
            let candidates = reports.get(&workload.name.namespace()).into_iter().flatten();
            let newest = candidates
                .filter(|report| report.describes(image))
                .max_by_key(|report| report.update_timestamp);
            // The operator cannot store the reports of the worst images, because they are too large.
            let missing = |_| {
                Verdict::NotAssessed(format!(
                    "no VulnerabilityReport matches {name} and its running digest"
                ))
            };
            let verdicts = newest
                .map(|report| report.verdicts(name, now))
                .or_else(|| store.assess_image(&workload.id, name, image.digest))
                .or_else(|| has_operator.then(|| RULES.map(missing)));
            for (rule, verdict) in RULES.into_iter().zip(verdicts.into_iter().flatten()) {
                assessment.push(rule, &workload.id, image.repository, verdict);
            }
        }
    }
}
