//! The reasons for which an alert is muted, as [`crate::Muter`] returns them.
//!
//! Invariant: a reason can be described after its silence, window or inhibiting alert is gone. Their matchers and labels
//! can be large, so they are not copied, and a team sees the details of silences and alerts only while those exist.

use std::sync::Arc;

use model::WallTime;
use serde::{Deserialize, Serialize};

use crate::{Downtime, Fingerprint, NamedReceiver, Reader, Suppression};

/// Maximum number of silences that the description of a mute names.
const MAX_NAMED_SILENCES: usize = 3;

/// All reasons for which an alert is muted. It has none if the alert is notified as usual.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Mute(pub(crate) Vec<MuteReason>);

/// One reason for which an alert is muted. Timelines store these.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MuteReason {
    /// Its resource or scrape target is paused or in maintenance.
    Downtime(Downtime),
    /// The origin that raises it has suppressed it, as for a root cause.
    Suppressed(Suppression),
    /// It comes from a backup, and awaits new evidence.
    Restored,
    /// Another alert inhibits it.
    Inhibited(NamedAlert),
    /// A silence matches it.
    Silenced(Arc<NamedSilence>),
    /// The receiver of the route gets another alert for the same cause.
    Covered(NamedReceiver),
    /// Time intervals mute the route.
    TimeInterval {
        /// The receiver of the route.
        to: NamedReceiver,
        /// The names of the intervals.
        names: Vec<String>,
        /// The position of the route in the current configuration.
        route: usize,
    },
    /// A person has acknowledged it. This stops only repeats and escalation.
    Acknowledged {
        /// That person.
        by: String,
        /// The end of a limited acknowledgement.
        until: Option<WallTime>,
    },
}

/// An alert that inhibits another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedAlert {
    /// Its id.
    pub id: Fingerprint,
    pub(crate) name: String,
    pub(crate) resource: Option<String>,
}

/// A silence, without its matchers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedSilence {
    /// Its id.
    pub id: String,
    /// Its start.
    pub since: WallTime,
    /// Its end.
    pub until: WallTime,
    pub(crate) by: String,
    pub(crate) comment: String,
}

/// The class of a [`MuteReason`] that users see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MuteKind {
    /// A paused resource.
    Pause,
    /// Planned downtime.
    Maintenance,
    /// A silence.
    Silence,
    /// An acknowledgement.
    Acknowledgement,
    /// An inhibit rule.
    Inhibition,
    /// A route's time intervals.
    TimeInterval,
    /// Another alert is sent for the same cause.
    RootCause,
    /// Any other reason, such as a restore.
    Other,
}

/// A mute as lists show it to one reader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MuteSummary {
    /// The kind of the reason that lasts longest.
    pub kind: MuteKind,
    /// The description of the reasons.
    pub text: String,
    /// The end of the reason that lasts longest, if that is known.
    pub until: Option<WallTime>,
}

impl Mute {
    /// Returns the reasons.
    #[must_use]
    pub fn reasons(&self) -> &[MuteReason] {
        &self.0
    }

    /// True if no firing notification is sent. For an alert that is only acknowledged, the first one still is.
    #[must_use]
    pub fn withholds(&self) -> bool {
        self.0.iter().any(MuteReason::withholds)
    }

    /// Returns the reasons that decide: an acknowledgement does only if it is the sole one.
    pub(crate) fn decisive(&self) -> impl Iterator<Item = &MuteReason> {
        let withholds = self.withholds();
        self.0.iter().filter(move |reason| reason.withholds() == withholds)
    }

    /// Returns the reasons that a description names.
    pub(crate) fn abridged(&self) -> Self {
        let mut silences = 0;
        let named = self.decisive().filter(|reason| {
            let is_silence = matches!(reason, MuteReason::Silenced(_));
            silences += usize::from(is_silence);
            !is_silence || silences <= MAX_NAMED_SILENCES
        });
        Self(named.cloned().collect())
    }

    pub(crate) fn render(&self, reader: Reader<'_>) -> String {
        let texts: Vec<_> = self.abridged().0.iter().map(|reason| reason.render(reader)).collect();
        texts.join("; ")
    }
}

