//! The DNS cache. It stores only addresses, because a response may contain much more, and a check that follows
//! redirects resolves names that the target chooses.

use std::{collections::HashMap, time::Instant};

use hickory_proto::rr::{Name, RecordType};
use parking_lot::Mutex;

use super::answer::Answer;

/// Maximum number of entries. At two per name, this covers the largest planned deployment.
const MAX_ENTRIES: usize = 65_536;

/// Cached answers with their expiry, by name and record type.
#[derive(Default)]
pub(super) struct Cache(Mutex<HashMap<(Name, RecordType), (Instant, Answer)>>);

impl Cache {
    pub(super) fn get(&self, name: &Name, family: RecordType) -> Option<Answer> {
        let entries = self.0.lock();
        let (until, answer) = entries.get(&(name.clone(), family))?;
        (Instant::now() < *until).then(|| answer.clone())
    }

    /// Caches an answer. If the cache is full, evicts expired entries and then arbitrary ones.
    pub(super) fn insert(&self, name: Name, family: RecordType, answer: Answer, until: Instant) {
        let mut entries = self.0.lock();
        if entries.len() >= MAX_ENTRIES {
            let now = Instant::now();
            entries.retain(|_, (until, _)| now < *until);
        }
        while entries.len() >= MAX_ENTRIES {
            let Some(any) = entries.keys().next().cloned() else { break };
            entries.remove(&any);
        }
        entries.insert((name, family), (until, answer));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn name(text: &str) -> Name {
        Name::from_ascii(text).unwrap()
    }

    #[test]
    fn entries_are_per_family_and_expire() {
        let (cache, soon) = (Cache::default(), Instant::now() + Duration::from_secs(60));
        cache.insert(name("a.example."), RecordType::A, Answer::NoAddress, soon);
        cache.insert(name("b.example."), RecordType::A, Answer::NoAddress, Instant::now());
        assert_eq!(cache.get(&name("a.example."), RecordType::A), Some(Answer::NoAddress));
        assert_eq!(cache.get(&name("A.EXAMPLE."), RecordType::A), Some(Answer::NoAddress));
        assert_eq!(cache.get(&name("a.example."), RecordType::AAAA), None);
        assert_eq!(cache.get(&name("b.example."), RecordType::A), None, "it has expired");
    }

    #[test]
    fn cache_size_is_bounded() {
        let (cache, soon) = (Cache::default(), Instant::now() + Duration::from_secs(60));
        for n in 0..MAX_ENTRIES + 10 {
            cache.insert(name(&format!("n{n}.example.")), RecordType::A, Answer::NoSuchName, soon);
        }
        assert_eq!(cache.0.lock().len(), MAX_ENTRIES);
    }
}
