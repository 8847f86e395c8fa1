//! Passes pushed samples to the store while their sender waits. The sender has a queue and retries, so this does not.
//!
//! Invariant: a sample counts as accepted only after the store has accepted it.

use std::sync::Arc;

use series::{Admission, Batch};
use tokio::time::timeout;

use crate::{
    Shared, Unavailable,
    forward::{Bisection, Messages, Rejection, SendOutcome, Splits, WriteRequest},
    settings::RemoteWriteTarget,
};

impl Shared {
    /// Sends batches that `admission` has accepted, and adds what the store rejects to it.
    pub(crate) async fn relay(
        self: &Arc<Self>,
        batches: Vec<Batch>,
        admission: &mut Admission,
    ) -> Result<(), Unavailable> {
        let receiver = self.current_settings().external_receiver().cloned().map(Arc::new);
        let receiver = receiver.ok_or_else(|| not_stored("it is no longer configured"))?;
        let target = Arc::clone(&receiver);
        let encode = move |shared: &Self| {
            let mut messages = Messages::default();
            let now = shared.now();
            for entry in batches.iter().flat_map(Batch::entries) {
                messages.push(&target, &entry, false, now);
            }
            messages
        };
        let messages = self.blocking(encode).await?;
        for message in messages.old.iter().chain(&messages.current) {
            let mut bisection = Bisection::new(message.entries());
            while let Some(part) = bisection.next_part() {
                let body = message.part(part.clone());
                let Some(rejection) = self.relay_body(&receiver, body).await? else { continue };
                if let Some(count) = bisection.reject(part, &rejection, Splits::EXTERNAL) {
                    admission.samples = admission.samples.saturating_sub(count);
                    admission.reject(count, "the external store has rejected samples", || {
                        rejection.reason
                    });
                }
            }
        }
        Ok(())
    }

    /// Returns the reason for a rejection.
    pub(crate) async fn relay_body(
        self: &Arc<Self>,
        receiver: &Arc<RemoteWriteTarget>,
        body: Vec<u8>,
    ) -> Result<Option<Rejection>, Unavailable> {
        let request = WriteRequest { receiver: Arc::clone(receiver), body };
        let sending = Box::pin(self.external.route.send(self, &request));
        let sent = timeout(receiver.timeout.as_duration(), sending).await;
        match sent.unwrap_or_else(|_| Err("it does not respond".to_owned().into())) {
            Ok(SendOutcome::Accepted) => {
                self.external.recent.lock().push(request.body);
                Ok(None)
            }
            Ok(SendOutcome::Rejected(rejection)) => Ok(Some(rejection)),
            Ok(SendOutcome::Retry(reason, _)) => Err(not_stored(&reason)),
            Err(error) => {
                self.external.recent.lock().mark_unconfirmed();
                Err(not_stored(&error.to_string()))
            }
        }
    }
}

fn not_stored(reason: &str) -> Unavailable {
    Unavailable(format!(
        "the external store has not confirmed the samples: {reason}; send them again"
    ))
}
