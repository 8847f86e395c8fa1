//! Calls every gRPC method and every root field of a GraphQL query as team beta.

use anyhow::{Context, Result, bail};
use bellwether_tests::{HttpResponse, Method};
use prost::Message;
use serde_json::{Value, json};

use super::{
    http_client, items,
    observer::{BETA, Observer, echoes, read, visible_text},
    routes::missing,
    team::Team,
    text_of,
};

const GRAPHQL: &str = "/graphql";
const INTROSPECTION: &str = "{ __schema { types { name fields { name args { name defaultValue type { kind } } \
    type { name ofType { name ofType { name ofType { name } } } } } } } }";
/// Levels of objects that a query selects, unless that exceeds the node's limit on complexity.
const GRAPHQL_DEPTH: usize = 3;

// The parts of `google/protobuf/descriptor.proto` that name the methods.
#[derive(Message)]
struct FileSet {
    #[prost(message, repeated, tag = "1")]
    files: Vec<File>,
}

#[derive(Message)]
struct File {
    #[prost(string, tag = "2")]
    package: String,
    #[prost(message, repeated, tag = "6")]
    services: Vec<Service>,
}

#[derive(Message)]
struct Service {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, repeated, tag = "2")]
    methods: Vec<Named>,
}

/// Also serves as a request, because each request that names an object does so in its first field.
#[derive(Message)]
struct Named {
    #[prost(string, tag = "1")]
    name: String,
}

fn grpc_paths() -> Result<Vec<String>> {
    let mut paths = Vec::new();
    for file in FileSet::decode(api_types::v1::DESCRIPTION)?.files {
        for service in &file.services {
            let prefix = format!("/{}.{}", file.package, service.name);
            paths.extend(service.methods.iter().map(|method| format!("{prefix}/{}", method.name)));
        }
    }
    Ok(paths)
}

/// Calls each method with an empty request and with team alpha's identifiers, and each read with team beta's.
pub(super) async fn check_grpc(
    observer: &mut Observer<'_>,
    (alpha, beta): (&Team, &Team),
    port: u16,
) -> Result<()> {
    let http = http_client().http2_prior_knowledge().build()?;
    let call = async |path: &str, id: &str| -> Result<HttpResponse> {
        let message = Named { name: id.to_owned() }.encode_to_vec();
        // A frame has a compression flag, the length and the message.
        let mut frame = vec![0_u8];
        frame.extend(u32::try_from(message.len())?.to_be_bytes());
        frame.extend(message);
        let request = http.post(format!("http://127.0.0.1:{port}{path}"));
        let request = request.header("content-type", "application/grpc").body(frame);
        read(request.bearer_auth(&beta.caller.token).send().await?).await
    };
    let identifiers = |team: &Team| -> Vec<String> {
        let keys = ["resources", "maintenance", "clusters"].into_iter();
        keys.filter_map(|key| team.identifiers(key)).flatten().collect()
    };
    for path in grpc_paths()? {
        let unfiltered = call(&path, "").await?;
        observer.inspect(&path, &visible_text(&unfiltered), 0);
        if path.ends_with("Resources") && !unfiltered.text.contains(BETA) {
            observer.report(&format!("{path} omits the caller's own data: {unfiltered:?}"));
        }
        for id in identifiers(alpha) {
            let allowed = echoes(&call(&path, &missing(&id)).await?);
            let response = call(&path, &id).await?;
            observer.inspect(&format!("{path} {id}"), &visible_text(&response), allowed);
        }
        if path.contains("/Get") || path.contains("/List") {
            for id in identifiers(beta) {
                let response = call(&path, &id).await?;
                observer.inspect(&format!("{path} {id}"), &visible_text(&response), 0);
            }
        }
    }
    Ok(())
}

/// Queries each root field with all that it contains.
pub(super) async fn check_graphql(
    observer: &mut Observer<'_>,
    (alpha, beta): (&Team, &Team),
) -> Result<()> {
    let schema = beta.caller.post(GRAPHQL, &json!({"query": INTROSPECTION})).await?;
    let types = items(&schema["data"]["__schema"]["types"]);
    let root = types.iter().find(|one| one["name"] == "Query").context("no type Query")?;
    for field in items(&root["fields"]) {
        let name = text_of(&field["name"]);
        let has_id = items(&field["args"]).iter().any(|argument| argument["name"] == "id");
        let identifiers = |team: &Team| {
            if !has_id {
                return Ok(vec![String::new()]);
            }
            team.identifiers(&name).with_context(|| format!("add {name:?} to Team::identifiers"))
        };
        let request = |id: &str, depth: usize| -> Result<Value> {
            Ok(json!({"query": format!("{{ {} }}", selection(types, field, id, depth)?)}))
        };
        let mut depth = GRAPHQL_DEPTH;
        for id in identifiers(beta)? {
            let mut response = observer.call(&Method::POST, GRAPHQL, &request(&id, depth)?).await?;
            while depth > 1 && response.text.contains("too complex") {
                depth -= 1;
                response = observer.call(&Method::POST, GRAPHQL, &request(&id, depth)?).await?;
            }
            if response.json()["data"][&name].is_null() {
                observer.report(&format!("GraphQL's {name} {id} fails: {}", response.text));
            }
        }
        if has_id {
            for id in identifiers(alpha)? {
                observer.compare(&Method::POST, (GRAPHQL, GRAPHQL), &request(&id, depth)?).await?;
            }
        }
    }
    Ok(())
}

/// Selects a field with everything in it, down to `depth` levels of objects.
fn selection(types: &[Value], field: &Value, id: &str, depth: usize) -> Result<String> {
    let mut text = text_of(&field["name"]);
    let mut arguments = Vec::new();
    for argument in items(&field["args"]) {
        if argument["name"] == "first" {
            arguments.push("first: 10".to_owned());
        } else if argument["name"] == "id" {
            let is_number = id.parse::<u64>().is_ok();
            arguments.push(if is_number { format!("id: {id}") } else { format!("id: {id:?}") });
        } else if argument["type"]["kind"] == "NON_NULL" && argument["defaultValue"].is_null() {
            bail!("give `selection` a value for the argument {} of {text}", argument["name"]);
        }
    }
    if !arguments.is_empty() {
        text = format!("{text}({})", arguments.join(", "));
    }
    let mut wrapped = &field["type"];
    while wrapped["ofType"].is_object() {
        wrapped = &wrapped["ofType"];
    }
    let own_type = types.iter().find(|one| one["name"] == wrapped["name"]);
    let children = items(&own_type.with_context(|| format!("no type for {text}"))?["fields"]);
    if children.is_empty() {
        return Ok(text);
    }
    if depth == 0 {
        return Ok(String::new());
    }
    let selected = children.iter().map(|child| selection(types, child, id, depth - 1));
    Ok(format!("{text} {{ {} }}", selected.collect::<Result<Vec<_>>>()?.join(" ")))
}
