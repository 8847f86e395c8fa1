//! Reads the size behind a resource's percentage, so that its forecast can follow a resize.

use analysis::Point;
use history::{ITEM, series_name};
use series::{Labels, Matcher, NAME};

use crate::{
    models::{Model, metric_of},
    reader::{Interrupted, Reader},
};

/// Returns the sizes that a model needs for its next samples. They are read only if those samples fall.
pub(crate) fn read(
    reader: &Reader<'_>,
    model: &Model,
    next: &[Point],
    end: i64,
) -> Result<Vec<Point>, Interrupted> {
    let (labels, mut sizes) = (&model.labels, Vec::new());
    let start = model.capacity.as_ref().and_then(|one| one.tracker.needs_sizes_from(next));
    let Some((start, name)) = start.and_then(|start| Some((start, size_name(labels)?))) else {
        return Ok(sizes);
    };
    let matchers = [(NAME, &*name), ("resource_id", labels.get("resource_id"))];
    let matchers = matchers.map(|(name, value)| Matcher::equal(name, value));
    reader.read(&matchers, start..=end, |one, samples| {
        if item_of(one.get("mountpoint")).eq(labels.get(ITEM).chars()) {
            sizes.extend(samples.floats().filter(|(_, size)| size.is_finite()));
        }
    })?;
    sizes.sort_by_key(|(time, _)| *time);
    Ok(sizes)
}

/// Returns the name of the series that a metric is a percentage of.
fn size_name(labels: &Labels) -> Option<String> {
    Some(match (metric_of(labels), labels.get(ITEM)) {
        ("disk_usage_percent", "") => series_name("disk_total_bytes").0,
        ("disk_usage_percent", _) => "node_filesystem_size_bytes".to_owned(),
        ("inodes_usage_percent", item) if !item.is_empty() => "node_filesystem_files".to_owned(),
        ("memory_usage_percent", _) => series_name("memory_total_bytes").0,
        ("maxmemory_percent", _) => "redis_memory_max_bytes".to_owned(),
        ("connections_percent", _) => series_name("max_connections").0,
        _ => return None,
    })
}

/// Spells a mount point as the `host` check does in the names of its metrics.
fn item_of(mountpoint: &str) -> impl Iterator<Item = char> {
    mountpoint.chars().map(|c| if c.is_ascii_alphanumeric() || ".:-".contains(c) { c } else { '_' })
}
