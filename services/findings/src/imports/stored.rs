//! The stored form of an import: only its input, so that results follow the resources without another import.

use std::collections::BTreeMap;

use api_types::finding_imports::{
    FindingImport, ManagedResource, NewFindingImport, ScanSeverity, TrivyReport,
};
use kit::findings::{
    Verdict,
    images::{ImageScan, Vulnerability},
};
use model::{Labels, Millis, ResourceId, WallTime, decode, selector::Selector};
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest, Sha256};
use store::{Collection, Limits, Prefix};

/// A report takes about 1 KiB, and a resource of a state about 300 bytes.
pub(super) static IMPORTS: Collection<Import> = Collection::json(
    Prefix::FindingImport,
    Limits { records: 32_000, record_bytes: 2 << 20, total_bytes: 64 << 20 },
);
/// The start of the ids under which the results of imports are reported.
pub(super) const REPORTER_PREFIX: &str = "import:";
/// Allows for a monthly scan.
const DEFAULT_VALIDITY: Millis = Millis::from_secs(30 * 86_400);
/// A repository of 255 characters, and a usual tag.
const MAX_NAME_BYTES: usize = 300;
/// In the order of [`ImageScan::verdicts`].
const SEVERITIES: [ScanSeverity; 2] = [ScanSeverity::Critical, ScanSeverity::High];

/// A vulnerability report or a state.
#[derive(Serialize, Deserialize)]
pub struct Import {
    /// A digest of the scope, the name and the image id, so that no caller replaces the import of another team.
    pub(super) id: String,
    pub(super) name: String,
    /// The importer's selector. The import applies to no other resources.
    pub scope: Selector,
    pub(crate) imported_at: WallTime,
    pub(super) expires_at: WallTime,
    pub(super) content: Content,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Content {
    Image(Box<Image>),
    State(Vec<Managed>),
}

#[derive(Serialize, Deserialize)]
pub(super) struct Image {
    pub(super) id: String,
    /// Its names, each with a tag or with a registry's digest.
    pub(super) references: Vec<String>,
    pub(super) scanned_at: WallTime,
    /// True if Trivy does not support its distribution, or that has reached its end of life.
    pub(super) lacks_advisories: bool,
    scan: ImageScan,
    /// The severities that the scan may not have looked for in every package. Empty in the imports of version 0.4.0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    uncovered: Vec<ScanSeverity>,
}

/// See [`ManagedResource`].
#[derive(Serialize, Deserialize)]
pub(super) struct Managed {
    pub(super) address: String,
    pub(super) id: ResourceId,
    pub(super) region: Option<String>,
    pub(super) labels: Labels,
    pub(super) member_prefix: Option<String>,
    /// The first import that had it with these labels.
    pub(super) since: WallTime,
}

impl Import {
    /// Validates a request.
    ///
    /// # Errors
    /// The message names the invalid field.
    pub fn new(request: NewFindingImport, scope: Selector, now: WallTime) -> Result<Self, String> {
        let NewFindingImport { name, valid_for, trivy, covers, resources } = request;
        let valid_for = valid_for.map_or(Ok(DEFAULT_VALIDITY), |text| text.parse());
        let valid_for = valid_for.map_err(|error| format!("`valid_for`: {error}"))?;
        let scanned = trivy
            .as_ref()
            .map(|report| report.metadata.reference.as_ref().unwrap_or(&report.artifact_name));
        let name = name.as_ref().or(scanned).ok_or("set `trivy`, or `resources` and `name`")?;
        let name = decode::text(MAX_NAME_BYTES)(&json!(name))
            .map_err(|error| format!("`name`: {error}"))?;
        let content = match (trivy, resources) {
            (Some(report), None) => {
                Content::Image(Box::new(Image::new(report, &name, &covers, now)?))
            }
            (None, Some(_)) if !covers.is_empty() => {
                return Err("`covers` applies to a Trivy report, not to a state".to_owned());
            }
            (None, Some(all)) => Content::State(
                all.into_iter().map(|one| Managed::new(one, now)).collect::<Result<_, _>>()?,
            ),
            _ => return Err("set either `trivy` or `resources`".to_owned()),
        };
        let image = content.image();
        let made_at = image.map_or(now, |image| image.scanned_at);
        let expires_at = made_at.plus(valid_for).min(WallTime::MAX);
        if expires_at <= now {
            return Err(format!(
                "the report of {made_at} is older than {valid_for}; scan the image again"
            ));
        }
        let mut identity = vec![json!(scope), json!(name), json!(image.map(|image| &image.id))];
        // A report must not replace one that has a result for a rule on which it has none.
        let verdicts = image.into_iter().flat_map(|image| image.verdicts(&name));
        let undecided = verdicts.zip(SEVERITIES).filter(|(verdict, _)| verdict.is_none());
        identity.extend(undecided.map(|(_, severity)| json!(severity)));
        let digest = Sha256::digest(json!(identity).to_string());
        let id = digest.iter().take(8).map(|byte| format!("{byte:02x}")).collect();
        Ok(Self { id, name, scope, imported_at: now, expires_at, content })
    }

