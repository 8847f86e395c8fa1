//! Reads `scrape_configs` and relabelling.

use std::{collections::BTreeMap, path::Path};

use model::{
    Millis,
    decode::{Fields, boolean, duration, integer, text, texts, word},
};
use serde_json::Value;
use series::Labels;

use super::{DAY, MINUTE, MOST_ENTRIES, Reading, access};
use crate::{
    Endpoint,
    scrape::{
        Discovery, Job,
        relabel::{Action, Relabel, Step},
    },
};

/// Where a pod finds its credentials.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

fn one_of<T: Copy>(known: &[(&str, T)]) -> impl Fn(&Value) -> Result<T, String> {
    move |value| {
        let found = known
            .iter()
            .find(|(name, _)| value.as_str().is_some_and(|text| text.eq_ignore_ascii_case(name)));
        let names = || known.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ");
        found.map(|(_, meant)| *meant).ok_or_else(|| format!("expected one of {}", names()))
    }
}

pub(super) fn job<'v>(fields: &mut Fields<'v>, reading: &'v Reading<'_>) -> Option<Job> {
    let name = fields.required("job_name", text(200));
    let interval = fields.optional("scrape_interval", duration(Millis(100), DAY)).unwrap_or(MINUTE);
    let timeout = fields
        .optional("scrape_timeout", duration(Millis(1), interval))
        .unwrap_or(interval.min(Millis::from_secs(10)));
    let scheme = fields
        .optional("scheme", one_of(&[("http", "http"), ("https", "https")]))
        .unwrap_or("http");
    let path =
        fields.optional("metrics_path", text(2_048)).unwrap_or_else(|| "/metrics".to_owned());
    let params: BTreeMap<String, Vec<String>> = fields
        .optional("params", |all| {
            all.as_object()
                .ok_or("expected names, each with a list")?
                .iter()
                .map(|(name, values)| Ok((name.clone(), texts(values)?)))
                .collect()
        })
        .unwrap_or_default();
    let firsts: Vec<_> = params
        .iter()
        .filter_map(|(name, values)| Some((format!("__param_{name}"), values.first()?)))
        .collect();
    let own = [
        ("job", name.as_deref().unwrap_or_default()),
        ("__scheme__", scheme),
        ("__metrics_path__", &path),
    ];
    let job = Job {
        defaults: Labels::of(firsts.iter().map(|(name, value)| (&**name, &***value)).chain(own)),
        name: name.clone().unwrap_or_default(),
        interval,
        timeout,
        params,
        honor_labels: fields.optional("honor_labels", boolean).unwrap_or(false),
        honor_timestamps: fields.optional("honor_timestamps", boolean).unwrap_or(true),
        sample_limit: fields
            .optional("sample_limit", integer(0, u32::MAX.into()))
            .filter(|most| *most > 0)
            .map_or(usize::MAX, |most| most as usize),
        access: access::access(fields, reading),
        discoveries: discoveries(fields, reading),
        relabel: relabel(fields, "relabel_configs"),
        metric_relabel: relabel(fields, "metric_relabel_configs"),
    };
    name.map(|_| job)
}

fn discoveries<'v>(fields: &mut Fields<'v>, reading: &'v Reading<'_>) -> Vec<Discovery> {
    let groups = fields.list("static_configs", MOST_ENTRIES).into_iter();
    let groups = groups.filter_map(|(at, group)| {
        Discovery::group(group).map_err(|why| reading.problems.report(at, why)).ok()
    });
    let listed: Vec<Discovery> = groups.map(Discovery::Static).collect();
    let files = fields.each("file_sd_configs", MOST_ENTRIES, |one| {
        let patterns = one.required("files", texts);
        Some(
            patterns?
                .iter()
                .map(|written| {
                    Discovery::Files(
                        (reading.place)(&one.at("files"), written).to_string_lossy().into_owned(),
                    )
                })
                .collect(),
        )
    });
    let names = fields.each("dns_sd_configs", MOST_ENTRIES, dns);
    let pods = fields.each("kubernetes_sd_configs", MOST_ENTRIES, |one| pods(one, reading));
    [listed, pods].into_iter().chain(files).chain(names).flatten().collect()
}

fn dns(fields: &mut Fields<'_>) -> Option<Vec<Discovery>> {
    let names = fields.required("names", texts);
    let is_v6 = fields
        .optional("type", one_of(&[("SRV", None), ("A", Some(false)), ("AAAA", Some(true))]))
        .flatten();
    let port = fields.optional("port", integer(1, 65_535));
    if is_v6.is_some() && port.is_none() {
        fields.problem("port", "addresses need a `port`");
    }
    let discovery = |name| match port.zip(is_v6) {
        Some((port, is_v6)) => Discovery::Addresses(name, port as u16, is_v6),
        None => Discovery::Services(name),
    };
    Some(names?.into_iter().map(discovery).collect())
}

fn pods(fields: &mut Fields<'_>, reading: &Reading<'_>) -> Option<Discovery> {
    let role = fields.required("role", one_of(&[("pod", ())]));
    let (url, mut access) =
        (fields.optional("api_server", access::url), access::access(fields, reading));
    let namespaces = fields
        .within("namespaces", |within| within.optional("names", texts))
        .flatten()
        .unwrap_or_default();
    let annotated = fields.optional("annotated", boolean).unwrap_or(false);
    if url.is_none() {
        access.bearer_token_file.get_or_insert_with(|| Path::new(ACCOUNT).join("token"));
        access.ca_file.get_or_insert_with(|| Path::new(ACCOUNT).join("ca.crt"));
    }
    let url = url.or_else(|| "https://kubernetes.default.svc".parse().ok())?;
    role.map(|()| Discovery::Pods {
        server: Box::new(Endpoint { url, access }),
        namespaces,
        annotated,
    })
}

pub(super) fn relabel(fields: &mut Fields<'_>, key: &'static str) -> Relabel {
    Relabel(fields.each(key, MOST_ENTRIES, step))
}

fn step(fields: &mut Fields<'_>) -> Option<Step> {
    let action = fields.optional("action", one_of(&Action::ALL)).unwrap_or(Action::Replace);
    let pattern = fields.optional("regex", |pattern| series::pattern(&word(pattern)?));
    let (target, modulus) = (
        fields.optional("target_label", text(1_024)),
        fields.optional("modulus", integer(1, u32::MAX.into())),
    );
    if target.is_none()
        && !matches!(
            action,
            Action::Keep | Action::Drop | Action::LabelMap | Action::LabelDrop | Action::LabelKeep
        )
    {
        fields.problem("target_label", "this action needs a `target_label`");
    }
    if modulus.is_none() && action == Action::HashMod {
        fields.problem("modulus", "this action needs a `modulus`");
    }
    Some(Step {
        action,
        sources: fields.optional("source_labels", texts).unwrap_or_default(),
        separator: fields.optional("separator", word).unwrap_or_else(|| ";".to_owned()),
        replacement: fields.optional("replacement", word).unwrap_or_else(|| "$1".to_owned()),
        pattern: pattern.or_else(|| series::pattern("(.*)").ok())?,
        target: target.unwrap_or_default(),
        modulus: modulus.unwrap_or(1),
    })
}
