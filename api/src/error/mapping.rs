//! Maps errors from the shards to API errors.

use std::fmt::Display;

use api_types::problem::ErrorCode;
use model::ShardId;
use raft::{ProposeError, ReadError, Rejection};

use super::{ApiError, Kind};

/// An election ends within seconds, but a user in a region that is cut off would retry in vain.
const NO_QUORUM: &str = "If this persists, this node cannot reach a quorum: use another node";

impl From<ProposeError> for ApiError {
    fn from(error: ProposeError) -> Self {
        let kind = match error {
            ProposeError::Unknown(_) => Kind::OutcomeUnknown,
            ProposeError::DiskFull { .. } => Kind::DiskFull,
            ProposeError::NotLeader { .. }
            | ProposeError::Overloaded(_)
            | ProposeError::OlderNodes(_)
            | ProposeError::Stopping(_) => Kind::Unavailable,
        };
        let detail = match &error {
            ProposeError::Unknown(shard) => format!(
                "outcome unknown on shard {shard}; it is safe to retry the request with the Idempotency-Key of \
                 this response"
            ),
            ProposeError::DiskFull { .. } => format!("{error}; nothing was changed"),
            ProposeError::NotLeader { leader: None, .. } => {
                format!("{error}; nothing was changed, so it is safe to retry. {NO_QUORUM}")
            }
            ProposeError::NotLeader { shard, .. } => {
                format!(
                    "shard {shard} has a new leader; nothing was changed, so it is safe to retry"
                )
            }
            other => format!("{other}; nothing was changed, so it is safe to retry"),
        };
        Self::new(kind, detail)
    }
}

impl From<ReadError> for ApiError {
    fn from(error: ReadError) -> Self {
        match &error {
            ReadError::Unavailable(shards) => {
                Self::new(Kind::Unavailable, unavailable_message(shards))
                    .with_code(ErrorCode::NoQuorum)
            }
            ReadError::Gone | ReadError::ForeignCursor => {
                Self::new(Kind::Gone, format!("{error}; start without a cursor"))
            }
            ReadError::Corrupt(_) => {
                tracing::error!(%error, "a stored record is corrupt");
                Self::new(Kind::Internal, error.to_string())
            }
        }
    }
}

/// Converts a Raft group's rejection of a change to `name` into an API error with a remedy.
pub(crate) fn rejection_error(rejection: &Rejection, name: &dyn Display) -> ApiError {
    let (kind, remedy) = match rejection {
        Rejection::OwnedBy(_) => (Kind::Owned, "change it where it is declared"),
        Rejection::Precondition(_) => {
            (Kind::Precondition, "read it again, then retry the change if it still applies")
        }
        Rejection::NotFound => (Kind::NotFound, "check the name"),
        Rejection::NotPush => (Kind::Conflict, "declare it with `check: { push: { ttl: 1m } }`"),
        Rejection::Older(_) => (Kind::Conflict, "send newer observations only"),
        Rejection::Ahead(_) => (Kind::Unprocessable, "check the sender's clock"),
        Rejection::Version(_) | Rejection::NotStaged(_) | Rejection::SinkOutdated(_) => {
            (Kind::Conflict, "read it again")
        }
        Rejection::OutOfScope(_) => (Kind::Forbidden, "nothing was changed"),
        // Neither is caused by the client's request.
        Rejection::WrongGroup | Rejection::SourceReplaced => {
            (Kind::Unavailable, "retry the request")
        }
        Rejection::NodeNameTaken(..)
        | Rejection::JoinKeyReused(..)
        | Rejection::NodeRemoved(_)
        | Rejection::NodeBanned(..)
        | Rejection::NodeNotRemoved(_)
        | Rejection::NodeAlive(_)
        | Rejection::NodeNeeded(..)
        | Rejection::NodesChanged => (Kind::Conflict, "see `bellwether cluster status`"),
        Rejection::NoSuchNode(_) => (Kind::NotFound, "see `bellwether cluster status`"),
        Rejection::KeyReused => {
            (Kind::KeyReused, "nothing was changed; use a new key for each new request")
        }
        Rejection::LimitReached(_) => (Kind::LimitReached, "remove what is no longer needed"),
    };
    ApiError::new(kind, format!("{name}: {rejection}; {remedy}"))
}

