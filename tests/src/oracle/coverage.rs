//! Checks the coverage equation on API responses (SEMANTICS 7).

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A coverage response.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Ledger {
    /// The watermark up to which every slot has ended, as RFC 3339.
    pub to: String,
    /// Slots that the schedules require.
    pub expected: u64,
    /// Slots whose check passed.
    pub ok: u64,
    /// Slots whose check failed.
    pub failed: u64,
    /// Slots without a result, by reason.
    pub missed: BTreeMap<String, u64>,
}

impl Ledger {
    /// Parses a response.
    ///
    /// # Errors
    ///
    /// Names the field that violates the contract.
    pub fn parse(response: &Value) -> Result<Self> {
        let count = |name: &str| {
            response[name].as_u64().with_context(|| format!("no count `{name}` in {response}"))
        };
        let missed =
            response["missed"].as_object().with_context(|| format!("no `missed` in {response}"))?;
        let missed = missed.iter().map(|(reason, n)| {
            Ok((reason.clone(), n.as_u64().with_context(|| format!("{reason} is {n}"))?))
        });
        Ok(Self {
            to: response["to"]
                .as_str()
                .with_context(|| format!("no `to` in {response}"))?
                .to_owned(),
            expected: count("expected")?,
            ok: count("ok")?,
            failed: count("failed")?,
            missed: missed.collect::<Result<_>>()?,
        })
    }

    /// The number of slots without a result, for all reasons.
    #[must_use]
    pub fn missed_total(&self) -> u64 {
        self.missed.values().sum()
    }

    /// The number of slots missed for one reason.
    #[must_use]
    pub fn missed_for(&self, reason: &str) -> u64 {
        self.missed.get(reason).copied().unwrap_or(0)
    }
}

/// Checks that `expected = ok + failed + Σ missed`, and that the uptime ratio matches these counts.
///
/// # Errors
///
/// Fails, showing the response, if the counts are inconsistent.
pub fn adds_up(response: &Value) -> Result<Ledger> {
    let ledger = Ledger::parse(response)?;
    let recorded = ledger.ok + ledger.failed + ledger.missed_total();
    ensure!(ledger.expected == recorded, "the ledger has {recorded} slots: {response}");
    let ratio = response["uptime_ratio"].as_f64().context("no uptime_ratio")?;
    #[expect(clippy::cast_precision_loss, reason = "counts of slots are far below 2^53")]
    let share = if ledger.expected == 0 {
        1.0
    } else {
        (ledger.ok + ledger.failed) as f64 / ledger.expected as f64
    };
    ensure!((ratio - share).abs() < 1e-6, "uptime_ratio is {ratio}, the counts give {share}");
    Ok(ledger)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn semantics_7_an_off_by_one_sum_is_detected() {
        let mut response = json!({"from": "a", "to": "b", "expected": 10, "ok": 7, "failed": 2,
            "missed": {"restart": 1}, "uptime_ratio": 0.9});
        assert_eq!(adds_up(&response).unwrap().missed_for("restart"), 1);
        response["ok"] = json!(6);
        assert!(adds_up(&response).is_err());
    }
}
