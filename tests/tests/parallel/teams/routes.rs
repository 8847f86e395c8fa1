//! Calls every route of the node, with the identifiers of both teams.
//!
//! Invariant: the list comes from the node's own routes, and a route that the test cannot call is a violation.

use anyhow::{Context, Result};
use bellwether_tests::Method;
use serde_json::{Value, json};

use super::{
    Caller, hours_from_now, items,
    observer::{ALPHA, GAMMA, Observer, visible_text},
    team::Team,
    text_of, with_query,
};

/// Status pages are meant for everyone.
const PUBLIC_STATUS_PAGES: &str = "/status/{*path}";
const EVERY_SERIES: &str = r#"{__name__=~".+"}"#;

pub(super) struct Operation {
    pub(super) method: Method,
    /// The path, with parameters in braces.
    route: String,
    /// False if an operator with a selector may not call it.
    is_open: bool,
    needs_body: bool,
    /// Its query parameters, as OpenAPI describes them.
    parameters: Vec<Value>,
    /// A query string that every call has, with its question mark.
    query: String,
}

/// One call of an operation.
#[derive(Clone, Default)]
struct Target {
    path: String,
    /// The same path, with identifiers that do not exist in place of team alpha's.
    missing_path: String,
    /// The identifiers of team alpha that it contains.
    foreign: Vec<String>,
}

impl Target {
    fn with(&self, text: &str, missing_text: &str) -> Self {
        Self {
            path: format!("{}{text}", self.path),
            missing_path: format!("{}{missing_text}", self.missing_path),
            foreign: self.foreign.clone(),
        }
    }

    /// Returns a target for each identifier of either team, or none if the teams have no such identifiers.
    fn with_each(&self, key: &str, (alpha, beta): (&Team, &Team)) -> Vec<Self> {
        let own = beta.identifiers(key).unwrap_or_default();
        let mut all: Vec<Self> = own.iter().map(|id| self.with(id, id)).collect();
        for id in alpha.identifiers(key).unwrap_or_default() {
            if !own.contains(&id) {
                let mut target = self.with(&id, &missing(&id));
                target.foreign.push(id);
                all.push(target);
            }
        }
        all
    }
}

/// Returns an identifier of the same form that does not exist.
pub(super) fn missing(id: &str) -> String {
    // Shorter ones are sequence numbers.
    const MIN_RANDOM_ID_CHARS: usize = 8;
    if id.contains(ALPHA) {
        id.replace(ALPHA, GAMMA)
    } else if id.len() < MIN_RANDOM_ID_CHARS {
        "999999".to_owned()
    } else {
        id.replace(|found: char| found.is_ascii_hexdigit(), "0")
    }
}

/// Lists the operations that need credentials, and all that the OpenAPI document omits.
pub(super) async fn list(caller: &Caller) -> Result<Vec<Operation>> {
    let document = caller.get("/openapi.json").await?;
    let mut all = Vec::new();
    for (route, methods) in document["paths"].as_object().context("no paths")? {
        for (method, described) in methods.as_object().into_iter().flatten() {
            let Some(access) = described.get("x-access") else { continue };
            let is_for_operators = items(&access["roles"]).contains(&json!("operator"));
            let parameters = items(&described["parameters"]).iter();
            let operation = Operation {
                method: method.to_uppercase().parse()?,
                route: route.clone(),
                is_open: is_for_operators && access["selector"] == true,
                needs_body: described["requestBody"]["required"] == true,
                parameters: parameters.filter(|one| one["in"] == "query").cloned().collect(),
                query: String::new(),
            };
            all.push(operation);
        }
    }
    all.extend(undocumented(caller).await?);
    Ok(all)
}

async fn undocumented(caller: &Caller) -> Result<Vec<Operation>> {
    let start = hours_from_now(-1).as_second().to_string();
    let end = hours_from_now(1).as_second().to_string();
    // Prometheus's routes need some of these, and the others ignore them.
    let query = with_query(
        "",
        &[
            ("query", EVERY_SERIES),
            ("match[]", EVERY_SERIES),
            ("start", start.as_str()),
            ("end", end.as_str()),
            ("step", "60"),
        ],
    )?;
    let mut routes = api::undocumented_routes();
    routes.retain(|(route, _)| *route != PUBLIC_STATUS_PAGES);
    routes.sort_unstable();
    routes.dedup();
    let mut all = Vec::new();
    for (route, is_open) in routes {
        // No route accepts OPTIONS, so the response lists the methods that it has.
        let response = caller.send(&Method::OPTIONS, &any_path(route), &Value::Null).await?;
        let allowed = response.header("allow").with_context(|| format!("no methods: {route}"))?;
        for method in allowed.split(',').filter(|method| *method != "HEAD") {
            all.push(Operation {
                method: method.parse()?,
                route: route.to_owned(),
                is_open,
                needs_body: matches!(method, "POST" | "PUT" | "PATCH"),
                parameters: Vec::new(),
                query: query.clone(),
            });
        }
    }
    Ok(all)
}

