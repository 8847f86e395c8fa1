//! Sends a test message through a receiver's integrations. It bypasses routes and silences, and is not retried.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use alerts::{
    Alert, Channel, NAME, Notification, Now, Outcome, Person, Polling, Progress, Purpose, Receipt,
    Scope, labels,
};
use futures_util::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use crate::{
    AlertingError, FOLLOW_UP_RULES, Pager, ReceiverError, Settings, Shared, last_delivery, polls,
    send::attempt,
};

/// Time for which a call or text message is polled. With the attempt, it fits into the 30 s that clients wait.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(12);
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Users choose the number that a test calls, and the operators pay for it.
const MAX_CONTACT_TESTS: usize = 10;
const CONTACT_TEST_PERIOD: Duration = Duration::from_secs(3_600);

/// The users who have tested a contact method on this node within the period, oldest first.
#[derive(Default)]
pub(crate) struct RecentTests(VecDeque<(Instant, String)>);

impl RecentTests {
    fn admit(&mut self, user: &str, now: Instant) -> Result<(), AlertingError> {
        self.0.retain(|(at, _)| now.duration_since(*at) < CONTACT_TEST_PERIOD);
        if self.0.iter().filter(|(_, name)| name == user).count() >= MAX_CONTACT_TESTS {
            let detail =
                format!("you have sent {MAX_CONTACT_TESTS} tests within an hour; retry later");
            return Err(AlertingError::LimitReached(detail));
        }
        self.0.push_back((now, user.to_owned()));
        Ok(())
    }
}

impl Pager {
    /// Tests a receiver, or the one on call for a schedule. Returns each integration's name, and its error if it failed.
    ///
    /// # Errors
    ///
    /// Fails if there is nothing to send to, or too many tests are running.
    pub async fn test_receiver(
        &self,
        name: &str,
    ) -> Result<Vec<(String, Option<String>)>, ReceiverError> {
        let settings = self.latest_settings().await?;
        let scope = settings.dispatch.scope_of(name).clone();
        let name = settings.dispatch.escalation.receiver(name, self.0.shards.now()).to_owned();
        if settings.dispatch.escalation.people().any(|person| person.receiver == name) {
            settings.dispatch.reach(&name, &scope).map_err(ReceiverError::Conflict)?;
        }
        if settings.dispatch.contacts_only.contains(&name) {
            return Err(ReceiverError::Conflict(format!(
                "the receiver {name} carries only contact methods; test one with `bellwether user contact test`"
            )));
        }
        self.send_test(settings, name).await
    }

    /// Tests a contact method of a user. Returns the error if it failed.
    ///
    /// # Errors
    ///
    /// Fails if the user has no such contact method, or has sent too many tests.
    pub async fn test_contact(
        &self,
        user: &str,
        name: &str,
    ) -> Result<Option<String>, ReceiverError> {
        let latest = self.latest_settings().await?;
        let contact = latest.contacts_of(user).iter().find(|contact| contact.name == name);
        let contact = contact.ok_or_else(|| {
            ReceiverError::NotFound(format!("you have no contact method {name:?}"))
        })?;
        if let Err((_, reason)) = latest.check_contact(contact) {
            return Ok(Some(reason));
        }
        self.0.contact_tests.lock().admit(user, Instant::now())?;
        // The user may be in no schedule yet, and then has no receiver.
        let receiver = format!("{}{user} ({name})", Person::PREFIX);
        let person = Person { user: user.to_owned(), scope: Scope::ALL, receiver };
        let mut settings = Settings::clone(&latest);
        settings.add_person(&person, std::slice::from_ref(contact));
        let outcomes = self.send_test(Arc::new(settings), person.receiver).await?;
        Ok(outcomes.into_iter().find_map(|(_, error)| error))
    }

