//! Rewrites schema v2, from `v2alpha1` on, as the classic model. A setting without an equivalent stays, for a note.
//!
//! The schema is `apps/dashboard/kinds/v2/dashboard_spec.cue` in Grafana's repository.

use serde_json::{Map, Value, json};

use super::{
    layout::{self, COLUMNS, MAX_HEIGHT, MAX_Y},
    settings::{Settings, shorten, translate},
};

/// Nested rows copy the keys of their parents, so these need a limit.
const MAX_UNKNOWN_KEYS: usize = 3;

const VARIABLE_KINDS: [(&str, &str); 9] = [
    ("QueryVariable", "query"),
    ("CustomVariable", "custom"),
    ("IntervalVariable", "interval"),
    ("ConstantVariable", "constant"),
    ("TextVariable", "textbox"),
    ("SwitchVariable", "switch"),
    ("DatasourceVariable", "datasource"),
    ("AdhocVariable", "adhoc"),
    ("GroupByVariable", "groupby"),
];

const SORTS: [(&str, u8); 9] = [
    ("disabled", 0),
    ("alphabeticalAsc", 1),
    ("alphabeticalDesc", 2),
    ("numericalAsc", 3),
    ("numericalDesc", 4),
    ("alphabeticalCaseInsensitiveAsc", 5),
    ("alphabeticalCaseInsensitiveDesc", 6),
    ("naturalAsc", 7),
    ("naturalDesc", 8),
];

pub(super) fn upgrade(dashboard: &mut Settings) {
    let mut flat = Flattened {
        elements: dashboard.entries("elements"),
        variables: dashboard.list("variables"),
        ..Flattened::default()
    };
    flat.add_layout(dashboard.take("layout"), &Section::default());
    // No panel may vanish, whatever its layout is.
    for (_, element) in std::mem::take(&mut flat.elements) {
        flat.panels.push(panel(element, json!({"w": COLUMNS / 2, "x": 0, "y": MAX_Y})).into_rest());
    }
    dashboard.set("panels", flat.panels);
    dashboard.set("templating.list", flat.variables.into_iter().map(variable).collect::<Value>());
    let annotations: Value =
        dashboard.list("annotations").into_iter().map(|one| spec(one).into_rest()).collect();
    dashboard.set("annotations.list", annotations);
    dashboard.ignore(&["cursorSync", "timeSettings", "preferences"]);
}

/// Returns the content of a `{kind, spec}`.
fn spec(kind: Value) -> Settings {
    Settings::new(Settings::new(kind).take("spec"))
}

/// A row or a tab. Nested ones become consecutive rows, with the titles of their parents.
#[derive(Default)]
struct Section {
    title: String,
    is_collapsed: bool,
    repeat: Option<String>,
    /// The settings that its rows report.
    rest: Vec<String>,
}

#[derive(Default)]
struct Flattened {
    /// The panels that no layout has placed yet, by name.
    elements: Map<String, Value>,
    variables: Vec<Value>,
    panels: Vec<Value>,
    has_rows: bool,
    /// The first free row of the grid.
    y: u64,
}

impl Flattened {
    fn add_layout(&mut self, layout: Value, section: &Section) {
        let kind = layout["kind"].as_str().unwrap_or_default().to_owned();
        let mut layout = spec(layout);
        match kind.as_str() {
            "RowsLayout" => {
                for row in layout.list("rows") {
                    self.add_section(spec(row), section, false);
                }
            }
            "TabsLayout" => {
                for (index, tab) in layout.list("tabs").into_iter().enumerate() {
                    self.add_section(spec(tab), section, index > 0);
                }
            }
            "AutoGridLayout" => {
                self.add_heading(section);
                self.add_auto_grid(layout);
            }
            _ => {
                self.add_heading(section);
                self.add_grid(layout);
            }
        }
    }

