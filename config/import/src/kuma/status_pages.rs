//! Converts status pages.
//!
//! Invariant: a page publishes only the monitors that were public, and stays within the limits of `status_pages`.

use std::collections::{HashMap, HashSet};

use jiff::tz::TimeZone;
use serde_json::json;

use super::{
    credentials::{display_name, redacted},
    row::{Row, clip},
    tables::Installation,
};
use crate::{
    draft::{Component, Draft, Page},
    output::slug,
};

// The limits of `status_pages`, whose decoder is part of the node.
const MAX_PAGES: usize = 50;
const MAX_COMPONENTS: usize = 200;
const MAX_MEMBERS: usize = 1_000;
const MAX_TITLE_BYTES: usize = 200;
const MAX_DESCRIPTION_BYTES: usize = 2_000;
/// Leaves room for a number within the limit of 100.
const MAX_COMPONENT_NAME_BYTES: usize = 94;

/// Options that pages do not have, separated by spaces.
const UNSUPPORTED: &str =
    "footer_text show_tags show_certificate_expiry google_analytics_tag_id analytics_id";

/// The checks of a monitor or of a group, as in [`Component::checks`].
pub(super) type Members = Vec<Option<usize>>;

pub(super) fn convert(kuma: &Installation, members: &HashMap<u64, Members>) -> Vec<Page> {
    let zone = kuma.setting("serverTimezone");
    let zone = zone.as_str().filter(|name| TimeZone::get(name).is_ok());
    let mut names = HashSet::new();
    let mut pages = Vec::new();
    for row in kuma.rows("status_page") {
        let mut page = Page { draft: settings(kuma, row), components: Vec::new() };
        page.draft.resource["time_zone"] = zone.unwrap_or("UTC").into();
        if row.is_off("published") || row.has("password") {
            page.draft.blockers.push("it is not public in Uptime Kuma".to_owned());
        } else if names.len() == MAX_PAGES {
            page.draft.blockers.push(format!("a configuration may have at most {MAX_PAGES} pages"));
        } else if names.insert(page.draft.name.clone()) {
            add_components(&mut page, kuma, row, members);
        } else {
            page.draft.blockers.push("another page has the same name".to_owned());
        }
        page.draft.unused = row.unread_columns();
        pages.push(page);
    }
    pages
}

fn settings(kuma: &Installation, row: &Row) -> Draft {
    let mut draft = Draft::new(slug(&row.trimmed("slug").replace('.', "-")));
    if draft.name != row.trimmed("slug") {
        draft.notes.push(format!("its path is now /status/{}", draft.name));
    }
    draft.resource = json!({"title": display_name(&row.trimmed("title"), MAX_TITLE_BYTES)});
    let description = redacted(&row.trimmed("description"));
    if !description.is_empty() {
        draft.resource["description"] = clip(&description, MAX_DESCRIPTION_BYTES).into();
    }
    if description.len() > MAX_DESCRIPTION_BYTES {
        draft.lost.push("the end of the description".to_owned());
    }
    let options = UNSUPPORTED.split(' ').filter(|column| row.has(column) && !row.is_off(column));
    draft.lost.extend(options.map(|column| format!("`{column}`")));
    for alias in kuma.children("status_page_cname", row) {
        draft
            .lost
            .push(format!("the domain {}; point it at `listen.status`", alias.trimmed("domain")));
    }
    for incident in kuma.children("incident", row) {
        draft.lost.push(format!("the incident `{}`", incident.trimmed("title")));
    }
    draft
        .notes
        .push("it has no section headings, links, Markdown, logo, theme or custom CSS".to_owned());
    draft
}

fn add_components(
    page: &mut Page,
    kuma: &Installation,
    row: &Row,
    members: &HashMap<u64, Members>,
) {
    let sections = by_weight(kuma.children("group", row));
    let public = sections.into_iter().filter(|section| section.is_on("public"));
    let links = public.flat_map(|section| by_weight(kuma.children("monitor_group", section)));
    let mut names = HashSet::new();
    for monitor in links.filter_map(|link| kuma.referenced("monitor", link, "monitor_id")) {
        if page.components.len() == MAX_COMPONENTS {
            page.draft.lost.push(format!("the monitors after the first {MAX_COMPONENTS}"));
            return;
        }
        let base =
            display_name(&monitor.text("name").unwrap_or_default(), MAX_COMPONENT_NAME_BYTES);
        let checks = monitor.id().and_then(|id| members.get(&id)).map_or(&[][..], Vec::as_slice);
        if checks.len() > MAX_MEMBERS {
            page.draft
                .lost
                .push(format!("the group `{base}`, which has more than {MAX_MEMBERS} monitors"));
            continue;
        }
        let mut name = base.clone();
        let mut number = 1;
        while !names.insert(name.clone()) {
            number += 1;
            name = format!("{base} ({number})");
        }
        page.components.push(Component { name, checks: checks.to_vec() });
    }
}

fn by_weight(mut rows: Vec<&Row>) -> Vec<&Row> {
    rows.sort_by_cached_key(|row| row.integer("weight"));
    rows
}
