//! Builds a scrape target from discovered labels.

use std::collections::BTreeMap;

use series::Labels;
use url::form_urlencoded::Serializer;

use super::Job;

pub(super) const ADDRESS: &str = "__address__";

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Target {
    pub(super) labels: Labels,
    /// May be an invalid URL, which each scrape then reports.
    pub(super) url: String,
}

impl Target {
    /// Returns `None` if relabeling drops the target.
    pub(super) fn of(job: &Job, found: &Labels) -> Option<Self> {
        let all = job.relabel.labels(Labels::of(job.defaults.iter().chain(found.iter())).view())?;
        let address = Some(all.get(ADDRESS)).filter(|address| !address.is_empty())?;
        let mut params: BTreeMap<&str, Vec<&str>> = job
            .params
            .iter()
            .map(|(name, values)| (&**name, values.iter().map(String::as_str).collect()))
            .collect();
        for (name, value) in
            all.iter().filter_map(|(name, value)| Some((name.strip_prefix("__param_")?, value)))
        {
            let values = params.entry(name).or_default();
            values.splice(..values.len().min(1), [value]);
        }
        let pairs =
            params.iter().flat_map(|(name, values)| values.iter().map(move |value| (name, value)));
        let query = Serializer::new(String::new()).extend_pairs(pairs).finish();
        let (scheme, path) =
            (all.get("__scheme__"), all.get("__metrics_path__").trim_start_matches('/'));
        let url = format!(
            "{scheme}://{address}/{path}{}{query}",
            if query.is_empty() { "" } else { "?" }
        );
        let retained = all.iter().filter(|(name, _)| !name.starts_with("__"));
        Some(Self { labels: Labels::of([("instance", address)].into_iter().chain(retained)), url })
    }
}
