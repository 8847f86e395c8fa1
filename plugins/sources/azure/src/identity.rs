//! Authentication with Azure. The SDK has no credential chain for production use, so this module chooses one method.

use std::sync::Arc;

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
use cloud::{CallError, Credential, ErrorClass, Http, json::with_endpoint};
use reqwest::Url;

/// The configured identity; environment variables supply missing values.
#[derive(Debug, Clone, Default)]
pub(crate) struct Identity {
    pub(crate) method: Option<String>,
    pub(crate) tenant: Option<String>,
    pub(crate) client: Option<String>,
    pub(crate) secret: Option<Credential>,
}

/// Makes the SDK use the source's HTTP client.
#[derive(Debug, Clone)]
pub(crate) struct SdkTransport {
    pub(crate) http: Http,
    pub(crate) endpoint: Option<Url>,
}

impl Identity {
    /// Builds the credential, reading the secret again each time.
    pub(crate) fn credential(
        &self,
        sdk_transport: &SdkTransport,
    ) -> Result<Arc<dyn TokenCredential>, CallError> {
        let client_options = ClientOptions {
            transport: Some(Transport::new(Arc::new(sdk_transport.clone()))),
            retry: RetryOptions::none(),
            ..ClientOptions::default()
        };
        let tenant_id = self.tenant.clone().or_else(|| env_var("AZURE_TENANT_ID"));
        let client_id = self.client.clone().or_else(|| env_var("AZURE_CLIENT_ID"));
        let made: Result<Arc<dyn TokenCredential>, _> = match self.method() {
            "secret" => {
                let (tenant, client) = tenant_id.zip(client_id).ok_or_else(|| {
                    no_credentials("a client secret requires `tenant_id` and `client_id`")
                })?;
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
        made.map_err(|error| self.token_error(&error))
    }

    /// Converts an error from a token request.
    pub(crate) fn token_error(&self, error: &azure_core::Error) -> CallError {
        let (words, what) =
            (error.to_string(), format!("cannot get a token for `identity: {}`", self.method()));
        // Entra ID errors start with an AADSTS code, followed by text that names the application.
        match words.find("AADSTS") {
            Some(at) => CallError::from_api(ErrorClass::Denied, &what, &words[at..]),
            None => CallError::from_error(ErrorClass::NoCredentials, &what, error),
        }
    }

    fn method(&self) -> &str {
        match &self.method {
            Some(method) => method,
            None if self.secret.is_some() || env_var("AZURE_CLIENT_SECRET").is_some() => "secret",
            None if env_var("AZURE_FEDERATED_TOKEN_FILE").is_some() => "workload",
            None => "managed",
        }
    }

    fn secret(&self) -> Result<String, CallError> {
        let Some(secret) = &self.secret else {
            return env_var("AZURE_CLIENT_SECRET").ok_or_else(|| {
                no_credentials("set `client_secret`, `client_secret_file` or AZURE_CLIENT_SECRET")
            });
        };
        let read = secret.value().and_then(|value| value.read_blocking());
        let read = read.map_err(|reason| no_credentials(&reason))?;
        let text = std::str::from_utf8(&read)
            .map_err(|_| no_credentials(&format!("{secret} is not valid UTF-8")))?;
        Ok(text.trim().to_owned())
    }
}

fn env_var(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

fn no_credentials(what: &str) -> CallError {
    CallError::new(ErrorClass::NoCredentials, format!("no credentials: {what}"))
}

#[async_trait]
impl HttpClient for SdkTransport {
    async fn execute_request(&self, request: &Request) -> azure_core::Result<AsyncRawResponse> {
        let failed = |reason: &dyn std::fmt::Display| {
            azure_core::Error::with_message(ErrorKind::Other, reason.to_string())
        };
        let method = request.method().as_str().parse().map_err(|error| failed(&error))?;
        let mut sent =
            self.http.request(method, with_endpoint(request.url().clone(), self.endpoint.as_ref()));
        sent = request
            .headers()
            .iter()
            .fold(sent, |sent, (name, value)| sent.header(name.as_str(), value.as_str()));
        if let Body::Bytes(bytes) = request.body() {
            sent = sent.body(bytes.clone());
        }
        let reply = self.http.send(sent).await;
        let reply = reply.map_err(|trouble| azure_core::Error::new(ErrorKind::Other, trouble))?;
        Ok(AsyncRawResponse::from_bytes(reply.status.into(), Headers::new(), reply.body))
    }
}
