//! Authentication with Azure. The SDK has no credential chain for production use, so this module chooses one method.

use std::{path::PathBuf, sync::Arc};

use async_trait::async_trait;
use azure_core::{
    credentials::TokenCredential,
    error::ErrorKind,
    http::{
        AsyncRawResponse, Body, ClientOptions, HttpClient, Request, RetryOptions, Transport,
        headers::Headers,
    },
};
use azure_identity::{
    AzureCliCredential, AzureCliCredentialOptions, ClientAssertionCredentialOptions,
    ClientSecretCredential, ClientSecretCredentialOptions, ManagedIdentityCredential,
    ManagedIdentityCredentialOptions, UserAssignedId, WorkloadIdentityCredential,
    WorkloadIdentityCredentialOptions,
};
use cloud::{Cause, Http, Trouble, json::redirected};
use reqwest::Url;

/// The configured identity; environment variables supply missing values.
#[derive(Debug, Clone, Default)]
pub(crate) struct Identity {
    pub(crate) sort: Option<String>,
    pub(crate) tenant: Option<String>,
    pub(crate) client: Option<String>,
    pub(crate) secret_file: Option<PathBuf>,
}

/// Makes the SDK use the source's HTTP client.
#[derive(Debug, Clone)]
pub(crate) struct Wire {
    pub(crate) http: Http,
    pub(crate) endpoint: Option<Url>,
}

impl Identity {
    /// Builds the credential, reading the secret again each time.
    pub(crate) fn credential(&self, wire: &Wire) -> Result<Arc<dyn TokenCredential>, Trouble> {
        let client_options = ClientOptions {
            transport: Some(Transport::new(Arc::new(wire.clone()))),
            retry: RetryOptions::none(),
            ..ClientOptions::default()
        };
        let tenant_id = self.tenant.clone().or_else(|| variable("AZURE_TENANT_ID"));
        let client_id = self.client.clone().or_else(|| variable("AZURE_CLIENT_ID"));
        let made: Result<Arc<dyn TokenCredential>, _> = match self.sort() {
            "secret" => {
                let (tenant, client) = tenant_id
                    .zip(client_id)
                    .ok_or_else(|| lacks("a client secret requires `tenant_id` and `client_id`"))?;
                let options = ClientSecretCredentialOptions { client_options };
                ClientSecretCredential::new(&tenant, client, self.secret()?.into(), Some(options))
                    .map(|made| made as _)
            }
            "workload" => {
                let credential_options = ClientAssertionCredentialOptions { client_options };
                let options = WorkloadIdentityCredentialOptions {
                    credential_options,
                    client_id,
                    tenant_id,
                    token_file_path: None,
                };
                WorkloadIdentityCredential::new(Some(options)).map(|made| made as _)
            }
            "cli" => AzureCliCredential::new(Some(AzureCliCredentialOptions {
                tenant_id,
                ..Default::default()
            }))
            .map(|made| made as _),
            _ => {
                let options = ManagedIdentityCredentialOptions {
                    user_assigned_id: client_id.map(UserAssignedId::ClientId),
                    client_options,
                };
                ManagedIdentityCredential::new(Some(options)).map(|made| made as _)
            }
        };
        made.map_err(|error| self.refused(&error))
    }

    /// Converts an error from a token request.
    pub(crate) fn refused(&self, error: &azure_core::Error) -> Trouble {
        let (words, what) =
            (error.to_string(), format!("cannot get a token for `identity: {}`", self.sort()));
        // Entra ID errors start with an AADSTS code, followed by text that names the application.
        match words.find("AADSTS") {
            Some(at) => Trouble::said(Cause::Denied, &what, &words[at..]),
            None => Trouble::of(Cause::Denied, &what, error),
        }
    }

    fn sort(&self) -> &str {
        match &self.sort {
            Some(sort) => sort,
            None if self.secret_file.is_some() || variable("AZURE_CLIENT_SECRET").is_some() => {
                "secret"
            }
            None if variable("AZURE_FEDERATED_TOKEN_FILE").is_some() => "workload",
            None => "managed",
        }
    }

    fn secret(&self) -> Result<String, Trouble> {
        let Some(file) = &self.secret_file else {
            return variable("AZURE_CLIENT_SECRET").ok_or_else(|| {
                lacks("set `client_secret`, `client_secret_file` or AZURE_CLIENT_SECRET")
            });
        };
        let read = std::fs::read_to_string(file)
            .map_err(|error| lacks(&format!("{} cannot be read: {error}", file.display())))?;
        Ok(read.trim_start_matches('\u{feff}').trim().to_owned())
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

fn lacks(what: &str) -> Trouble {
    Trouble::new(Cause::Denied, format!("no credentials: {what}"))
}

#[async_trait]
impl HttpClient for Wire {
    async fn execute_request(&self, request: &Request) -> azure_core::Result<AsyncRawResponse> {
        let failed = |why: &dyn std::fmt::Display| {
            azure_core::Error::with_message(ErrorKind::Other, why.to_string())
        };
        let method = request.method().as_str().parse().map_err(|error| failed(&error))?;
        let mut sent =
            self.http.request(method, redirected(request.url().clone(), self.endpoint.as_ref()));
        sent = request
            .headers()
            .iter()
            .fold(sent, |sent, (name, value)| sent.header(name.as_str(), value.as_str()));
        if let Body::Bytes(bytes) = request.body() {
            sent = sent.body(bytes.clone());
        }
        let reply = self.http.send(sent).await.map_err(|trouble| failed(&trouble))?;
        Ok(AsyncRawResponse::from_bytes(reply.status.into(), Headers::new(), reply.body))
    }
}
