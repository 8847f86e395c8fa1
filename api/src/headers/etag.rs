//! Entity tags (RFC 9110 section 8.8.3): `"g<generation>.r<revision>"` (SEMANTICS 14).

use std::fmt;

use axum::{
    extract::FromRequestParts,
    http::{
        HeaderMap, HeaderName, HeaderValue,
        header::{IF_MATCH, IF_NONE_MATCH},
        request::Parts,
    },
};
use model::{Generation, Resource, ResourceId, Revision};
use raft::{Consistency, Precondition};
use serde::Serialize;

use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

/// Suffix for the tag of a row whose shard is not making progress.
const STALE: &str = ".stale";

/// Version of a row: the generation of its declaration and the revision of its last change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct EntityTag {
    generation: Generation,
    revision: Revision,
    /// True if the row's shard is not making progress. Part of the tag, because an earlier copy would not show it.
    stale: bool,
}

impl EntityTag {
    pub(crate) fn of(resource: &Resource) -> Self {
        let (generation, revision) = (resource.identity.generation, resource.revision());
        Self { generation, revision, stale: false }
    }

    pub(crate) fn stale(self, stale: bool) -> Self {
        Self { stale, ..self }
    }

    pub(crate) fn value(self) -> HeaderValue {
        HeaderValue::from_str(&self.to_string()).expect("digits, letters and quotes are visible")
    }

    /// Parses the text between the quotes.
    fn read(opaque: &str) -> Option<Self> {
        let (generation, revision) = opaque.strip_prefix('g')?.split_once(".r")?;
        let fresh = revision.strip_suffix(STALE);
        let (revision, stale) = (fresh.unwrap_or(revision), fresh.is_some());
        Some(Self {
            generation: Generation(generation.parse().ok()?),
            revision: Revision(revision.parse().ok()?),
            stale,
        })
    }
}

impl fmt::Display for EntityTag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stale = if self.stale { STALE } else { "" };
        write!(f, "\"g{}.r{}{stale}\"", self.generation, self.revision)
    }
}

/// The value of a conditional header.
#[derive(Debug, PartialEq, Eq)]
enum Tags {
    Any,
    These(Vec<Option<EntityTag>>),
}

/// Extractor for the precondition of a write. `If-Match` compares the generation; `If-None-Match: *` requires that the
/// resource does not exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WriteCondition(pub(crate) Expected);

/// The precondition of a write. One with several generations must first be resolved against the current state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub(crate) enum Expected {
    /// A precondition that the shard can evaluate directly.
    This(Precondition),
    /// The current generation must be one of these.
    OneOf(Vec<u64>),
    /// The current generation must not be one of these.
    NoneOf {
        /// The generations.
        none_of: Vec<u64>,
    },
}

impl From<Precondition> for Expected {
    fn from(precondition: Precondition) -> Self {
        Self::This(precondition)
    }
}

impl Expected {
    /// Resolves to a single precondition by reading the current generation. The shard detects any concurrent change.
    pub(crate) async fn precondition(
        &self,
        api: &ApiState,
        id: &ResourceId,
    ) -> Result<Precondition, ApiError> {
        if let Self::This(precondition) = self {
            return Ok(*precondition);
        }
        let current = api.shards().get(id, Consistency::Linearizable).await?.value;
        let current = current.map(|row| row.resource.identity.generation.0);
        Ok(self.resolve(current))
    }

    fn resolve(&self, current: Option<u64>) -> Precondition {
        match (self, current) {
            (Self::This(precondition), _) => *precondition,
            (Self::OneOf(these), Some(current)) if these.contains(&current) => {
                Precondition::Generation(current)
            }
            (Self::NoneOf { none_of }, Some(current)) if !none_of.contains(&current) => {
                Precondition::Generation(current)
            }
            (Self::NoneOf { .. }, None) => Precondition::Absent,
            // No resource has generation 0, so the shard rejects the write and reports the current generation.
            _ => Precondition::Generation(0),
        }
    }
}

impl<S: Sync> FromRequestParts<S> for WriteCondition {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        write_condition(&parts.headers).map(Self)
    }
}

fn write_condition(headers: &HeaderMap) -> Result<Expected, ApiError> {
    Ok(match (tags(headers, &IF_MATCH)?, tags(headers, &IF_NONE_MATCH)?) {
        (None, None) => Precondition::None.into(),
        (None, Some(Tags::Any)) => Precondition::Absent.into(),
        (None, Some(Tags::These(tags))) => Expected::NoneOf { none_of: generations(&tags) },
        (Some(_), Some(_)) => {
            return Err(ApiError::invalid_at(
                "If-None-Match",
                "cannot be combined with If-Match; send one of them",
            ));
        }
        (Some(Tags::Any), None) => Precondition::Exists.into(),
        (Some(Tags::These(tags)), None) => match generations(&tags)[..] {
            // Tags in another format were not issued here and cannot match.
            [] => {
                return Err(ApiError::new(
                    Kind::Precondition,
                    "If-Match contains no entity tag issued by Bellwether; send the ETag of an earlier response",
                ));
            }
            [one] => Precondition::Generation(one).into(),
            ref several => Expected::OneOf(several.to_vec()),
        },
    })
}

fn generations(tags: &[Option<EntityTag>]) -> Vec<u64> {
    tags.iter().flatten().map(|tag| tag.generation.0).collect()
}

/// Returns true if `If-None-Match` matches the current tag, so that the response is 304.
pub(crate) fn unchanged(headers: &HeaderMap, current: EntityTag) -> Result<bool, ApiError> {
    Ok(match tags(headers, &IF_NONE_MATCH)? {
        None => false,
        Some(Tags::Any) => true,
        Some(Tags::These(tags)) => tags.contains(&Some(current)),
    })
}