    /// Returns it as the API and the audit log show it.
    #[must_use]
    pub fn view(&self) -> FindingImport {
        FindingImport {
            id: self.id.clone(),
            name: self.name.clone(),
            scope: self.scope.to_string(),
            resources: self.content.image().is_none().then_some(self.resources().len()),
            uncovered: self
                .content
                .image()
                .map(|image| image.uncovered.clone())
                .unwrap_or_default(),
            imported_at: self.imported_at.to_string(),
            expires_at: self.expires_at.to_string(),
        }
    }

    /// Retains the times of the resources that are unchanged since the import that this one replaces.
    pub(super) fn inherit(&mut self, previous: &Self) {
        let Content::State(resources) = &mut self.content else { return };
        let known: BTreeMap<_, _> = previous.resources().iter().map(|one| (&one.id, one)).collect();
        for one in resources {
            if let Some(old) = known.get(&one.id).filter(|old| old.labels == one.labels) {
                one.since = old.since;
            }
        }
    }

    pub(super) fn resources(&self) -> &[Managed] {
        if let Content::State(resources) = &self.content { resources } else { &[] }
    }

    /// Returns the id that the missing resources of a state are reported on.
    pub(super) fn reporter(&self) -> ResourceId {
        let Self { id, name, .. } = self;
        ResourceId::from_natural(&format!("{REPORTER_PREFIX}{name:.100}:{id}"))
    }

    /// Returns the reason that it is too old to use, if it is.
    pub(super) fn expired(&self, now: WallTime) -> Option<String> {
        (self.expires_at <= now)
            .then(|| format!("the import {} has expired; import it again", self.name))
    }
}

impl Content {
    pub(super) fn image(&self) -> Option<&Image> {
        if let Self::Image(image) = self { Some(image) } else { None }
    }
}

impl Image {
    fn new(
        mut report: TrivyReport,
        name: &str,
        covers: &[ScanSeverity],
        now: WallTime,
    ) -> Result<Self, String> {
        report.reduce()?;
        let TrivyReport { created_at, metadata, results, .. } = report;
        let scanned_at = created_at.map_or(Some(now), |text| WallTime::parse_rfc3339(&text));
        let has_os_result = results.iter().flatten().any(|result| result.class != "lang-pkgs");
        let mut scan = ImageScan::default();
        for found in
            results.into_iter().flatten().filter_map(|result| result.vulnerabilities).flatten()
        {
            scan.add(&Vulnerability {
                id: found.id,
                severity: found.severity,
                package: found.pkg_name,
                fixed_version: found.fixed_version.unwrap_or_default(),
            });
        }
        let references = metadata.repo_tags.into_iter().chain(metadata.repo_digests).flatten();
        Ok(Self {
            id: metadata.image_id.unwrap_or_default(),
            references: references.chain([name.to_owned()]).collect(),
            scanned_at: scanned_at.ok_or("`CreatedAt` is not an RFC 3339 time")?.min(now),
            lacks_advisories: metadata.os.is_some_and(|os| os.end_of_life || !has_os_result),
            scan,
            uncovered: SEVERITIES.into_iter().filter(|one| !covers.contains(one)).collect(),
        })
    }

    /// Returns the verdict of each rule; `None` if the scan has found nothing, but may not have looked.
    pub(super) fn verdicts(&self, reference: &str) -> [Option<Verdict>; 2] {
        let mut verdicts = self.scan.verdicts(reference).map(Some);
        for (verdict, severity) in verdicts.iter_mut().zip(SEVERITIES) {
            verdict.take_if(|found| *found == Verdict::Pass && self.uncovered.contains(&severity));
        }
        verdicts
    }
}

impl Managed {
    fn new(resource: ManagedResource, since: WallTime) -> Result<Self, String> {
        let ManagedResource { address, id, region, labels, member_prefix } = resource;
        let id = id.parse().map_err(|error| format!("`id` of {address:.100}: {error}"))?;
        if address.is_empty() || !labels.contains_key("cloud") || !labels.contains_key("account") {
            return Err(format!("{id} needs an `address`, and the labels `cloud` and `account`"));
        }
        let labels =
            labels.iter().map(|(key, value)| (key.as_str(), value.as_str().into())).collect();
        Ok(Self { address, id, region, labels, member_prefix, since })
    }
}
