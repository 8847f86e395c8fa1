//! Reads selected elements of a large EC2 response. The SDK still builds and signs the request and decodes errors, but
//! its own decoder is not optimised, and builds several kilobytes for each instance.

use std::{error::Error, sync::Arc};

use aws_config::SdkConfig;
use aws_sdk_sts::error::{ProvideErrorMetadata, SdkError};
use aws_smithy_runtime_api::client::orchestrator::HttpResponse;
use cloud::{
    CallError, Caller,
    xml::{Item, decode},
};

use crate::{session::Session, transport::SdkTransport, zones::EC2};

/// Like [`Session::call`]. Returns the items of one page, and the token of the next.
pub(crate) async fn page<T: Item, O, E, F>(
    session: &Session,
    caller: &Caller,
    send: impl Fn(&SdkConfig) -> F,
) -> Result<(Vec<T>, Option<String>), CallError>
where
    E: ProvideErrorMetadata + Error + 'static,
    F: Future<Output = Result<O, SdkError<E, HttpResponse>>>,
{
    let body = Arc::default();
    let transport = SdkTransport { raw_body: Some(Arc::clone(&body)), ..session.transport.clone() };
    let send =
        |config: &SdkConfig| send(&config.to_builder().http_client(transport.clone()).build());
    session.call(caller, (EC2, T::ACTION), send).await?;
    decode(&body.lock()).map_err(|error| error.context(T::ACTION).context(EC2.name))
}
