//! From a configuration and responses to resources. Requests are tested in `tests/tests/parallel/inventory.rs`.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use config::message_templates::Renderer;
use kit::source::ResourceLookup;
use model::{
    Kinds, Resource, ResourceId, ResourceSpec,
    kind::{Kind, open},
};
use serde_json::{Value, json};

use crate::{declared::Declaration, listing::Listing, page::PageReader};

const DESCRIPTIONS: [Kind; 3] =
    kit::descriptions(&[checks::icmp::KIND, checks::tcp::KIND, crate::KIND]);
const KINDS: Kinds = Kinds::new(&DESCRIPTIONS);

fn reader() -> PageReader {
    let document = json!({
        "templates": {
            "default": {"type": "HOST", "name": "${name}", "host": "${ip}", "labels": {"tag": "${tags.0:-none}"}},
            "server": {"type": "HOST", "name": "${name}", "address": "${ip}:22"},
        },
        "sources": [{"inventory": {"name": "nb", "url": "http://127.0.0.1/", "template_field": "role.slug"}}],
    });
    let applied =
        config::applied::read(&document, KINDS, &[], Default::default(), &BTreeSet::new());
    let source = applied.unwrap().resources.remove(0);
    PageReader {
        format: open::<Declaration>(&source.check).unwrap().format,
        renderer: Renderer::new(&source, KINDS),
        source: source.name,
    }
}

fn listing(page: &Value) -> Listing {
    let mut listing = Listing::default();
    listing.add(reader().read(page.to_string().as_bytes(), "").unwrap()).unwrap();
    listing
}

fn id(number: u32) -> ResourceId {
    ResourceId::from_natural(&format!("inventory:nb:{number}"))
}

fn item(number: u32) -> Value {
    json!({"id": number, "name": "web", "ip": "192.0.2.1/24"})
}

fn declared(item: &Value) -> ResourceSpec {
    let mut page = reader().read(json!([item]).to_string().as_bytes(), "").unwrap();
    page.items.remove(0).unwrap().spec.unwrap()
}

fn row(item: &Value) -> Resource {
    Resource::detached(Arc::new(declared(item)))
}

#[test]
fn an_address_loses_its_prefix_length_and_gets_brackets_before_a_port() {
    for (role, ip, key, expected) in [
        ("switch", "192.0.2.1/24", "host", "192.0.2.1"),
        ("switch", "2001:db8::1/64", "host", "2001:db8::1"),
        ("server", "2001:db8::1", "address", "[2001:db8::1]:22"),
    ] {
        let spec = declared(&json!({"id": 1, "name": "a", "ip": ip, "role": {"slug": role}}));
        assert_eq!(spec.check.document()[key], expected);
    }
}

#[test]
fn text_stays_text_and_a_missing_field_takes_its_default() {
    let text = r#"${ip}", "check": <b>{{ . }}"#;
    for (tags, expected) in [(json!([text]), text), (json!([""]), "none"), (Value::Null, "none")] {
        let spec = declared(&json!({"id": 1, "name": text, "ip": "a", "tags": tags}));
        assert_eq!(spec.name, text);
        assert_eq!(&**spec.labels.get("tag").unwrap(), expected);
    }
}

#[test]
fn an_invalid_item_is_reported_and_keeps_its_resource() {
    for (key, value, expected) in [
        ("ip", Value::Null, "`ip` is missing"),
        ("ip", json!("192.0.2.1/admin"), "must be a name"),
        ("name", json!("a".repeat(5_000)), "longer than"),
        ("name", json!(1e30), "too large"),
        ("tags", json!([{"slug": "a"}]), "is a mapping"),
    ] {
        let mut bad = item(1);
        bad[key] = value;
        let listing = listing(&json!([bad, item(2)]));
        assert!(listing.invalid[0].contains(expected), "{:?}", listing.invalid);
        assert_eq!(listing.resources[&id(1)], ResourceLookup::Unknown);
        assert_eq!(listing.absent([id(1), id(2), id(3)].into()), BTreeSet::from([id(3)]));
    }
}

#[test]
fn nothing_is_absent_from_a_list_that_may_be_incomplete() {
    for (page, expected) in [
        (json!({"count": 0, "results": []}), "empty"),
        (json!({"count": 2, "results": [item(1)]}), "announced 2 items, but sent 1"),
        (json!([item(1), item(1)]), "listed twice"),
        (json!([item(1), {"name": "a"}]), "position 2: it has no `id`"),
    ] {
        let listing = listing(&page);
        let result = format!("{:?}", listing.result());
        assert!(result.contains("Warning") && result.contains(expected), "{result}");
        assert!(listing.absent([id(9)].into()).is_empty(), "{page}");
    }
}

#[test]
fn a_mass_removal_waits_for_three_days_or_a_lower_maximum() {
    for (stored, listed, max, days, retained) in [
        (20, 15, 20, 2, 5),
        (20, 16, 20, 0, 0),
        (50, 45, 50, 0, 0),
        (20, 15, 19, 0, 0),
        (20, 15, 20, 3, 0),
    ] {
        let mut listing = listing(&(0..listed).map(item).collect::<Value>());
        let stored: Vec<_> = (0..stored).map(|number| Arc::new(row(&item(number)))).collect();
        listing.delay_removals(&stored, max, |_| Duration::from_secs(days * 86_400));
        assert_eq!(listing.retained.len(), retained);
        assert_eq!(format!("{:?}", listing.result()).contains("Warning"), retained > 0);
    }
}

#[test]
fn the_removal_of_an_unhealthy_resource_or_of_the_last_with_a_label_waits() {
    for (tags, is_down, expected) in [
        (["a", "a", "a"], false, None),
        (["a", "a", "a"], true, Some("it is unhealthy")),
        (["a", "a", "b"], false, Some("none with tag=b is left")),
        (["a", "b", "c"], false, None),
    ] {
        let mut items = [0, 1, 2].map(item);
        for (item, tag) in items.iter_mut().zip(tags) {
            item["tags"] = json!([tag]);
        }
        let mut rows = items.each_ref().map(row);
        if is_down {
            rows[2].state.health = rows[2].state.health.overlaid("down");
        }
        let mut listing = listing(&json!(items[..2]));
        listing.delay_removals(&rows.map(Arc::new), 3, |_| Duration::ZERO);
        let doubt = listing.retained.get(&id(2)).map(ToString::to_string);
        assert_eq!(doubt.as_deref(), expected, "{tags:?}");
    }
}

#[test]
fn retained_resources_count_towards_the_maximum() {
    let mut listing = listing(&json!([item(1), item(2), item(3)]));
    listing.limit(&[id(3), id(9)].into(), 3);
    assert_eq!(listing.invalid.len(), 1);
    assert_eq!(listing.resources[&id(2)], ResourceLookup::Unknown);
}

#[test]
fn a_link_header_can_name_the_next_page() {
    for (links, expected) in [
        (r#"</1>;rel="prev",</3?a=b,c>;rel="next",</9>;rel="last""#, Some("/3?a=b,c")),
        ("</3>; title=x; rel=next", Some("/3")),
        (r#"</3>; rel="last next""#, Some("/3")),
        (r#"</next>; rel="prev", </4>; rel="next-archive""#, None),
    ] {
        assert_eq!(reader().read(b"[]", links).unwrap().next.as_deref(), expected, "{links}");
    }
}
