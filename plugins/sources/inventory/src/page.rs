//! Turns one response into resources, and finds the next page.

use std::{cell::Cell, sync::LazyLock};

use config::message_templates::Renderer;
use model::{
    Labels, ResourceId, ResourceSpec,
    decode::{display_key, kind},
};
use regex::Regex;
use serde_json::Value;

use crate::declared::{Format, MAX_ITEMS};

/// Longer than any name, label or description. It bounds a template that repeats a variable.
const MAX_FIELD_BYTES: usize = 4_096;
/// From 2^53 on, a floating-point number does not retain every digit of an integer.
const MIN_ROUNDED: f64 = 9_007_199_254_740_992.0;

/// The link with the relation `next` in a `Link` header (RFC 8288).
static NEXT_LINK: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?i)<([^>]*)>[^<]*; *rel *= *(?:"(?:[^"]* )?)?next(?:[" ;,]|$)"#)
        .expect("the pattern is valid")
});

pub(crate) struct Page {
    /// An error is an item without a usable id.
    pub(crate) items: Vec<Result<Item, String>>,
    /// The number of items on all pages, if the server reports it.
    pub(crate) total: Option<usize>,
    pub(crate) next: Option<String>,
}

pub(crate) struct Item {
    pub(crate) id: ResourceId,
    pub(crate) spec: Result<ResourceSpec, String>,
}

pub(crate) struct PageReader {
    /// The source's name.
    pub(crate) source: String,
    pub(crate) format: Format,
    pub(crate) renderer: Renderer,
}

impl PageReader {
    /// Reads a response's body and its `Link` headers.
    pub(crate) fn read(&self, body: &[u8], links: &str) -> Result<Page, String> {
        let Format { items_field, next_field, total_field, .. } = &self.format;
        let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
        let page: Value = serde_json::from_slice(body)
            .map_err(|error| format!("the response is not JSON: {error}"))?;
        let Some(items) = page.as_array().or_else(|| find(&page, items_field)?.as_array()) else {
            return Err(format!("the response has no list `{items_field}`; set `items_field`"));
        };
        check_size(items.len())?;
        let total = field(&page, total_field)?.map(|text| text.parse::<usize>()).transpose();
        let total =
            total.map_err(|_| format!("`{total_field}` is not a count; set `total_field`"))?;
        let next = field(&page, next_field)?.filter(|url| !url.is_empty());
        let next = next.or_else(|| NEXT_LINK.captures(links).map(|found| found[1].to_owned()));
        Ok(Page { items: items.iter().map(|item| self.item(item)).collect(), total, next })
    }

    fn item(&self, item: &Value) -> Result<Item, String> {
        let path = &self.format.id_field;
        let key = field(item, path)?.filter(|key| !key.is_empty());
        let key = key.ok_or_else(|| format!("it has no `{path}`; check `id_field`"))?;
        let id = ResourceId::from_natural(&format!("inventory:{}:{key}", self.source));
        Ok(Item { spec: self.render(&id, item), id })
    }

    fn template(&self, item: &Value) -> Result<&Value, String> {
        let templates = &self.format.templates;
        let Some(path) = &self.format.template_field else {
            return templates.values().next().ok_or_else(|| "there is no template".to_owned());
        };
        let name = field(item, path)?.unwrap_or_default();
        templates.get(&name).or_else(|| templates.get("default")).ok_or_else(|| {
            format!("its {path} `{}` has no template; add one, or `default`", display_key(&name))
        })
    }

    fn render(&self, id: &ResourceId, item: &Value) -> Result<ResourceSpec, String> {
        let unusable = Cell::new(None);
        let variables = |path: &str| {
            field(item, path).unwrap_or_else(|error| {
                unusable.set(Some(error));
                None
            })
        };
        let rendered =
            self.renderer.render(self.template(item)?, (id, &Labels::default()), &variables);
        if let Some(error) = unusable.take() {
            return Err(error);
        }
        rendered.map_err(|all| {
            let all = all.iter().map(|one| format!("{}: {}", one.pointer, one.detail));
            all.collect::<Vec<_>>().join("; ")
        })
    }
}

pub(crate) fn check_size(items: usize) -> Result<(), String> {
    if items > MAX_ITEMS {
        return Err(format!("the list has more than {MAX_ITEMS} items; divide it among sources"));
    }
    Ok(())
}

/// Follows a path such as `tags.0.slug`. A key may itself have dots, as `@odata.nextLink` has.
fn find<'a>(root: &'a Value, path: &str) -> Option<&'a Value> {
    root.get(path).or_else(|| {
        path.split('.').try_fold(root, |value, key| match value {
            Value::Array(items) => items.get(key.parse::<usize>().ok()?),
            other => other.get(key),
        })
    })
}

/// Returns a string, number or boolean as text; `None` if it is absent or null.
fn field(root: &Value, path: &str) -> Result<Option<String>, String> {
    let is_rounded = |value: &Value| {
        value.is_f64() && value.as_f64().is_some_and(|number| number.abs() >= MIN_ROUNDED)
    };
    let problem = match find(root, path) {
        None | Some(Value::Null) => return Ok(None),
        Some(Value::String(text)) if text.len() <= MAX_FIELD_BYTES => {
            return Ok(Some(text.clone()));
        }
        Some(Value::String(_)) => format!("longer than {MAX_FIELD_BYTES} bytes"),
        Some(nested @ (Value::Array(_) | Value::Object(_))) => {
            format!("{}; name a field in it", kind(nested))
        }
        Some(number) if is_rounded(number) => "too large a number to read exactly".to_owned(),
        Some(scalar) => return Ok(Some(scalar.to_string())),
    };
    Err(format!("the field `{}` is {problem}", display_key(path)))
}
