//! The decoded imports, and the join of their vulnerability reports to the images that run.
//!
//! Invariant: names are compared only where digests cannot be, because a tag can move to another build. A rule
//! passes only on a report that is stated to cover it.

use std::{array, cmp::Reverse, collections::HashMap, sync::Arc};

use kit::findings::{
    Assessment, Verdict,
    images::{ImageName, RULES},
};
use model::{Resource, ResourceType, WallTime, facts::RunState, selector::Selector};

use super::{
    VALID_FOR,
    stored::{Image, Import},
    unknown,
};

/// All imports.
#[derive(Default)]
pub struct Imports {
    /// The imports, by id.
    pub all: Vec<Arc<Import>>,
    /// The reports by [`digest_key`] and [`name_key`].
    reports: HashMap<String, Vec<Arc<Import>>>,
    /// The scopes that have any report, in which every image needs one.
    scopes: Vec<Selector>,
}

struct Report<'a> {
    import: &'a Import,
    image: &'a Image,
}

/// Podman omits the algorithm.
fn digest_key(digest: &str) -> String {
    digest.trim_start_matches("sha256:").to_owned()
}

fn name_key(name: ImageName<'_>) -> String {
    format!("{}:{}", name.repository, name.tag)
}

impl Imports {
    pub(super) fn new(all: Vec<Import>) -> Self {
        let mut index = Self { all: all.into_iter().map(Arc::new).collect(), ..Self::default() };
        for import in &index.all {
            let Some(image) = import.content.image() else { continue };
            let names = image.references.iter().map(|text| ImageName::of(text));
            let keys = names.map(|name| name.digest.map_or_else(|| name_key(name), digest_key));
            for key in keys.chain([digest_key(&image.id)]) {
                index.reports.entry(key).or_default().push(Arc::clone(import));
            }
            if !index.scopes.contains(&import.scope) {
                index.scopes.push(import.scope.clone());
            }
        }
        index
    }

    /// See [`kit::findings::FindingStore::assess_image`].
    pub(crate) fn assess_image(
        &self,
        row: &Resource,
        reference: &str,
        digest: Option<&str>,
        now: WallTime,
    ) -> Option<[Verdict; 2]> {
        self.scopes.iter().find(|scope| scope.contains(&row.spec))?;
        let name = ImageName::of(reference);
        let by_digest = |digest: &str| self.latest_build(&digest_key(digest), row, |_| true);
        let exact = digest.and_then(by_digest).or_else(|| name.digest.and_then(by_digest));
        // Docker names the image id, which every report has. Kubernetes names a digest that exists only after a push.
        let may_be_same_build = |image: &Image| {
            let is_pushed = image.references.iter().any(|text| text.contains('@'));
            row.spec.resource_type != ResourceType::Container
                && !(is_pushed && digest.or(name.digest).is_some())
        };
        let is_exact = exact.is_some();
        let Some(reports) =
            exact.or_else(|| self.latest_build(&name_key(name), row, may_be_same_build))
        else {
            let reason = format!("no report has been imported for this build of {reference}");
            return Some(RULES.map(|_| Verdict::NotAssessed(reason.clone())));
        };
        let verdicts: [Verdict; 2] = array::from_fn(|rule| assess(&reports, rule, reference, now));
        Some(verdicts.map(|verdict| match verdict {
            Verdict::Pass if !is_exact && name.tag == "latest" => Verdict::NotAssessed(format!(
                "the report for {reference} may be of another build; scan the image after it is pushed"
            )),
            other => other,
        }))
    }

    /// Returns the reports of the build that was scanned last, newest first.
    fn latest_build(
        &self,
        key: &str,
        row: &Resource,
        accepts: impl Fn(&Image) -> bool,
    ) -> Option<Vec<Report<'_>>> {
        let imports =
            self.reports.get(key)?.iter().filter(|import| import.scope.contains(&row.spec));
        let mut reports: Vec<Report<'_>> = imports
            .filter_map(|import| Some(Report { import, image: import.content.image()? }))
            .filter(|report| accepts(report.image))
            .collect();
        reports.sort_by_key(|report| Reverse((report.image.scanned_at, report.import.imported_at)));
        let latest = reports.first()?.image;
        reports.retain(|report| report.image.id == latest.id);
        Some(reports)
    }

    /// Assesses Docker's containers. A Kubernetes source assesses its own, because only it knows their digests.
    pub(super) fn assess_containers(&self, rows: &[Arc<Resource>], now: WallTime) -> Assessment {
        let mut assessment = Assessment::new("containers", &RULES, VALID_FOR);
        for row in rows.iter().filter(|row| row.spec.resource_type == ResourceType::Container) {
            let Some(runtime) = &row.spec.runtime else { continue };
            let unknown = unknown(row);
            // One that is restarting retains its findings.
            let is_stopped = row.run_state() == Some(RunState::Stopped);
            let Some(image) = runtime.images.first().filter(|_| !is_stopped) else { continue };
            let verdicts = self.assess_image(row, image, Some(&runtime.revision), now);
            for (rule, verdict) in RULES.into_iter().zip(verdicts.into_iter().flatten()) {
                let verdict = unknown.clone().map_or(verdict, Verdict::NotAssessed);
                assessment.push(rule, row.id(), ImageName::of(image).repository, verdict);
            }
        }
        assessment
    }
}

/// Returns the verdict of the first report that has one for the rule at this index of [`RULES`].
fn assess(reports: &[Report<'_>], rule: usize, reference: &str, now: WallTime) -> Verdict {
    for Report { import, image } in reports {
        let Some(verdict) = image.verdicts(reference)[rule].take() else { continue };
        if let Some(reason) = import.expired(now) {
            return Verdict::NotAssessed(reason);
        }
        if verdict == Verdict::Pass && image.lacks_advisories {
            return Verdict::NotAssessed(format!(
                "Trivy has no current advisories for the OS of {reference}"
            ));
        }
        return verdict;
    }
    Verdict::NotAssessed(format!(
        "no report of {reference} is stated to cover this severity; import a complete scan with `--covers critical,high`"
    ))
}
