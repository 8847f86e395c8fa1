//! The vulnerability rules, for imported Trivy reports and those of its operator.

use serde::{Deserialize, Serialize};

use super::Verdict;

/// The rules, in the order of [`ImageScan::verdicts`].
pub const RULES: [&str; 2] = ["vulnerability-critical", "vulnerability-high"];
/// As many as fit into the evidence of a finding.
const MAX_EXAMPLES: usize = 5;

/// The summary of an image's vulnerabilities.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageScan {
    critical: Vulnerabilities,
    high: Vulnerabilities,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Vulnerabilities {
    count: u64,
    fixable: u64,
    /// Fixable ones first.
    examples: Vec<String>,
}

/// A vulnerability of a package, with the field names of Trivy and of its operator.
#[derive(Debug, Deserialize)]
pub struct Vulnerability {
    /// Such as a CVE number.
    #[serde(rename = "VulnerabilityID", alias = "vulnerabilityID")]
    pub id: String,
    /// Such as `HIGH`.
    #[serde(rename = "Severity", alias = "severity")]
    pub severity: String,
    /// The package's name.
    #[serde(default, rename = "PkgName", alias = "resource")]
    pub package: String,
    /// Empty if there is no fix.
    #[serde(default, rename = "FixedVersion", alias = "fixedVersion")]
    pub fixed_version: String,
}

impl ImageScan {
    /// Counts a vulnerability if it is critical or high.
    pub fn add(&mut self, vulnerability: &Vulnerability) {
        let Vulnerability { id, severity, package, fixed_version } = vulnerability;
        let all = match severity.as_str() {
            "CRITICAL" => &mut self.critical,
            "HIGH" => &mut self.high,
            _ => return,
        };
        all.count += 1;
        if fixed_version.is_empty() {
            all.examples.push(format!("{id:.40} in {package:.60}"));
        } else {
            let index = all.examples.len().min(all.fixable as usize);
            all.examples
                .insert(index, format!("{id:.40} in {package:.60} (fixed in {fixed_version:.40})"));
            all.fixable += 1;
        }
        all.examples.truncate(MAX_EXAMPLES);
    }

    /// Returns the verdict of each of [`RULES`].
    #[must_use]
    pub fn verdicts(&self, image: &str) -> [Verdict; 2] {
        [&self.critical, &self.high].map(|Vulnerabilities { count, fixable, examples }| {
            if *count == 0 {
                return Verdict::Pass;
            }
            Verdict::Fail(format!(
                "{count} in {image}, {fixable} with a fix: {}",
                examples.join(", ")
            ))
        })
    }
}

/// The parts of an image reference.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ImageName<'a> {
    /// Without the prefixes of Docker Hub. It is the subject of findings, which thus outlast a new tag.
    pub repository: &'a str,
    /// `latest` if there is none.
    pub tag: &'a str,
    /// Such as `sha256:…`.
    pub digest: Option<&'a str>,
}

impl<'a> ImageName<'a> {
    /// Splits `REPOSITORY[:TAG][@DIGEST]`.
    #[must_use]
    pub fn of(reference: &'a str) -> Self {
        let (name, digest) = reference.split_once('@').unzip();
        let name = name.unwrap_or(reference);
        // A colon before a slash belongs to the registry's port.
        let tagged = name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
        let (mut repository, tag) = tagged.unwrap_or((name, "latest"));
        for prefix in ["index.docker.io/", "docker.io/", "library/"] {
            repository = repository.strip_prefix(prefix).unwrap_or(repository);
        }
        Self { repository, tag, digest }
    }
}