    fn add_section(&mut self, mut own: Settings, parent: &Section, is_inactive_tab: bool) {
        let has_heading = !own.is_on("hideHeader");
        let title = own.text("title", usize::MAX).filter(|_| has_heading).unwrap_or_default();
        let separator = if parent.title.is_empty() || title.is_empty() { "" } else { " / " };
        let repeat = own.text("repeat.value", 100);
        let mut rest = parent.rest.clone();
        if repeat.is_some() && parent.repeat.is_some() {
            rest.push("nestedRepeat".to_owned());
        }
        if has_conditions(&mut own) {
            rest.push("conditionalRendering".to_owned());
        }
        let is_collapsed = own.is_on("collapse") || is_inactive_tab || parent.is_collapsed;
        self.variables.extend(own.list("variables"));
        let layout = own.take("layout");
        own.ignore(&["title", "repeat", "fillScreen"]);
        if let Value::Object(others) = own.into_rest() {
            let unknown = others.into_iter().filter(|(_, value)| !value.is_null());
            rest.extend(
                unknown
                    .take(MAX_UNKNOWN_KEYS)
                    .map(|(key, _)| format!("layout.{}", shorten(&key, 40))),
            );
        }
        let section = Section {
            title: shorten(&format!("{}{separator}{title}", parent.title), 200),
            is_collapsed,
            repeat: repeat.or_else(|| parent.repeat.clone()),
            rest,
        };
        self.add_layout(layout, &section);
    }

    fn add_heading(&mut self, section: &Section) {
        let is_plain =
            section.title.is_empty() && section.repeat.is_none() && section.rest.is_empty();
        if is_plain && !self.has_rows {
            return;
        }
        let mut row = json!({
            "type": "row",
            "title": section.title,
            "collapsed": section.is_collapsed,
            "repeat": section.repeat,
            "gridPos": {"y": self.y},
        });
        for key in &section.rest {
            row[key] = true.into();
        }
        self.panels.push(row);
        self.has_rows = true;
        self.y += 1;
    }

    fn add_grid(&mut self, mut layout: Settings) {
        let top = self.y;
        for item in layout.list("items") {
            let mut item = spec(item);
            let y = top + item.integer("y", MAX_Y).unwrap_or(0);
            let h = item.integer("height", MAX_HEIGHT).unwrap_or(1);
            let position = json!({"x": item.take("x"), "y": y, "w": item.take("width"), "h": h});
            self.add_item(item, position);
            self.y = self.y.max(y + h.max(1));
        }
    }

    fn add_auto_grid(&mut self, mut layout: Settings) {
        let items = layout.list("items");
        let mut per_line = layout.integer("maxColumnCount", COLUMNS).unwrap_or(3);
        if items.iter().all(|item| item["spec"]["repeat"].is_null()) {
            per_line = per_line.min(items.len() as u64);
        }
        let w = COLUMNS / per_line.max(1);
        let named = layout.choice("rowHeightMode", &[("short", 5), ("standard", 9), ("tall", 14)]);
        let h = named.or_else(|| layout::height(layout.peek("rowHeight"))).unwrap_or(9);
        let mut x = 0;
        for item in items {
            if x + w > COLUMNS {
                x = 0;
                self.y += h;
            }
            let position = json!({"x": x, "y": self.y, "w": w, "h": h});
            self.add_item(spec(item), position);
            x += w;
        }
        self.y += h;
    }

    fn add_item(&mut self, mut item: Settings, position: Value) {
        let name = item.text("element.name", usize::MAX).unwrap_or_default();
        let element =
            self.elements.remove(&name).unwrap_or_else(|| json!({"spec": {"title": name}}));
        let mut converted = panel(element, position);
        converted.set("repeat", item.take("repeat.value"));
        converted.set("repeatDirection", item.take("repeat.direction"));
        converted.set("maxPerRow", item.take("repeat.maxPerRow"));
        converted.set("conditionalRendering", has_conditions(&mut item));
        item.ignore(&["element", "repeat.mode"]);
        converted.set("layout", item.into_rest());
        self.panels.push(converted.into_rest());
    }
}

