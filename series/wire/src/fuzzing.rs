//! Properties that the fuzz targets check.

use std::collections::HashMap;

use series::Datum;

use crate::{
    exposition::{self as format, Format, Histograms, Line, SeriesKey, Visitor},
    push as pushgateway,
};

const FORMATS: [Format; 3] = [Format::Text, Format::OpenMetrics, Format::Protobuf];

/// Records samples as text, and caches their labels.
#[derive(Default)]
struct Recorder {
    uses_cache: bool,
    cache: HashMap<SeriesKey, String>,
    samples: Vec<String>,
}

impl Visitor for Recorder {
    fn line(&mut self, line: Line<'_>, key: Option<SeriesKey>) -> Result<(), String> {
        if let Line::Sample(format::Sample { labels, value, time, exemplar }) = line {
            assert!(labels.is_sorted_by(|one, next| one.0 < next.0));
            self.samples.push(format!("{labels:?} {value:?} {time:?} {exemplar:?}"));
            self.cache.extend(key.map(|key| (key, format!("{labels:?}"))));
        }
        Ok(())
    }

    fn cached(&mut self, key: SeriesKey, value: f64, time: Option<i64>) -> Result<bool, String> {
        let labels = self.cache.get(&key).filter(|_| self.uses_cache);
        self.samples.extend(
            labels.map(|labels| format!("{labels} {:?} {time:?} None", Datum::Float(value))),
        );
        Ok(labels.is_some())
    }

    fn wants_metadata(&self) -> bool {
        !self.uses_cache
    }
}

/// No body causes a panic, the labels of each sample are sorted and distinct, and a cache makes no difference.
pub fn exposition(bytes: &[u8]) {
    for one in FORMATS {
        let mut recorder = Recorder::default();
        let [plain, cached] = [false, true].map(|uses_cache| {
            recorder.uses_cache = uses_cache;
            let result = format::parse_with(bytes, (one, Histograms::Both), &mut recorder);
            (result, std::mem::take(&mut recorder.samples))
        });
        assert_eq!(plain, cached);
    }
}

/// No uncompressed remote write message or remote read response causes a panic.
pub fn remote_write(bytes: &[u8]) {
    use crate::remote_write::{Version, read};
    drop([Version::V1, Version::V2].map(|version| read(version, bytes)));
    drop(crate::remote_read::read(bytes));
}

/// The first line is a path, and the rest a body. No push escapes its group.
pub fn push(bytes: &[u8]) {
    let (path, body) = bytes.split_at(bytes.iter().position(|byte| *byte == b'\n').unwrap_or(0));
    let Ok(key) = pushgateway::grouping_key(&String::from_utf8_lossy(path)) else { return };
    let body = body.get(1..).unwrap_or_default();
    for families in FORMATS.into_iter().flat_map(|one| pushgateway::decode(body, one, &key)) {
        for entry in families.values().flat_map(|family| family.entries()) {
            assert!(entry.labels.get("job") == key.get("job") || entry.labels.iter().count() == 1);
        }
    }
}
