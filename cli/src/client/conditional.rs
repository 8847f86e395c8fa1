//! Conditional writes, which never overwrite another client's declaration and are never applied twice.

use reqwest::{
    Method, RequestBuilder,
    header::{IF_MATCH, IF_NONE_MATCH},
};
use serde_json::Value;

use super::{Client, IDEMPOTENCY_KEY, JsonResponse, Query, REQUEST_TIMEOUT, RESOURCES, query_of};
use crate::error::CliError;

impl Client {
    /// Sends a POST that the node ignores if it has already applied one with this idempotency key.
    pub(crate) async fn create_once(
        &self,
        path: &[&str],
        body: &Value,
        key: &str,
    ) -> Result<JsonResponse, CliError> {
        let complete = |request: RequestBuilder| {
            request.timeout(REQUEST_TIMEOUT).header(IDEMPOTENCY_KEY, key).json(body)
        };
        let url = self.url(path, &[], &Query::new());
        self.read(self.follow_redirects(&self.http, &Method::POST, url, complete).await?).await
    }

    /// Declares a resource, unless one with this id exists. Its hidden values are those of the resource `clone_of`.
    pub(crate) async fn create_resource(
        &self,
        id: &str,
        declaration: &Value,
        clone_of: Option<&str>,
    ) -> Result<JsonResponse, CliError> {
        let complete = |request: RequestBuilder| {
            request.timeout(REQUEST_TIMEOUT).header(IF_NONE_MATCH, "*").json(declaration)
        };
        let url =
            self.url(&RESOURCES, &[id], &query_of([("clone_of", clone_of.map(str::to_owned))]));
        self.send_with(&self.http, &Method::PUT, &url, complete).await
    }

    /// Reads a resource, changes it and writes it back.
    pub(crate) async fn modify_resource(
        &self,
        id: &str,
        change: impl FnOnce(&mut Value),
    ) -> Result<JsonResponse, CliError> {
        let mut resource = self.get(&RESOURCES, &[id], &Query::new()).await?.body;
        let generation = resource["generation"].to_string();
        change(&mut resource);
        self.replace_resource(id, &generation, &resource).await
    }

    /// Replaces the declaration of a resource, if it still has this generation.
    pub(crate) async fn replace_resource(
        &self,
        id: &str,
        generation: &str,
        declaration: &Value,
    ) -> Result<JsonResponse, CliError> {
        // A write compares only the generation of the tag (SEMANTICS 14).
        let tag = format!("\"g{generation}.r0\"");
        let complete = |request: RequestBuilder| {
            request.timeout(REQUEST_TIMEOUT).header(IF_MATCH, &tag).json(declaration)
        };
        let url = self.url(&RESOURCES, &[id], &Query::new());
        self.send_with(&self.http, &Method::PUT, &url, complete).await
    }
}