/// The editor saves an empty group of conditions with each item.
fn has_conditions(item: &mut Settings) -> bool {
    let conditions = item.take("conditionalRendering");
    conditions["spec"]["items"].as_array().is_some_and(|items| !items.is_empty())
}

/// Returns the plugin, which is the `kind` in `v2alpha1` and the `group` since, and removes the other envelope keys.
fn plugin(settings: &mut Settings, path: &str) -> Value {
    let [group, kind, ..] = ["group", "kind", "version", "labels", "datasource"]
        .map(|key| settings.take(&format!("{path}.{key}")));
    if group.is_string() { group } else { kind }
}

fn panel(element: Value, position: Value) -> Settings {
    let mut panel = spec(element);
    panel.set("gridPos", position);
    let type_name = plugin(&mut panel, "vizConfig");
    panel.set("type", type_name);
    panel.rename("vizConfig.spec.options", "options");
    panel.rename("vizConfig.spec.fieldConfig", "fieldConfig");
    let targets: Vec<Value> = panel.list("data.spec.queries").into_iter().map(target).collect();
    let has_several_sources =
        targets.iter().any(|one| one["datasource"] != targets[0]["datasource"]);
    panel.set("datasource", has_several_sources.then_some("-- Mixed --"));
    panel.set("targets", targets);
    let transformations: Value =
        panel.list("data.spec.transformations").into_iter().map(transformation).collect();
    panel.set("transformations", transformations);
    for key in ["interval", "maxDataPoints", "timeFrom", "timeShift"] {
        panel.rename(&format!("data.spec.queryOptions.{key}"), key);
    }
    for key in ["cacheTimeout", "queryCachingTTL", "hideTimeOverride"] {
        panel.take(&format!("data.spec.queryOptions.{key}"));
    }
    panel.ignore(&["data.kind", "vizConfig.spec.pluginVersion"]);
    panel
}

fn target(query: Value) -> Value {
    let mut query = spec(query);
    let mut target = Settings::new(query.take("query.spec"));
    let old_source = query.take("datasource");
    let name = query.take("query.datasource.name");
    let uid = if name.is_null() { &old_source["uid"] } else { &name };
    let source = json!({"type": plugin(&mut query, "query"), "uid": uid});
    target.set("datasource", source);
    target.set("refId", query.take("refId"));
    target.set("hide", query.take("hidden"));
    target.set("spec", query.into_rest());
    target.into_rest()
}

fn transformation(kind: Value) -> Value {
    let id = if kind["group"].is_string() { kind["group"].clone() } else { kind["kind"].clone() };
    let mut transformation = spec(kind);
    if transformation.peek("id").is_null() {
        transformation.set("id", id);
    }
    transformation.into_rest()
}

fn variable(kind: Value) -> Value {
    let known = translate(&kind["kind"], &VARIABLE_KINDS);
    let type_name = known.map_or_else(|| kind["kind"].clone(), Value::from);
    let mut variable = spec(kind);
    variable.set("type", type_name);
    let sort = variable.choice("sort", &SORTS);
    variable.set("sort", sort);
    if variable.take("hide") == "hideVariable" {
        variable.set("hide", 2);
    }
    match known {
        Some("query") if variable.peek("query").is_object() => {
            let source = json!({"type": plugin(&mut variable, "query")});
            variable.set("datasource", source);
            variable.rename("query.spec", "query");
            variable.rename("query.expr", "query.query");
        }
        Some("datasource") => variable.rename("pluginId", "query"),
        Some("switch") => {
            let on = variable.text("enabledValue", 200).unwrap_or_else(|| "true".to_owned());
            let off = variable.text("disabledValue", 200).unwrap_or_else(|| "false".to_owned());
            variable.set("options", json!([{"value": on}, {"value": off}]));
            variable.rename("current", "current.value");
        }
        _ => {}
    }
    variable.into_rest()
}
