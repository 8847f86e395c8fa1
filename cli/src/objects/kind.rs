//! The differences between the kinds of object: routes, names and list columns.

use clap::Command;
use serde_json::Value;

use crate::{
    rows::{dash, format_scalar, items},
    table::TableView,
};

/// A kind of object.
#[derive(Debug)]
pub(crate) struct Kind {
    /// The top-level command.
    pub(super) command: &'static str,
    /// The name of one object in messages.
    pub(super) noun: &'static str,
    /// The key that holds an object's name in a configuration file.
    pub(super) name_key: &'static str,
    /// The last segment of the list's route.
    route: &'static str,
    /// An object's name in the examples of the help.
    example: &'static str,
    /// The headings and contents of the kind's own columns.
    columns: &'static [(&'static str, Cell)],
}

/// The content of a column.
#[derive(Debug)]
enum Cell {
    /// The scalar or the list of scalars at this key.
    Text(&'static str),
    /// The length of the list at this key.
    Count(&'static str),
    /// The targets of a scrape job's `static_configs`.
    StaticTargets,
}

pub(super) const RULE: Kind = Kind {
    command: "rule",
    noun: "rule group",
    name_key: "name",
    route: "rule-groups",
    example: "shop",
    columns: &[("RULES", Cell::Count("rules")), ("INTERVAL", Cell::Text("interval"))],
};

pub(super) const RECEIVER: Kind = Kind {
    command: "receiver",
    noun: "receiver",
    name_key: "name",
    route: "receivers",
    example: "ops",
    columns: &[("KINDS", Cell::Text("kinds")), ("MATCHERS", Cell::Text("matchers"))],
};

pub(super) const SCHEDULE: Kind = Kind {
    command: "schedule",
    noun: "schedule",
    name_key: "name",
    route: "schedules",
    example: "primary",
    columns: &[("SHIFT", Cell::Text("shift")), ("ROTATION", Cell::Text("rotation"))],
};

pub(super) const OBJECTIVE: Kind = Kind {
    command: "objective",
    noun: "objective",
    name_key: "name",
    route: "objectives",
    example: "checkout",
    columns: &[("TARGET %", Cell::Text("target_percent")), ("SELECTOR", Cell::Text("selector"))],
};

pub(super) const SCRAPE_JOB: Kind = Kind {
    command: "scrape-job",
    noun: "scrape job",
    name_key: "job_name",
    route: "scrape-jobs",
    example: "proxies",
    columns: &[
        ("INTERVAL", Cell::Text("scrape_interval")),
        ("STATIC TARGETS", Cell::StaticTargets),
    ],
};

/// `status-page list` has its own table, with one row for each public incident.
pub(crate) const STATUS_PAGE: Kind = Kind {
    command: "status-page",
    noun: "status page",
    name_key: "name",
    route: "status-pages",
    example: "shop",
    columns: &[],
};

pub(super) const DASHBOARD: Kind = Kind {
    command: "dashboard",
    noun: "dashboard",
    name_key: "name",
    route: "dashboards",
    example: "shop",
    columns: &[("TITLE", Cell::Text("title"))],
};

pub(super) const SECRET: Kind = Kind {
    command: "secret",
    noun: "secret",
    name_key: "name",
    route: "secrets",
    example: "shop-token",
    columns: &[("ORIGINS", Cell::Text("origins"))],
};

impl Kind {
    pub(super) fn path(&self) -> [&'static str; 3] {
        ["api", "v1", self.route]
    }

    /// Returns true if a file may hold several objects under `groups`, as a Prometheus rule file does.
    pub(super) fn has_groups(&self) -> bool {
        self.route == RULE.route
    }

    pub(super) fn table(&self, objects: &[Value]) -> TableView {
        let own = self.columns.iter().map(|(heading, _)| *heading);
        let mut table = TableView::with_headings(
            ["NAME", "OWNER"].into_iter().chain(own).chain(["DECLARED IN"]),
        );
        for object in objects {
            let scalar = |key: &str| format_scalar(&object[key]);
            let mut cells = vec![scalar("name"), scalar("managed_by")];
            cells.extend(self.columns.iter().map(|(_, cell)| cell.render(object)));
            cells.push(scalar("declared_in"));
            table.push(cells);
        }
        table
    }

    /// Adds this kind's examples to the help of a subcommand that all kinds share.
    pub(super) fn with_examples(&self, verb: Command) -> Command {
        let name = self.example;
        let examples = match verb.get_name() {
            "list" => vec!["list".to_owned(), "list -o json".to_owned()],
            "get" => vec![format!("get {name}"), format!("get {name} > {name}.yaml")],
            "apply" => vec![
                format!("apply -f {name}.yaml"),
                format!("apply {name} -f - --if-version none < {name}.yaml"),
            ],
            "delete" => vec![format!("delete {name}")],
            _ => return verb,
        };
        let mut help = if examples.len() == 1 { "Example:" } else { "Examples:" }.to_owned();
        for example in examples {
            help.push_str(&format!("\n  bellwether {} {example}", self.command));
        }
        if self.has_groups() && verb.get_name() == "apply" {
            help.push_str(
                "\n\nFILE may also be a Prometheus rule file. Its groups are applied in order, or only the group NAME.",
            );
        }
        verb.after_help(help)
    }
}

impl Cell {
    fn render(&self, object: &Value) -> String {
        match self {
            Self::Text(key) => match &object[*key] {
                Value::Array(values) => joined(values.iter()),
                scalar => format_scalar(scalar),
            },
            Self::Count(key) => items(&object[*key]).len().to_string(),
            Self::StaticTargets => {
                let groups = items(&object["static_configs"]);
                joined(groups.iter().flat_map(|group| items(&group["targets"])))
            }
        }
    }
}

fn joined<'a>(values: impl Iterator<Item = &'a Value>) -> String {
    dash(&values.map(format_scalar).collect::<Vec<_>>().join(","))
}