    async fn send_test(
        &self,
        settings: Arc<Settings>,
        name: String,
    ) -> Result<Vec<(String, Option<String>)>, ReceiverError> {
        let busy =
            |_| AlertingError::LimitReached("other tests are still running; retry".to_owned());
        let permit = Arc::clone(&self.0.tests).try_acquire_owned().map_err(busy)?;
        let shared = Arc::clone(&self.0);
        let channels = settings.dispatch.receivers.get(&name).cloned();
        let channels = channels.ok_or_else(|| ReceiverError::not_found(&name, &settings))?;
        if channels.is_empty() {
            return Err(ReceiverError::Conflict(format!(
                "the receiver {name} has no integrations; add one, such as `webhook_configs`"
            )));
        }
        // A separate task, so that a disconnecting client cannot leave a test incident open.
        let sent = self.0.handle.spawn(async move {
            let _permit = permit;
            let receipts =
                join_all(channels.iter().map(|one| test(&shared, &settings, &name, one))).await;
            if !settings.is_person(&name) {
                last_delivery::save(&shared.shards, &settings, &receipts).await;
            }
            receipts
        });
        let receipts = sent.await.map_err(|error| AlertingError::Unavailable(error.to_string()))?;
        Ok(receipts
            .into_iter()
            .map(|one| (one.channel, one.outcome.error().map(str::to_owned)))
            .collect())
    }
}

async fn test(
    shared: &Shared,
    settings: &Arc<Settings>,
    receiver: &str,
    channel: &Channel,
) -> Receipt {
    let id = uuid::Uuid::new_v4().simple().to_string();
    let now = Some(Now { wall: shared.shards.now(), ..Now::default() });
    let mut alert = Alert::default();
    alert.labels = labels([(NAME, receivers::TEST_ALERT_NAME), ("severity", "info")]);
    alert.annotations =
        labels([("summary", format!("Test message from Bellwether to {receiver}"))]);
    alert.link = format!("{}/ui/receivers", settings.external_url);
    (alert.active, alert.fired) = (now, now);
    let firing = Notification::standalone(&id, receiver, &channel.name, alert.clone());
    let receipt = firing.receipt.clone();
    let delivery = attempt(shared, settings, firing.clone(), None).await;
    if delivery.outcome != Outcome::Sent {
        return receipt.with_outcome(delivery.outcome);
    }

    let mut poll = Notification { purpose: Purpose::Poll, ..firing };
    poll.service.id.clone_from(&delivery.service_id);
    let can_poll = poll.service.id.is_some() && shared.shards.rules_version() >= FOLLOW_UP_RULES;
    let failure = match channel.polling.filter(|_| can_poll) {
        Some(Polling::Delivery) => {
            let polling = Box::pin(delivery_failure(shared, settings, poll));
            timeout(DELIVERY_TIMEOUT, polling).await.ok().flatten()
        }
        Some(Polling::Acknowledgement) if channel.kind() == "pagerduty" => {
            token_failure(shared, settings, poll).await
        }
        Some(Polling::Acknowledgement) | None => None,
    };

    let mut outcome = Outcome::Sent;
    // incident.io opens one alert for each of ours, instead of one incident for the group.
    if channel.opens_incidents || channel.kind() == "incidentio" {
        (alert.active, alert.ended) = (None, now);
        let mut resolved = Notification::standalone(&id, receiver, &channel.name, alert);
        resolved.service.id = delivery.service_id;
        outcome = attempt(shared, settings, resolved, None).await.outcome;
    }
    receipt.with_outcome(failure.map_or(outcome, Outcome::Refused))
}

/// Polls a call or text message until it ends. Returns the reason if the service reports that it has failed.
async fn delivery_failure(
    shared: &Shared,
    settings: &Arc<Settings>,
    poll: Notification,
) -> Option<String> {
    loop {
        sleep(POLL_INTERVAL).await;
        match polls::read(shared, settings, poll.clone()).await {
            Ok(Progress::Pending) => {}
            Ok(Progress::Failed(reason)) => return Some(reason),
            Ok(_) | Err(_) => return None,
        }
    }
}

/// Tests a credential that serves only for polls, and would otherwise first be used in an outage.
async fn token_failure(
    shared: &Shared,
    settings: &Arc<Settings>,
    poll: Notification,
) -> Option<String> {
    let outcome = polls::read(shared, settings, poll).await.err()?;
    Some(format!("the alert was sent, but `rest_token` does not work: {}", outcome.error()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_user_has_a_number_of_tests_per_period() {
        let start = Instant::now();
        let mut recent = RecentTests::default();
        assert!((0..MAX_CONTACT_TESTS).all(|_| recent.admit("ann", start).is_ok()));
        assert!(recent.admit("ann", start).is_err());
        assert!(recent.admit("bob", start).is_ok());
        assert!(recent.admit("ann", start + CONTACT_TEST_PERIOD).is_ok());
    }
}
