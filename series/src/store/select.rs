//! Finds series, and reads their samples one series at a time.

use std::{ops::RangeInclusive, sync::Arc};

use super::Store;
use crate::{
    Labels, Matcher, Part, Samples,
    head::Excerpt,
    part::{Condition, Scratch},
};

/// More was found than the caller has room for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("more was found than there is room for")]
pub struct TooMany;

/// Series as they were when they were selected.
#[derive(Debug)]
pub struct Selection {
    range: RangeInclusive<i64>,
    series: Vec<(u32, Labels, [Excerpt; 2])>,
    parts: Vec<Arc<Part>>,
    scratch: Scratch,
    bytes: usize,
    is_whole: bool,
}

impl Store {
    /// Up to which time samples were rolled up, and the widest window; none if all samples are there.
    #[must_use]
    pub fn rolled_up(&self) -> Option<(i64, i64)> {
        let inner = self.inner.read();
        let coarse = inner.parts.iter().map(|part| part.summary).filter(|part| part.resolution > 0);
        coarse
            .map(|part| (part.last, part.resolution))
            .reduce(|one, other| (one.0.max(other.0), one.1.max(other.1)))
    }

    /// The series that meet all matchers and may have samples in a range, ordered by their labels.
    ///
    /// # Errors
    /// The selection would take more than `most_bytes`.
    pub fn select(
        &self,
        matchers: &[Matcher],
        range: RangeInclusive<i64>,
        most_bytes: usize,
    ) -> Result<Selection, TooMany> {
        let inner = self.inner.read();
        let (mut series, mut bytes) = (Vec::new(), 0);
        for id in inner.index.select(matchers) {
            let known = inner.index.get(id);
            if known.meets(&range) {
                let sealed = inner.sealed.as_ref().map(|head| head.excerpt(id)).unwrap_or_default();
                let heads = [sealed, inner.head.excerpt(id)];
                bytes += 24 + heads[0].size() + heads[1].size();
                if bytes > most_bytes {
                    return Err(TooMany);
                }
                series.push((id, known.labels.clone(), heads));
            }
        }
        let parts = inner.parts.iter().filter(|part| part.meets(&range)).cloned().collect();
        drop(inner);
        series.sort_unstable_by(|one, other| one.1.cmp(&other.1));
        Ok(Selection { range, series, parts, scratch: Scratch::default(), bytes, is_whole: true })
    }
}

impl Selection {
    /// How many series it has.
    #[must_use]
    pub fn len(&self) -> usize {
        self.series.len()
    }

    /// Whether it has none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.series.is_empty()
    }

    /// The memory that it holds.
    #[must_use]
    pub fn size(&self) -> usize {
        self.bytes
    }

    /// Whether no sample was left out so far because it is damaged.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.is_whole
    }

    /// Whether some of its samples were thinned out.
    #[must_use]
    pub fn is_rolled_up(&self) -> bool {
        self.parts.iter().any(|part| part.summary.resolution > 0)
    }

    /// Puts the samples of the series at a place into `samples`, and returns its labels.
    ///
    /// # Errors
    /// They take more memory than `most` floats.
    pub fn read(
        &mut self,
        place: usize,
        samples: &mut Samples,
        most: usize,
    ) -> Result<Labels, TooMany> {
        let (id, labels, heads) = &self.series[place];
        samples.clear();
        for part in &self.parts {
            let read = part.read((*id, &self.range), &mut self.scratch, (samples, most));
            self.is_whole &= read.is_ok() || part.condition() == Condition::Replaced;
        }
        for head in heads {
            self.is_whole &= head.read(&self.range, samples).is_ok();
        }
        if samples.weight() > most {
            return Err(TooMany);
        }
        samples.settle();
        Ok(labels.clone())
    }
}
