//! The `postgres` check against real PostgreSQL servers and PgBouncer.

mod access;
mod health;
mod replication;
mod storage;

use anyhow::Result;
use bellwether_tests::databases::{Engine, Server};
use serde_json::{Value, json};

/// The documented role, with room for the several checks that a test runs on one server.
const CREATE_ROLE: &str =
    "CREATE ROLE mon LOGIN PASSWORD 'pw' CONNECTION LIMIT 10 IN ROLE pg_monitor";

async fn start(settings: &[&str]) -> Result<Option<Server>> {
    let Some(server) = Server::start(Engine::Postgres, settings).await? else { return Ok(None) };
    server.run(CREATE_ROLE).await?;
    Ok(Some(server))
}

/// Returns a check that logs in as `mon`, unless `keys` say otherwise.
fn check(server: &Server, mut keys: Value) -> Result<Value> {
    for (key, default) in [("user", "mon"), ("password", "pw")] {
        if keys[key].is_null() {
            keys[key] = json!(default);
        }
    }
    server.check(keys)
}

fn has_note(details: &Value, words: &str) -> bool {
    let mut notes = details["notes"].as_array().into_iter().flatten();
    notes.any(|note| note.as_str().is_some_and(|note| note.contains(words)))
}
