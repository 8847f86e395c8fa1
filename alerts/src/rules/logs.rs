//! The keys of a group whose rules query a log store. All but `log_store` are vmalert's.

use logquery::{Dialect, INGESTION_DELAY, Source};
use model::{
    Millis,
    decode::{Fields, nearest, word},
};

use crate::parse_duration;

const PROMQL: &str = "prometheus";

/// Returns `None` for a group in PromQL.
pub(super) fn source(group: &mut Fields<'_>) -> Option<Source> {
    let dialect = group.optional("type", |value| {
        let name = word(value)?;
        let dialect = Dialect::from_name(&name);
        if dialect.is_none() && name != PROMQL {
            let known = [&[PROMQL], Dialect::NAMES].concat();
            return Err(format!("unknown type{}", nearest(&name, &known)));
        }
        Ok(dialect)
    });
    let name = group.optional("log_store", super::name);
    let Some(dialect) = dialect.flatten() else {
        if name.is_some() {
            group.problem("log_store", format!("needs a `type`: {}", Dialect::NAMES.join(", ")));
        }
        return None;
    };
    // These rules always run concurrently.
    group.raw("concurrency");
    Some(Source { dialect, name })
}

/// Returns the offset of the group's queries, given its `query_offset`.
pub(super) fn delay(group: &mut Fields<'_>, offset: Option<Millis>) -> Millis {
    let delay = group.optional("eval_delay", parse_duration);
    if delay.is_some() && offset.is_some() {
        group.problem("eval_delay", "means the same as `query_offset`; remove one of them");
    }
    offset.or(delay).unwrap_or(INGESTION_DELAY)
}