fn unavailable_message(shards: &[ShardId]) -> String {
    let named: Vec<String> = shards.iter().map(ToString::to_string).collect();
    let (noun, verb) = if shards.len() == 1 { ("shard", "does") } else { ("shards", "do") };
    format!("{noun} {} {verb} not respond; retry the request. {NO_QUORUM}", named.join(", "))
}

impl From<store::AuditError> for ApiError {
    fn from(error: store::AuditError) -> Self {
        match error {
            store::AuditError::Rejected(rejection) => rejection_error(&rejection, &"audit log"),
            store::AuditError::Propose(error) => error.into(),
        }
    }
}

impl From<store::Undecodable> for ApiError {
    fn from(error: store::Undecodable) -> Self {
        Self::new(Kind::Internal, error.to_string())
    }
}

impl From<history::Unavailable> for ApiError {
    fn from(history::Unavailable(reason): history::Unavailable) -> Self {
        Self::new(Kind::Unavailable, reason)
    }
}

impl From<history::WriteError> for ApiError {
    fn from(error: history::WriteError) -> Self {
        let kind = match error {
            history::WriteError::Unavailable(_) => Kind::Unavailable,
            history::WriteError::Invalid(wire::DecodeError::TooLarge(_)) => Kind::TooLarge,
            history::WriteError::Invalid(wire::DecodeError::Malformed(_)) => Kind::Invalid,
        };
        Self::new(kind, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use axum::http::StatusCode;
    use model::{Generation, NodeId, Owner, ResourceId, WallTime};

    use super::*;

    #[test]
    fn every_rejection_maps_to_a_status() {
        let id: ResourceId = "host:n1".parse().unwrap();
        for (found, status) in [
            (Rejection::OwnedBy(Owner::Config), StatusCode::CONFLICT),
            (Rejection::Precondition(Some(Generation(7))), StatusCode::PRECONDITION_FAILED),
            (Rejection::NotFound, StatusCode::NOT_FOUND),
            (Rejection::NotPush, StatusCode::CONFLICT),
            (Rejection::Older(WallTime(0)), StatusCode::CONFLICT),
            (Rejection::Ahead(WallTime(0)), StatusCode::UNPROCESSABLE_ENTITY),
            (Rejection::Version(1), StatusCode::CONFLICT),
            (Rejection::KeyReused, StatusCode::UNPROCESSABLE_ENTITY),
            (Rejection::WrongGroup, StatusCode::SERVICE_UNAVAILABLE),
            (Rejection::LimitReached("full".to_owned()), StatusCode::INSUFFICIENT_STORAGE),
        ] {
            let error = rejection_error(&found, &id);
            assert_eq!(error.status(), status, "{found:?}");
            assert!(error.0.detail.starts_with("host:n1: "), "{}", error.0.detail);
        }
    }

    #[test]
    fn semantics_17_unknown_outcome_explains_how_to_retry() {
        let error = ApiError::from(ProposeError::Unknown(ShardId(3)));
        assert_eq!(error.status(), StatusCode::SERVICE_UNAVAILABLE);
        assert!(error.0.detail.contains("shard 3") && error.0.detail.contains("Idempotency-Key"));
        let leader = Some(NodeId(2));
        let error = ApiError::from(ProposeError::NotLeader { shard: ShardId(3), leader });
        assert!(error.0.detail.contains("nothing was changed"), "{}", error.0.detail);
    }

    #[test]
    fn unavailable_shards_are_named_and_expired_cursor_is_410() {
        let error = ApiError::from(ReadError::Unavailable(vec![ShardId(3), ShardId(7)]));
        assert_eq!(error.status(), StatusCode::SERVICE_UNAVAILABLE);
        assert_eq!(
            error.0.detail,
            format!("shards 3, 7 do not respond; retry the request. {NO_QUORUM}")
        );
        for error in [ReadError::Gone, ReadError::ForeignCursor] {
            assert_eq!(ApiError::from(error).status(), StatusCode::GONE);
        }
    }
}