/// Fills the parameters of a route with an arbitrary name.
fn any_path(route: &str) -> String {
    let segments = route.split('/').map(|one| if one.starts_with('{') { "x" } else { one });
    segments.collect::<Vec<_>>().join("/")
}

impl Operation {
    /// Calls it as team beta. `teams` are alpha and beta.
    pub(super) async fn check(
        &self,
        observer: &mut Observer<'_>,
        teams: (&Team, &Team),
    ) -> Result<()> {
        let Self { method, route, .. } = self;
        if !self.is_open {
            let response = observer.call(method, &any_path(route), &Value::Null).await?;
            if response.status != 403 {
                observer.report(&format!("{method} {route} is closed, but returns {response:?}"));
            }
            return Ok(());
        }
        match self.targets(teams).and_then(|targets| Ok((targets, self.body(teams.1)?))) {
            Ok((targets, body)) => {
                for target in targets {
                    self.call(observer, &target, &body).await?;
                }
            }
            Err(error) => observer.report(&format!("{method} {route} is not tested: {error}")),
        }
        Ok(())
    }

    async fn call(&self, observer: &mut Observer<'_>, target: &Target, body: &Value) -> Result<()> {
        let method = &self.method;
        let Target { path, missing_path, foreign } = target;
        if foreign.is_empty() {
            let response = observer.call(method, path, body).await?;
            // An invalid body would hide how the route treats team alpha's identifiers.
            if response.status == 400 && !body.is_null() && self.route.contains('{') {
                observer.report(&format!("update Team::body for {path}: {}", response.text));
            }
        } else if *method == Method::PUT {
            // There is nothing to compare with, because PUT creates a missing object.
            let response = observer.send(method, path, body).await?;
            let marked = foreign.iter().filter(|id| id.contains(ALPHA));
            let text = marked.fold(visible_text(&response), |text, id| text.replace(id, ""));
            observer.inspect(&format!("PUT {path}"), &text, 0);
            if !response.status.is_client_error() {
                observer.report(&format!("PUT {path} is not rejected: {response:?}"));
            }
        } else {
            observer.compare(method, (path.as_str(), missing_path.as_str()), body).await?;
        }
        Ok(())
    }

    fn body(&self, team: &Team) -> Result<Value> {
        if self.method == Method::GET || self.method == Method::DELETE {
            return Ok(Value::Null);
        }
        let route = self.route.trim_start_matches("/api/v1/");
        let body = team.body(route).or((!self.needs_body).then_some(Value::Null));
        body.with_context(|| format!("add a body for {route:?} to Team::body"))
    }

    /// Returns each combination of path parameters, alone and with one query parameter at a time.
    fn targets(&self, teams: (&Team, &Team)) -> Result<Vec<Target>> {
        let unknown = |key: &str| format!("add values for {key:?} to Team::identifiers");
        let mut paths = vec![Target::default()];
        let mut key = "";
        for segment in self.route.split('/').skip(1) {
            paths = paths.iter().map(|path| path.with("/", "/")).collect();
            if segment.starts_with('{') {
                teams.1.identifiers(key).with_context(|| unknown(key))?;
                paths = paths.iter().flat_map(|path| path.with_each(key, teams)).collect();
            } else {
                paths = paths.iter().map(|path| path.with(segment, segment)).collect();
                let is_notice = key == "status-pages" && segment == "incidents";
                key = if is_notice { "status-incidents" } else { segment };
            }
        }
        let mut all: Vec<Target> =
            paths.iter().map(|path| path.with(&self.query, &self.query)).collect();
        for parameter in &self.parameters {
            let name = text_of(&parameter["name"]);
            if parameter["required"] == true {
                teams.1.identifiers(&name).with_context(|| unknown(&name))?;
            }
            // A filter that matches nothing leaves a stream silent, and the test would wait for its timeout.
            if !self.route.ends_with("/watch") {
                let prefix = format!("?{name}=");
                for path in &paths {
                    all.extend(path.with(&prefix, &prefix).with_each(&name, teams));
                }
            }
        }
        Ok(all)
    }
}
