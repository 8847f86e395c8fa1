//! `/api/v1/findings/imports`: the parts of Trivy reports and OpenTofu states that findings need.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A report to import, with either `trivy` or `resources`.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewFindingImport {
    /// The name of the state (required), or the name under which the image runs.
    #[schema(min_length = 1, max_length = 300, examples("registry.example/shop:1.4.2"))]
    pub name: Option<String>,
    /// The time after which its results are stale. Default: `30d`.
    pub valid_for: Option<String>,
    /// The result of a vulnerability scan.
    pub trivy: Option<TrivyReport>,
    /// The severities for which Trivy scanned all of the image's packages, which a report does not record. For the
    /// others, the report can open findings, but closes none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub covers: Vec<ScanSeverity>,
    /// The cloud resources of a state.
    pub resources: Option<Vec<ManagedResource>>,
}

/// A severity of vulnerabilities that has a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ScanSeverity {
    /// The rule `vulnerability-critical`.
    Critical,
    /// The rule `vulnerability-high`.
    High,
}

/// The output of `trivy image --format json`. Other fields, such as matched secrets, are discarded.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct TrivyReport {
    /// Must be 2.
    pub schema_version: u32,
    /// The time of the scan.
    pub created_at: Option<String>,
    /// The scanned image or archive.
    pub artifact_name: String,
    /// The identity of the image.
    #[serde(default)]
    pub metadata: TrivyMetadata,
    /// The result for each list of packages.
    pub results: Option<Vec<TrivyResult>>,
}

/// The identity of a scanned image.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct TrivyMetadata {
    /// The digest of its configuration, which Docker shows as its id.
    #[serde(rename = "ImageID")]
    pub image_id: Option<String>,
    /// Its distribution.
    #[serde(rename = "OS")]
    pub os: Option<TrivyOs>,
    /// Its name, also if it was read from an archive.
    pub reference: Option<String>,
    /// Its names, as `REPOSITORY:TAG`.
    pub repo_tags: Option<Vec<String>>,
    /// Its names in registries, as `REPOSITORY@DIGEST`.
    pub repo_digests: Option<Vec<String>>,
}

/// The distribution of a scanned image.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TrivyOs {
    /// True if it gets no more advisories.
    #[serde(default, rename = "EOSL")]
    pub end_of_life: bool,
}

/// One result of a scan.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct TrivyResult {
    /// `os-pkgs` or `lang-pkgs` for a list of packages.
    #[serde(default)]
    pub class: String,
    /// Its vulnerabilities. Only critical and high ones are needed.
    pub vulnerabilities: Option<Vec<TrivyVulnerability>>,
}

/// A vulnerability of a package.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct TrivyVulnerability {
    /// Such as a CVE number.
    #[serde(rename = "VulnerabilityID")]
    pub id: String,
    /// The package's name.
    pub pkg_name: String,
    /// The first version with a fix.
    pub fixed_version: Option<String>,
    /// `CRITICAL`, `HIGH`, `MEDIUM`, `LOW` or `UNKNOWN`.
    pub severity: String,
}

impl TrivyReport {
    /// Removes the vulnerabilities that no rule reports.
    ///
    /// # Errors
    /// It is no vulnerability scan of an image, and would pass for a clean one.
    pub fn reduce(&mut self) -> Result<(), String> {
        if self.schema_version != 2 {
            return Err(format!("the SchemaVersion is {}, not 2", self.schema_version));
        }
        if self.metadata.image_id.is_none() {
            return Err(
                "the report has no Metadata.ImageID; scan an image, with `trivy image`".to_owned()
            );
        }
        let results = self.results.get_or_insert_default();
        results
            .retain(|result| result.class.ends_with("-pkgs") || result.vulnerabilities.is_some());
        if results.is_empty() {
            return Err(
                "the report has no Results for packages, so Trivy has scanned nothing".to_owned()
            );
        }
        for found in results.iter_mut().filter_map(|result| result.vulnerabilities.as_mut()) {
            found.retain(|one| !matches!(one.severity.as_str(), "MEDIUM" | "LOW" | "UNKNOWN"));
            if let Some(odd) =
                found.iter().find(|one| !matches!(one.severity.as_str(), "CRITICAL" | "HIGH"))
            {
                return Err(format!("the Severity `{:.20}` is not one of Trivy's", odd.severity));
            }
        }
        Ok(())
    }
}

/// A cloud resource as its state describes it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ManagedResource {
    /// Its address in the state, such as `aws_instance.web[0]`.
    pub address: String,
    /// The id under which a cloud source discovers it.
    pub id: String,
    /// Its region, unless it is global.
    pub region: Option<String>,
    /// The labels that it should have, which must include `cloud` and `account`.
    pub labels: BTreeMap<String, String>,
    /// The start of the names of the instances that a group creates.
    pub member_prefix: Option<String>,
}

/// A stored import.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct FindingImport {
    /// Its id.
    pub id: String,
    /// The name of the image or state.
    pub name: String,
    /// The selector of the caller who imported it. It affects no other resources.
    pub scope: String,
    /// The number of resources in a state; `null` for an image.
    pub resources: Option<usize>,
    /// The severities for which a report was not stated to be complete, and so closes no findings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uncovered: Vec<ScanSeverity>,
    /// The time of the import.
    #[schema(format = DateTime)]
    pub imported_at: String,
    /// The time after which its results are stale.
    #[schema(format = DateTime)]
    pub expires_at: String,
}

/// The imports within the caller's scope.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct FindingImportList {
    /// The imports, by name.
    pub items: Vec<FindingImport>,
}
