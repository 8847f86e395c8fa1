//! Finds series, and reads their samples one series at a time.

use std::{
    ops::RangeInclusive,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, Ordering::Relaxed},
        mpsc::{Receiver, sync_channel},
    },
    thread::{self, Scope},
};

use super::Store;
use crate::{
    DAY, Labels, Matcher, Part, Samples,
    head::Excerpt,
    part::{Condition, Scratch},
};

/// Number of series that a decoder thread passes to the reader at a time.
const RUN: usize = 24;

/// Number of decoder threads per query.
static HELPERS: LazyLock<usize> = LazyLock::new(|| {
    thread::available_parallelism()
        .map_or(0, |cores| if cores.get() > 1 { cores.get().min(4) } else { 0 })
});

/// A series, with its samples from the flushing head and the active head.
type Chosen = (u32, Labels, [Excerpt; 2]);

/// The selection exceeds the caller's memory limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the selection exceeds the memory limit")]
pub struct TooMany;

/// A snapshot of the selected series.
#[derive(Debug)]
pub struct Selection {
    range: RangeInclusive<i64>,
    series: Vec<Chosen>,
    parts: Vec<Arc<Part>>,
    bytes: usize,
    is_whole: AtomicBool,
}

impl Store {
    /// Returns the time up to which samples are rolled up, and the widest window. Returns `None` if all samples are
    /// raw.
    #[must_use]
    pub fn rolled_up(&self) -> Option<(i64, i64)> {
        let inner = self.inner.read();
        let coarse = inner.parts.iter().map(|part| part.summary).filter(|part| part.resolution > 0);
        coarse
            .map(|part| (part.last, part.resolution))
            .reduce(|one, other| (one.0.max(other.0), one.1.max(other.1)))
    }

    /// Selects the series that match all matchers and may have samples in a range, in file order.
    ///
    /// # Errors
    ///
    /// Fails if the selection would need more than `most_bytes`.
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
        let days = range.start().div_euclid(DAY)..=range.end().div_euclid(DAY);
        let is_whole = !inner.aside.iter().any(|day| days.contains(day));
        drop(inner);
        series.sort_unstable_by(|one, other| one.1.packed().cmp(other.1.packed()));
        Ok(Selection { range, series, parts, bytes, is_whole: is_whole.into() })
    }
}

impl Selection {
    /// Returns the memory that the selection holds.
    #[must_use]
    pub fn size(&self) -> usize {
        self.bytes
    }

    /// True if no corrupt data has been skipped so far.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.is_whole.load(Relaxed)
    }

    /// True if some of the samples are downsampled.
    #[must_use]
    pub fn is_rolled_up(&self) -> bool {
        self.parts.iter().any(|part| part.summary.resolution > 0)
    }

    /// Calls `each` for every series that has samples, in order. With many series, other threads decode ahead.
    ///
    /// # Errors
    ///
    /// Returns the error of `each`, or fails if one series needs more memory than `most` floats.
    pub fn read<E: From<TooMany>>(
        &self,
        most: usize,
        mut each: impl FnMut(&Labels, &mut Samples) -> Result<(), E>,
    ) -> Result<(), E> {
        let (mut scratch, mut own) = (Scratch::default(), Samples::default());
        let count = if self.series.len() >= 4 * RUN { *HELPERS } else { 0 };
        thread::scope(|scope| {
            let helpers: Vec<_> = (0..count)
                .map(|number| self.help(scope, (number, count), most / (4 * RUN * count)))
                .collect();
            for (number, run) in self.series.chunks(RUN).enumerate() {
                let ahead =
                    helpers.get(number % count.max(1)).and_then(|helper| helper.recv().ok());
                let mut ahead = ahead.unwrap_or_default().into_iter();
                for series in run {
                    let mut read = ahead.next().flatten();
                    if read.is_none() {
                        self.decode(series, &mut scratch, &mut own, most)?;
                    }
                    let samples = read.as_mut().unwrap_or(&mut own);
                    if !samples.is_empty() {
                        each(&series.1, samples)?;
                    }
                }
            }
            Ok(())
        })
    }

    /// Spawns a thread that decodes one batch in `every`. The reader decodes large series itself, and all of them if
    /// the thread cannot be spawned.
    fn help<'s>(
        &'s self,
        scope: &'s Scope<'s, '_>,
        (first, every): (usize, usize),
        most: usize,
    ) -> Receiver<Vec<Option<Samples>>> {
        let (sender, receiver) = sync_channel(1);
        let _ = thread::Builder::new().spawn_scoped(scope, move || {
            let (mut scratch, mut usual) = (Scratch::default(), 0);
            let mut decode = |series| {
                let mut samples = Samples {
                    times: Vec::with_capacity(usual),
                    values: Vec::with_capacity(usual),
                    ..Samples::default()
                };
                self.decode(series, &mut scratch, &mut samples, most).ok()?;
                usual = samples.times.len();
                Some(samples)
            };
            self.series
                .chunks(RUN)
                .skip(first)
                .step_by(every)
                .try_for_each(|run| sender.send(run.iter().map(&mut decode).collect()))
        });
        receiver
    }

    fn decode(
        &self,
        (id, _, heads): &Chosen,
        scratch: &mut Scratch,
        samples: &mut Samples,
        most: usize,
    ) -> Result<(), TooMany> {
        samples.clear();
        let mut is_whole = true;
        for part in &self.parts {
            let read = part.read((*id, &self.range), scratch, (samples, most));
            is_whole &= read.is_ok() || part.condition() == Condition::Replaced;
        }
        for head in heads {
            is_whole &= head.read(&self.range, samples).is_ok();
        }
        if !is_whole {
            self.is_whole.store(false, Relaxed);
        }
        if samples.weight() > most {
            return Err(TooMany);
        }
        samples.settle();
        Ok(())
    }
}