fn tags(headers: &HeaderMap, name: &HeaderName) -> Result<Option<Tags>, ApiError> {
    let mut found = Vec::new();
    for value in headers.get_all(name) {
        let bad = || {
            let detail = "expected `*` or a list of quoted entity tags such as \"g41.r77\"";
            ApiError::invalid_at(
                if *name == IF_MATCH { "If-Match" } else { "If-None-Match" },
                detail,
            )
        };
        let text = value.to_str().map_err(|_| bad())?.trim();
        if text == "*" {
            return Ok(Some(Tags::Any));
        }
        found.extend(parse_tag_list(text).ok_or_else(bad)?);
    }
    Ok((!found.is_empty()).then_some(Tags::These(found)))
}

/// Parses a list of tags. Tags from other servers may contain commas, and a list may have empty elements (RFC 9110
/// section 5.6.1).
fn parse_tag_list(mut text: &str) -> Option<Vec<Option<EntityTag>>> {
    let mut tags = Vec::new();
    loop {
        text = text.trim_start_matches([',', ' ', '\t']);
        if text.is_empty() {
            return (!tags.is_empty()).then_some(tags);
        }
        let (opaque, rest) =
            text.strip_prefix("W/").unwrap_or(text).strip_prefix('"')?.split_once('"')?;
        let rest = rest.trim_start();
        if !rest.is_empty() && !rest.starts_with(',') {
            return None;
        }
        tags.push(EntityTag::read(opaque));
        text = rest;
    }
}

#[cfg(test)]
mod tests {
    use axum::http::StatusCode;

    use super::*;

    fn headers(pairs: &[(HeaderName, &str)]) -> HeaderMap {
        let pair = |(name, value): &(HeaderName, &str)| (name.clone(), value.parse().unwrap());
        pairs.iter().map(pair).collect()
    }

    fn tag() -> EntityTag {
        EntityTag { generation: Generation(41), revision: Revision(77), stale: false }
    }

    #[test]
    fn semantics_14_tag_round_trips() {
        assert_eq!(tag().to_string(), "\"g41.r77\"");
        assert_eq!(EntityTag::read("g41.r77"), Some(tag()));
        for other in ["", "g41", "41.77", "g.r", "g1.r2.3", "gx.r1"] {
            assert_eq!(EntityTag::read(other), None, "{other}");
        }
    }

    #[test]
    fn semantics_14_a_write_compares_the_generation() {
        for (sent, expected) in [
            (vec![], Precondition::None),
            (vec![(IF_MATCH, "\"g41.r1\"")], Precondition::Generation(41)),
            (vec![(IF_MATCH, "W/\"g41.r1\"")], Precondition::Generation(41)),
            (vec![(IF_MATCH, "*")], Precondition::Exists),
            (vec![(IF_NONE_MATCH, "*")], Precondition::Absent),
        ] {
            assert_eq!(write_condition(&headers(&sent)).unwrap(), expected.into(), "{sent:?}");
        }
    }

    #[test]
    fn semantics_14_one_of_several_tags_is_enough() {
        let given = |name, sent, current| {
            write_condition(&headers(&[(name, sent)])).unwrap().resolve(current)
        };
        let these = "\"g40.r1\", \"other, of another\",W/\"g41.r7\"";
        let met = Precondition::Generation;
        assert_eq!(given(IF_MATCH, these, Some(41)), met(41));
        assert_eq!(given(IF_MATCH, these, Some(42)), met(0), "generation 0 never matches");
        assert_eq!(given(IF_MATCH, these, None), met(0));
        assert_eq!(given(IF_NONE_MATCH, these, Some(41)), met(0));
        assert_eq!(given(IF_NONE_MATCH, these, Some(42)), met(42));
        assert_eq!(given(IF_NONE_MATCH, these, None), Precondition::Absent);
    }

    #[test]
    fn unsatisfiable_or_malformed_condition_is_rejected() {
        for (sent, status) in [
            (vec![(IF_MATCH, "\"other\"")], StatusCode::PRECONDITION_FAILED),
            (vec![(IF_MATCH, "g41.r1")], StatusCode::BAD_REQUEST),
            (vec![(IF_MATCH, "\"g1.r1\" \"g2.r2\"")], StatusCode::BAD_REQUEST),
            (vec![(IF_NONE_MATCH, "\"g1.r1")], StatusCode::BAD_REQUEST),
            (vec![(IF_MATCH, ", ,")], StatusCode::BAD_REQUEST),
            (vec![(IF_MATCH, "*"), (IF_NONE_MATCH, "*")], StatusCode::BAD_REQUEST),
        ] {
            let error = write_condition(&headers(&sent)).unwrap_err();
            assert_eq!(error.status(), status, "{sent:?}");
        }
    }

    #[test]
    fn semantics_14_a_read_compares_the_whole_tag() {
        for (sent, expected) in [
            ("\"g41.r77\"", true),
            ("W/\"g41.r77\"", true),
            ("\"x\", \"g41.r77\"", true),
            ("\"x,y\" , ,\"g41.r77\"", true),
            ("*", true),
            ("\"g41.r78\"", false),
            ("\"x\"", false),
        ] {
            let headers = headers(&[(IF_NONE_MATCH, sent)]);
            assert_eq!(unchanged(&headers, tag()).unwrap(), expected, "{sent}");
        }
        assert!(!unchanged(&HeaderMap::new(), tag()).unwrap());
    }
}