impl MuteReason {
    /// See [`Mute::withholds`].
    #[must_use]
    pub fn withholds(&self) -> bool {
        !matches!(self, Self::Acknowledged { .. })
    }

    /// Returns its class.
    #[must_use]
    pub fn kind(&self) -> MuteKind {
        match self {
            Self::Downtime(downtime) if downtime.is_pause() => MuteKind::Pause,
            Self::Downtime(_) | Self::Suppressed(Suppression::Maintenance) => MuteKind::Maintenance,
            Self::Restored | Self::Suppressed(Suppression::Other(_)) => MuteKind::Other,
            Self::Suppressed(_) | Self::Covered(_) => MuteKind::RootCause,
            Self::Inhibited(_) => MuteKind::Inhibition,
            Self::Silenced(_) => MuteKind::Silence,
            Self::TimeInterval { .. } => MuteKind::TimeInterval,
            Self::Acknowledged { .. } => MuteKind::Acknowledgement,
        }
    }

    /// Describes it, without the names of objects outside the reader's scope.
    #[must_use]
    pub fn render(&self, reader: Reader<'_>) -> String {
        match self {
            Self::Downtime(downtime) => downtime.describe().to_owned(),
            Self::Suppressed(suppression) => suppression.render(reader),
            Self::Restored => {
                "it comes from a backup, and no new result has confirmed it yet".to_owned()
            }
            Self::Inhibited(alert) => alert.render(reader),
            Self::Silenced(silence) => silence.render(reader),
            Self::Covered(to) => {
                format!("{} gets another alert for the same cause", reader.receiver(to))
            }
            Self::TimeInterval { to, names, .. } if reader.knows_receiver(&to.scope) => {
                format!("muted by the time interval {}", names.join(", "))
            }
            Self::TimeInterval { .. } => "muted by a time interval".to_owned(),
            Self::Acknowledged { by, .. } => format!("acknowledged by {by}"),
        }
    }
}

impl NamedAlert {
    fn render(&self, reader: Reader<'_>) -> String {
        let Self { id, name, resource } = self;
        match reader.sees_alert(*id) {
            Some(true) => {
                let resource = resource.as_ref().map(|id| format!(" of {}", reader.quote(id)));
                format!("inhibited by {name}{} (alert {id})", resource.unwrap_or_default())
            }
            Some(false) => "inhibited by an alert outside your scope".to_owned(),
            None => "inhibited by another alert".to_owned(),
        }
    }
}

impl NamedSilence {
    fn render(&self, reader: Reader<'_>) -> String {
        let Self { id, by, comment, .. } = self;
        let until = self.until.readable();
        match reader.sees_silence(id) {
            Some(true) => {
                let separator = if comment.is_empty() { "" } else { "; " };
                let comment = reader.quote(comment);
                format!("silenced by {by} until {until} ({comment}{separator}silence {id})")
            }
            Some(false) => format!("silenced until {until} by a silence outside your scope"),
            None => "silenced".to_owned(),
        }
    }
}

impl MuteKind {
    /// All kinds.
    pub const ALL: [Self; 8] = [
        Self::Pause,
        Self::Maintenance,
        Self::Silence,
        Self::Acknowledgement,
        Self::Inhibition,
        Self::TimeInterval,
        Self::RootCause,
        Self::Other,
    ];

    /// Returns its name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pause => "pause",
            Self::Maintenance => "maintenance",
            Self::Silence => "silence",
            Self::Acknowledgement => "acknowledgement",
            Self::Inhibition => "inhibition",
            Self::TimeInterval => "time_interval",
            Self::RootCause => "root_cause",
            Self::Other => "other",
        }
    }
}

impl MuteSummary {
    /// Combines the mutes of several routes, alerts or incidents. They are muted only if each is, and only until the
    /// first mute ends.
    pub fn of_all(parts: impl IntoIterator<Item = Option<Self>>) -> Option<Self> {
        let all: Vec<Self> = parts.into_iter().collect::<Option<_>>()?;
        // The mute of a root cause says more than those of its consequences.
        all.into_iter()
            .min_by_key(|one| (one.kind == MuteKind::RootCause, one.until.is_none(), one.until))
    }
}
