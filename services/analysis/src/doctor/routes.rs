//! Finds resources whose alerts reach no one, because no route delivers them or they are muted for a long time.

use std::{sync::Arc, time::Instant};

use alerts::{Labels, Matchers, Route, Silence};
use analysis::rightsizing::quote;
use api_types::doctor::DoctorFixView;
use model::{HealthStatus, Millis, Resource, WallTime, maintenance::Maintenance};
use pager::Settings;

use super::check::{Outcome, TIMED_OUT, fix};

const HOUR: Millis = Millis::from_secs(3_600);
/// Muting for longer than this many hours is more likely forgotten than planned.
const MAX_MUTED_HOURS: u64 = 7 * 24;

/// The reason why an alert reaches no one, and its remedy.
type Obstacle = (String, DoctorFixView);

/// The routes, with the long silences and maintenance windows that are active.
pub(super) struct Routes {
    settings: Arc<Settings>,
    silences: Vec<(Matchers, Silence)>,
    windows: Vec<Maintenance>,
    now: WallTime,
}

impl Routes {
    pub(super) fn new(
        settings: Arc<Settings>,
        silences: Vec<Silence>,
        mut windows: Vec<Maintenance>,
        now: WallTime,
    ) -> Self {
        let is_long = |start: WallTime, end: WallTime| {
            (start..end).contains(&now) && end.since(start) > HOUR.times(MAX_MUTED_HOURS)
        };
        windows.retain(|one| is_long(one.starts_at, one.ends_at));
        let silences = silences.into_iter().filter(|one| is_long(one.starts_at, one.ends_at));
        let silences = silences.filter_map(|one| Some((one.compile().ok()?, one))).collect();
        Self { settings, silences, windows, now }
    }

    pub(super) fn examine(
        &self,
        resources: &[Arc<Resource>],
        is_team: bool,
        deadline: Instant,
    ) -> Outcome {
        let mut outcome = Outcome::of(resources.len(), "there are no resources");
        for (examined, one) in resources.iter().enumerate() {
            if Instant::now() > deadline {
                return Outcome { examined, gap: Some(TIMED_OUT.to_owned()), ..outcome };
            }
            let labels = self.settings.outage_labels(one);
            if let Some((detail, fix)) = self.maintenance(one).or_else(|| self.obstacle(&labels)) {
                outcome.add(Some(one.id()), one.id().as_str(), detail);
                outcome.fix.get_or_insert(fix);
            }
        }
        if !is_team {
            self.add_self_alerts(&mut outcome);
        }
        if self.settings.forwards() && outcome.affected == 0 {
            return Outcome::skipped(
                "alerts go to an external Alertmanager, whose routes are unknown",
            );
        }
        outcome
    }

    /// Alerts about the monitor have none of the resources' labels, so routes by team can miss them.
    fn add_self_alerts(&self, outcome: &mut Outcome) {
        let has_receiver = self.settings.why_no_one_is_notified().is_none();
        let obstacle = self.obstacle(&self.settings.self_alert_labels());
        if let Some((detail, fix)) = obstacle.filter(|_| has_receiver) {
            outcome.examined += 1;
            outcome.add(None, "Bellwether itself", detail);
            outcome.fix.get_or_insert(fix);
        }
    }

    fn maintenance(&self, resource: &Resource) -> Option<Obstacle> {
        (resource.status() == HealthStatus::Maintenance).then_some(())?;
        let covers = |one: &&Maintenance| one.covers(resource.id(), &resource.spec.labels);
        let Maintenance { name, ends_at, .. } = self.windows.iter().find(covers)?;
        let command = format!("bellwether maintenance delete {}", quote(name));
        let fix = fix("End the window, if the work is over.", Some(&command), None);
        Some((format!("the maintenance window {name} lasts until {ends_at}"), fix))
    }

    fn obstacle(&self, labels: &Labels) -> Option<Obstacle> {
        (!self.settings.forwards()).then_some(())?;
        self.silence(labels).or_else(|| self.route(labels))
    }

    fn silence(&self, labels: &Labels) -> Option<Obstacle> {
        let (_, silence) = self.silences.iter().find(|(matchers, _)| matchers.matches(labels))?;
        let command = format!("bellwether silence delete {}", quote(&silence.id));
        let fix = fix("Expire the silence, if it is no longer needed.", Some(&command), None);
        Some((format!("silenced until {}", silence.ends_at), fix))
    }

    fn route(&self, labels: &Labels) -> Option<Obstacle> {
        let mut routes = delivering(&self.settings, labels).peekable();
        let reason = if routes.peek().is_none() {
            let reason = self.settings.why_no_one_is_notified();
            reason.unwrap_or("no matching route has a receiver with an integration")
        } else {
            routes.all(|route| self.is_muted(route)).then_some(())?;
            "time intervals mute its routes for all of the next 7 days"
        };
        Some((reason.to_owned(), self.add_receiver()))
    }

    fn is_muted(&self, route: &Route) -> bool {
        let mut times = (0..MAX_MUTED_HOURS).map(|hour| self.now.plus(HOUR.times(hour)));
        times.all(|time| !self.settings.dispatch.routing.muted_by(route, time).is_empty())
    }

    /// The command has no example URL, because a pasted one would send alerts to a stranger.
    fn add_receiver(&self) -> DoctorFixView {
        let receivers = &self.settings.dispatch.receivers;
        let numbered = (2..=receivers.len() + 1).map(|number| format!("ops-{number}"));
        let mut names = ["ops".to_owned()].into_iter().chain(numbered);
        let name = names.find(|name| !receivers.contains_key(name)).unwrap_or_default();
        let text = "Correct the routes, or add a receiver for all incidents: run this, enter a webhook or ntfy URL, and press Ctrl-D.";
        fix(text, Some(&format!("bellwether receiver create {name} -")), None)
    }
}

/// Returns the routes that send an alert to a receiver with an integration.
pub(super) fn delivering<'a>(
    settings: &'a Settings,
    labels: &'a Labels,
) -> impl Iterator<Item = &'a Route> {
    let routes = settings.dispatch.routing.matching(labels);
    routes.filter(|route| !settings.dispatch.discards(&route.receiver))
}
