//! `info`, which adds the data labels of info metrics such as `target_info` to the series of the same target.

use std::collections::BTreeMap;

use series::{Labels, NAME, Operator};

use crate::{
    Error, Result, Steps,
    aggregate::Groups,
    ast::{Call, Expr, Selector},
    engine::{Engine, Sink},
    row::{self, Row},
};

fn target(labels: &Labels) -> Labels {
    labels.filter(|label| matches!(label, "instance" | "job"))
}

/// Adds the default name matcher, unless the user has selected info metrics by name.
fn with_name_matcher(mut selector: Selector) -> Selector {
    let mut names = selector.written.iter().filter(|(label, ..)| label == NAME).peekable();
    if names.peek().is_none() {
        selector.written.push((NAME.to_owned(), Operator::Equal, "target_info".to_owned()));
    } else if names
        .all(|(_, operator, _)| matches!(operator, Operator::NotEqual | Operator::MatchesNot))
    {
        selector.written.push((NAME.to_owned(), Operator::Matches, ".+_info".to_owned()));
    }
    selector
}

/// Returns the index of the most recently written series of each info metric. The rows contain sample times.
fn newest(infos: &[Row], step: usize) -> Result<Vec<usize>> {
    let mut present: Vec<(&str, f64, usize)> = (infos.iter().enumerate())
        .filter_map(|(index, info)| Some((info.labels.name(), info.float(step)?, index)))
        .collect();
    present.sort_by(|one, other| one.0.cmp(other.0).then(other.1.total_cmp(&one.1)));
    let first = |same: &[(&str, f64, usize)]| match same {
        [one, other, ..] if one.1 == other.1 => Err(Error::Execution(format!(
            "found duplicate series for info metric: {} and {}",
            infos[one.2].labels, infos[other.2].labels
        ))),
        _ => Ok(same[0].2),
    };
    present.chunk_by(|one, next| one.0 == next.0).map(first).collect()
}

/// Adds the labels of `infos` that `base` does not have. `wanted` restricts them, unless it is empty.
fn enriched<'a>(
    base: &'a Labels,
    infos: impl Iterator<Item = &'a Row>,
    wanted: &[&str],
) -> Result<Labels> {
    let mut added = BTreeMap::new();
    for (name, value) in infos.flat_map(|info| info.labels.iter()) {
        let is_new = name != NAME
            && base.get(name).is_empty()
            && (wanted.is_empty() || wanted.contains(&name));
        if is_new && added.insert(name, value).is_some_and(|other| other != value) {
            return Err(Error::Execution(format!("conflicting label: {name}")));
        }
    }
    Ok(Labels::of(base.iter().chain(added)))
}

impl Call {
    /// Returns the selector of the info metrics that a call of `info` reads.
    pub(crate) fn info_selector(&self) -> Selector {
        let selector = with_name_matcher(match self.args.get(1) {
            Some(Expr::Selector(selector)) => selector.clone(),
            _ => Selector::default(),
        });
        // The labels must be those of the time at which the samples were taken.
        Selector { shift: self.args[0].first_shift().unwrap_or_default(), ..selector }
    }
}

impl Engine<'_> {
    pub(super) fn info(&self, call: &Call, steps: Steps, sink: Sink<'_>) -> Result {
        let selector = call.info_selector();
        let (names, data): (Vec<_>, Vec<_>) =
            selector.matchers()?.into_iter().partition(|one| one.name == NAME);
        let wanted: Vec<&str> = data.iter().map(|matcher| &*matcher.name).collect();
        let is_optional = data.iter().all(|matcher| matcher.matches(""));

        let mut infos = Vec::new();
        self.instants(&selector, steps, true, &mut |row| {
            self.reserve(row.size())?;
            let has_target = target(&row.labels).iter().next().is_some();
            infos.extend(has_target.then_some(row));
            Ok(())
        })?;
        let infos = Groups::by(infos, target)?;

        let mut rows = Vec::new();
        for row in self.collect(&call.args[0], steps)? {
            if names.iter().all(|matcher| matcher.matches(row.labels.name())) {
                rows.push(row);
                continue;
            }
            let infos = infos.find(&target(&row.labels)).map_or(&[][..], Vec::as_slice);
            // A series is split where the info series of its target change.
            let mut parts: BTreeMap<Vec<usize>, Row> = BTreeMap::new();
            for step in (0..steps.count()).filter(|step| row.has(*step)) {
                if infos.len() > 1 {
                    self.check_deadline()?;
                }
                let current = newest(infos, step)?;
                if let Some(part) = parts.get_mut(&current) {
                    part.set(step, row.get(step));
                } else if is_optional || !current.is_empty() {
                    let labels =
                        enriched(&row.labels, current.iter().map(|index| &infos[*index]), &wanted)?;
                    let mut part = Row::empty(labels, row.drop_name, steps.count());
                    part.set(step, row.get(step));
                    self.reserve(part.size())?;
                    parts.insert(current, part);
                }
            }
            rows.extend(parts.into_values());
        }
        row::join_equal(rows)?.into_iter().try_for_each(sink)
    }
}
