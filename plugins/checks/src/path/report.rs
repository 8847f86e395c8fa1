//! Presents a path as an outcome, metrics, details and series.

use std::net::IpAddr;

use client::{Phase, error::unreached};
use kit::series::Samples;
use model::{Metrics, Outcome, Severity, WallTime, attempt::Cause, details::Table};
use serde_json::Value;

use super::{
    PathCheck,
    blame::{self, address},
    route::{Change, Route, Routes},
    sample::{FULL_TTL, Sample},
    window::{Hop, WINDOW, Window},
};

/// A path after a check.
pub(super) struct Summary<'a> {
    pub(super) destination: IpAddr,
    pub(super) trace: &'a [Sample],
    pub(super) window: &'a Window,
    pub(super) routes: &'a Routes,
    pub(super) now: WallTime,
}

impl Summary<'_> {
    /// Judges the path, and adds its metrics.
    pub(super) fn outcome(&self, check: &PathCheck, metrics: &mut Metrics) -> Outcome {
        let (recent, latest) = (self.window.hop(FULL_TTL), Hop::of(FULL_TTL, self.trace));
        let fault = self.fault(check, &recent);
        for (name, value) in [
            ("loss_percent", Some(100.0 * recent.loss())),
            ("rtt_avg_ms", latest.average()),
            ("rtt_max_ms", latest.worst()),
            ("jitter_ms", latest.jitter()),
            ("hops", self.window.distance.map(f64::from)),
            ("loss_hop", fault.as_ref().and_then(|(_, hop)| hop.map(f64::from))),
        ] {
            value.into_iter().for_each(|value| metrics.set(name, rounded(value)));
        }
        if fault.is_some() {
            metrics.set_attempt(unreached(Phase::Waiting, Cause::Lost, self.destination));
        }
        fault
            .map(|(outcome, _)| outcome)
            .or_else(|| self.change(check))
            .unwrap_or(Outcome::passed())
    }

    fn fault(&self, check: &PathCheck, recent: &Hop) -> Option<(Outcome, Option<u8>)> {
        let (host, lost, sent) = (self.destination, recent.lost(), recent.sent);
        if self.window.is_down() || lost == sent {
            let blame = blame::outage(self.window);
            let reason = format!("{host} is unreachable: {}", blame.text);
            return Some((Outcome::critical(reason), blame.hop));
        }
        // The share of a full window, because one loss among the first ten probes does not prove 10 %.
        let severity = match 100.0 * lost as f64 / WINDOW as f64 {
            loss if loss > check.critical_loss_percent => Severity::Critical,
            loss if loss > check.warning_loss_percent => Severity::Warning,
            _ => return None,
        };
        let (blame, percent) = (blame::loss(self.window), 100.0 * recent.loss());
        let reason = format!(
            "{percent:.0}% packet loss to {host} ({lost} of {sent} probes); {}",
            blame.text
        );
        Some((Outcome::Failed { severity, reason }, blame.hop))
    }

    fn change(&self, check: &PathCheck) -> Option<Outcome> {
        let (Change { at, hop: (hop, old, new), .. }, host) =
            (self.routes.changes.front()?, self.destination);
        let reason = format!("the route to {host} changed at hop {hop}, from {old} to {new}");
        (self.now.since(*at) < check.warn_on_route_change?).then(|| Outcome::warning(reason))
    }

    /// Returns each hop with its number. That of a destination which was never reached is not known.
    fn hops(&self) -> impl Iterator<Item = (Option<u8>, Hop)> {
        let destination = Hop { address: Some(self.destination), ..self.window.hop(FULL_TTL) };
        let routers = self.window.routers().into_iter().map(|hop| (Some(hop.ttl), hop));
        routers.chain([(self.window.distance, destination)])
    }

    pub(super) fn tables(&self) -> Vec<Table> {
        let counts = [("hop", ""), ("address", ""), ("loss", "%"), ("sent", "")];
        let times = ["last", "average", "best", "worst", "jitter"].map(|name| (name, "ms"));
        let mut hops = Table::new("hops", "Hops", &[&counts[..], &times].concat());
        for (number, hop) in self.hops() {
            let loss = (hop.sent > 0).then(|| rounded(100.0 * hop.loss()));
            let counts = [number.into(), address(hop.address).into(), loss.into(), hop.sent.into()];
            let last = hop.times.last().copied();
            let times = [last, hop.average(), hop.best(), hop.worst(), hop.jitter()];
            hops.push(counts.into_iter().chain(times.map(|time| Value::from(time.map(rounded)))));
        }
        let columns = ["time", "hop", "before", "after"].map(|name| (name, ""));
        let mut changes = Table::new("route_changes", "Route changes", &columns);
        for Change { at, hop, before, after } in &self.routes.changes {
            changes.push([at.to_string().into(), hop.0.into(), text(before), text(after)]);
        }
        [hops, changes].into_iter().filter(|table| !table.rows.is_empty()).collect()
    }

    /// Returns the series. Only `path_hop_info` has the address, so that a route change does not split the others.
    pub(super) fn samples(&self) -> Samples {
        let mut samples = Samples::default();
        for (number, hop) in self.hops().filter(|(_, hop)| hop.sent > 0) {
            let Some(number) = number.map(|number| number.to_string()) else { continue };
            let (labels, latest) = ([("hop", number.as_str())], Hop::of(hop.ttl, self.trace));
            samples.push("path_hop_loss_ratio", &labels, hop.loss());
            for (name, time) in [
                ("path_hop_rtt_seconds", latest.average()),
                ("path_hop_jitter_seconds", latest.jitter()),
            ] {
                time.into_iter().for_each(|time| samples.push(name, &labels, rounded(time) / 1e3));
            }
            if let Some(address) = hop.address {
                samples.push("path_hop_info", &[labels[0], ("address", &address.to_string())], 1.0);
            }
        }
        samples
    }
}

fn text(route: &Route) -> Value {
    let hop = |hop: &Option<IpAddr>| hop.map_or("*".to_owned(), |address| address.to_string());
    route.iter().map(hop).collect::<Vec<_>>().join(" > ").into()
}

fn rounded(value: f64) -> f64 {
    (value * 1e3).round() / 1e3
}
