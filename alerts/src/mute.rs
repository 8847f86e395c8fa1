//! The reasons for which an alert was muted at some time, with the details that describe them.

use model::WallTime;
use serde::{Deserialize, Serialize};

use crate::{Fingerprint, Reader, Suppression};

/// A [`crate::MuteReason`] that can be described after its silences and alerts are gone.
///
/// Their matchers and labels can be large, so they are not copied. A team sees details only while they exist.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mute {
    pub(crate) suppression: Option<Suppression>,
    pub(crate) inhibitor: Option<NamedAlert>,
    pub(crate) silences: Vec<NamedSilence>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NamedAlert {
    pub(crate) id: Fingerprint,
    pub(crate) name: String,
    pub(crate) resource: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NamedSilence {
    pub(crate) id: String,
    pub(crate) by: String,
    pub(crate) until: WallTime,
    pub(crate) comment: String,
}

impl Mute {
    pub(crate) fn render(&self, reader: Reader<'_>) -> String {
        let suppression = self.suppression.iter().map(|reason| reason.render(reader));
        let inhibitor = self.inhibitor.iter().map(|alert| alert.render(reader));
        let silences = self.silences.iter().map(|silence| silence.render(reader));
        suppression.chain(inhibitor).chain(silences).collect::<Vec<_>>().join("; ")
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
        let Self { id, by, until, comment } = self;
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
