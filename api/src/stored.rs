//! Get, put and delete for any stored object, with `ETag` and `If-Match`, limits and the audit log.
//!
//! A feature declares one [`StoredObjects`], and its handlers convert between the stored type and their API types.
//! `dashboards.rs` is an example.

use axum::http::{HeaderName, header::ETAG};
use configuration::{Error, Precondition};
use raft::AuditRecord;
use serde_json::Value;
use store::{Collection, Edit, EditError, LimitError, Record};

use crate::{
    access::Object,
    error::{ApiError, Kind},
    objects::precondition::Expected,
    state::ApiState,
};

/// A collection as the API presents it.
pub(crate) struct StoredObjects<T: 'static> {
    pub(crate) collection: Collection<T>,
    /// The name of one object in messages, such as `dashboard`.
    pub(crate) noun: &'static str,
    /// Returns an object as the audit log shows it, which must be without secrets.
    pub(crate) audited: fn(&T) -> Value,
}

/// The response header with an object's version.
pub(crate) type ETag = [(HeaderName, String); 1];

impl<T> StoredObjects<T> {
    /// Returns an object with its version. It reads this node's replica, so that it also works without a quorum.
    pub(crate) fn get(&'static self, api: &ApiState, name: &str) -> Result<(String, T), ApiError> {
        let record = self.collection.record(api.shards(), name);
        let record = record.ok_or_else(|| self.not_found(name))?;
        Ok((record.version(), record.decode()?))
    }

    /// Creates or replaces an object, and returns its version. `body` is the request's, which may name a version.
    pub(crate) async fn put(
        &'static self,
        api: &ApiState,
        name: &str,
        (expected, body): (&Expected, &Value),
        value: &T,
    ) -> Result<String, ApiError> {
        let after = self.collection.encode(name, value);
        // The size of the object itself needs no quorum to be rejected.
        after.check_limits([]).map_err(|limit| self.limit_error(limit))?;
        let edit = self.collection.edit(api.shards(), name).await?;
        let audit = self.audit_record(api, name, edit.before(), Some(value));
        let stored = store(edit, &expected.precondition(Some(body))?, Some(&after), audit).await;
        stored.map_err(|error| self.edit_error(name, expected, error))?;
        Ok(after.version())
    }

    /// Deletes an object, even one that this node cannot decode.
    pub(crate) async fn delete(
        &'static self,
        api: &ApiState,
        name: &str,
        expected: &Expected,
    ) -> Result<(), ApiError> {
        let edit = self.collection.edit(api.shards(), name).await?;
        let before = edit.before().ok_or_else(|| self.not_found(name))?;
        let audit = self.audit_record(api, name, Some(before), None);
        let deleted = store(edit, &expected.precondition(None)?, None, audit).await;
        deleted.map_err(|error| self.edit_error(name, expected, error))
    }

    fn audit_record(
        &self,
        api: &ApiState,
        name: &str,
        before: Option<&Record<T>>,
        after: Option<&T>,
    ) -> Option<AuditRecord> {
        let before = before.and_then(|record| record.decode().ok());
        api.audit_record(Object {
            name,
            before: before.as_ref().map_or(Value::Null, self.audited),
            after: after.map_or(Value::Null, self.audited),
        })
    }

    fn not_found(&self, name: &str) -> ApiError {
        ApiError::new(Kind::NotFound, format!("there is no {} {name}", self.noun))
    }

    fn edit_error(&self, name: &str, expected: &Expected, error: EditError) -> ApiError {
        match error {
            EditError::Modified => expected.error(Error::Modified(format!(
                "the {} {name} was modified since it was read; reload it",
                self.noun
            ))),
            EditError::Limit(limit) => self.limit_error(limit),
            EditError::Audit(error) => error.into(),
            EditError::Propose(error) => error.into(),
        }
    }

    fn limit_error(&self, limit: LimitError) -> ApiError {
        let noun = self.noun;
        let detail = match limit {
            LimitError::RecordBytes(max) => {
                format!("a {noun} may have at most {max} bytes; split it")
            }
            LimitError::Records(max) => {
                format!("the limit of {max} {noun}s is reached; delete one")
            }
            LimitError::TotalBytes(max) => {
                format!("all {noun}s together may have at most {max} bytes; delete one")
            }
        };
        ApiError::new(Kind::Unprocessable, detail)
    }
}

async fn store<T>(
    edit: Edit<T>,
    precondition: &Precondition,
    after: Option<&Record<T>>,
    audit: Option<AuditRecord>,
) -> Result<(), EditError> {
    let version = edit.before().map(Record::version);
    match precondition {
        Precondition::None => edit.overwrite(after, audit).await,
        Precondition::Absent if version.is_none() => edit.swap(after, audit).await,
        Precondition::Version(wanted) if version.as_ref() == Some(wanted) => {
            edit.swap(after, audit).await
        }
        Precondition::Absent | Precondition::Version(_) => Err(EditError::Modified),
    }
}

pub(crate) fn etag(version: &str) -> ETag {
    [(ETAG, format!("\"{version}\""))]
}
