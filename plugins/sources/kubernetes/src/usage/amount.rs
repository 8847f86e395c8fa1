//! CPU and memory amounts: capacity, limits and usage.

use std::{fmt, iter::Sum};

use model::Metrics;
use serde::{
    Deserialize, Deserializer,
    de::{self, Visitor},
};

const MEBIBYTE: f64 = 1_048_576.0;
/// Smaller changes are noise, however small the limit is.
const MIN_FAR_NANOCORES: u64 = 50_000_000;
const MIN_FAR_BYTES: u64 = 8 << 20;

/// Amounts of CPU and memory; `None` if unknown or unlimited.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default)]
pub(crate) struct Amount {
    #[serde(rename = "cpu", deserialize_with = "nanocores")]
    pub(crate) nanocores: Option<u64>,
    #[serde(rename = "memory", deserialize_with = "bytes")]
    pub(crate) bytes: Option<u64>,
}

impl Amount {
    /// Adds the values that are known.
    pub(crate) fn plus(self, other: Self) -> Self {
        self.combine(other, u64::saturating_add)
    }

    /// Combines the values that both have, and keeps those that only one has.
    pub(crate) fn combine(self, other: Self, with: fn(u64, u64) -> u64) -> Self {
        Self {
            nanocores: self.nanocores.into_iter().chain(other.nanocores).reduce(with),
            bytes: self.bytes.into_iter().chain(other.bytes).reduce(with),
        }
    }

    /// Returns true if the usage has appeared, disappeared or moved by a tenth of the limit, or else of itself.
    pub(crate) fn is_far_from(self, previous: Self, limit: Self) -> bool {
        let is_far = |now: Option<u64>,
                      previous: Option<u64>,
                      limit: Option<u64>,
                      at_least: u64| match now.zip(previous) {
            Some((now, previous)) => {
                now.abs_diff(previous) >= (limit.unwrap_or(previous) / 10).max(at_least)
            }
            None => now != previous,
        };
        is_far(self.nanocores, previous.nanocores, limit.nanocores, MIN_FAR_NANOCORES)
            || is_far(self.bytes, previous.bytes, limit.bytes, MIN_FAR_BYTES)
    }

    /// Adds the usage to `metrics`: in percent of the limit, or as an absolute value if there is none.
    #[expect(clippy::cast_precision_loss, reason = "the amounts are far below 2^53")]
    pub(crate) fn add_to_metrics(self, limit: Self, metrics: &mut Metrics) {
        let percent = |used: u64, limit: Option<u64>| {
            let share = used as f64 / limit.filter(|limit| *limit > 0)? as f64;
            Some((share * 1e4).round() / 100.0)
        };
        if let Some(nanocores) = self.nanocores {
            metrics.cpu_usage_percent = percent(nanocores, limit.nanocores);
            if metrics.cpu_usage_percent.is_none() {
                metrics.set("cpu_usage_cores", nanocores as f64 / 1e9);
            }
        }
        if let Some(bytes) = self.bytes {
            metrics.memory_usage_percent = percent(bytes, limit.bytes);
            if metrics.memory_usage_percent.is_none() {
                metrics.set("memory_usage_bytes", bytes as f64);
            }
        }
    }
}

/// Sums the containers of a pod. If one has no limit, the pod has none.
impl Sum for Amount {
    fn sum<I: Iterator<Item = Self>>(amounts: I) -> Self {
        let plus = |one: Option<u64>, other: Option<u64>| Some(one?.saturating_add(other?));
        let none = Self { nanocores: Some(0), bytes: Some(0) };
        amounts.fold(none, |sum, one| Self {
            nanocores: plus(sum.nanocores, one.nanocores),
            bytes: plus(sum.bytes, one.bytes),
        })
    }
}

fn nanocores<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    deserializer.deserialize_any(Quantity).map(|cores| cores.map(|cores| round(cores * 1e9)))
}

fn bytes<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    deserializer.deserialize_any(Quantity).map(|bytes| bytes.map(round))
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
fn round(amount: f64) -> u64 {
    amount.round() as u64
}

/// Parses a quantity such as `250m`, `1Gi` or `12e6`. An invalid one is treated as unknown.
struct Quantity;

impl Visitor<'_> for Quantity {
    type Value = Option<f64>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a Kubernetes quantity")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Self::Value, E> {
        Ok(quantity(text))
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Self::Value, E> {
        Ok(quantity(&number.to_string()))
    }

    fn visit_unit<E: de::Error>(self) -> Result<Self::Value, E> {
        Ok(None)
    }
}

/// See `k8s.io/apimachinery/pkg/api/resource`.
pub(crate) fn quantity(text: &str) -> Option<f64> {
    let end = text.find(|c: char| !c.is_ascii_digit() && !".+-".contains(c)).unwrap_or(text.len());
    let (number, suffix) = text.split_at(end);
    let factor = match suffix {
        "" => 1.0,
        "n" => 1e-9,
        "u" => 1e-6,
        "m" => 1e-3,
        "k" => 1e3,
        "M" => 1e6,
        "G" => 1e9,
        "T" => 1e12,
        "P" => 1e15,
        "E" => 1e18,
        "Ki" => 1_024.0,
        "Mi" => MEBIBYTE,
        "Gi" => 1_024.0 * MEBIBYTE,
        "Ti" => MEBIBYTE * MEBIBYTE,
        "Pi" => 1_024.0 * MEBIBYTE * MEBIBYTE,
        "Ei" => MEBIBYTE * MEBIBYTE * MEBIBYTE,
        power => 10_f64.powi(power.strip_prefix(['e', 'E'])?.parse().ok()?),
    };
    Some(number.parse::<f64>().ok()? * factor)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn amount(cpu: &str, memory: &str) -> Amount {
        serde_json::from_value(json!({"cpu": cpu, "memory": memory, "pods": "110"})).unwrap()
    }

    #[test]
    fn quantities_are_read_in_all_their_forms() {
        for (cpu, memory, expected) in [
            ("4", "16Gi", (4_000_000_000, 16 << 30)),
            ("250m", "512Mi", (250_000_000, 512 << 20)),
            ("156340498n", "1048576Ki", (156_340_498, 1 << 30)),
            ("0.5", "128974848", (500_000_000, 128_974_848)),
            ("1e1", "1G", (10_000_000_000, 1_000_000_000)),
        ] {
            let read = amount(cpu, memory);
            assert_eq!((read.nanocores, read.bytes), (Some(expected.0), Some(expected.1)), "{cpu}");
        }
        assert_eq!(amount("much", "1 Gi"), Amount::default());
    }

    #[test]
    fn pod_without_a_limit_reports_absolute_usage() {
        let limits = [amount("1", "1Gi"), Amount { nanocores: None, ..amount("1", "1Gi") }];
        let mut metrics = Metrics::default();
        amount("500m", "512Mi").add_to_metrics(limits.into_iter().sum(), &mut metrics);
        let displayed: Vec<_> = metrics.iter().collect();
        assert_eq!(displayed, [("memory_usage_percent", 25.0), ("cpu_usage_cores", 0.5)]);
    }
}
