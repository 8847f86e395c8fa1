//! Clients that concurrently write, clear and read a few shared registers: resources, and a maintenance window that
//! matches no resource.
//!
//! Invariant: no two writes to a register have the same value, and every write is recorded even if its outcome is
//! unknown.

use std::{sync::atomic::Ordering, time::Duration};

use harness::Method;
use rand::RngExt;
use serde_json::{Value, json};

use super::{
    caller::{Caller, Outcome, Write},
    declaration, version,
};
use crate::history::{Operation, RegisterOp};

/// Number of clients per kind of register.
pub(super) const CLIENTS: u64 = 4;
/// Tick in ms on which all clients of a kind start, so that their operations are concurrent.
const TICK_MS: u64 = 120;
/// A longer tick for windows, which are written to every shard.
const WINDOW_TICK_MS: u64 = 600;
const RESOURCES: u64 = 2;
/// Timeout after which a write's outcome is recorded as unknown.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
const FAR_FUTURE: &str = "2099-01-01T00:00:00Z";
const WINDOWS: &str = "/api/v1/infrastructure/maintenance";
const ROWS: &str = "/api/v1/infrastructure/resources";

/// The kind of register that a client uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A resource.
    Resource,
    /// A maintenance window.
    Window,
}

impl Kind {
    fn tick_ms(self) -> u64 {
        match self {
            Self::Resource => TICK_MS,
            Self::Window => WINDOW_TICK_MS,
        }
    }

    /// Returns the register for a tick, the same for all clients. Each round has its own registers, so that a long
    /// history splits into short ones.
    fn register(self, epoch: u64, tick: u64) -> String {
        match self {
            Self::Resource => format!("push:shared-{epoch}-{}", tick % RESOURCES),
            Self::Window => format!("shared-{epoch}"),
        }
    }

    fn path(self, key: &str) -> String {
        match self {
            Self::Resource => format!("{ROWS}/{key}"),
            Self::Window => format!("{WINDOWS}/{key}"),
        }
    }

    fn body(self, key: &str, value: u64) -> Value {
        match self {
            Self::Resource => declaration(key, value),
            Self::Window => json!({
                "resource_ids": ["push:nobody"], "ends_at": FAR_FUTURE, "reason": value.to_string(),
            }),
        }
    }

    /// Extracts the register's value from a response.
    fn value(self, response: &Value) -> Option<u64> {
        match self {
            Self::Resource => version(response),
            Self::Window => response["reason"].as_str()?.parse().ok(),
        }
    }
}

fn choose(random: &mut impl rand::Rng, value: u64) -> RegisterOp {
    match random.random_range(0..4) {
        0 | 1 => RegisterOp::Get(None),
        2 => RegisterOp::Clear,
        _ => RegisterOp::Put(value),
    }
}

impl Caller {
    /// Runs operations on the shared registers forever.
    pub(super) async fn share(mut self, kind: Kind, seed: u64) {
        for count in 1.. {
            let tick = self.until_next(kind.tick_ms()).await;
            let register = kind.register(self.shared.epoch.load(Ordering::SeqCst), tick);
            let value = count * CLIENTS + self.number;
            match choose(&mut self.random, value) {
                RegisterOp::Get(_) => self.get(kind, register).await,
                register_op => {
                    let key = format!("{seed}-{kind:?}-{value}");
                    self.unless_paused(async |me| {
                        me.change(kind, register, register_op, key).await;
                    })
                    .await;
                }
            }
        }
    }

    /// Waits for the next tick and returns its number.
    async fn until_next(&self, tick: u64) -> u64 {
        let next = self.now() / tick + 1;
        tokio::time::sleep(Duration::from_millis((next * tick).saturating_sub(self.now()))).await;
        next
    }

    async fn change(&mut self, kind: Kind, register: String, register_op: RegisterOp, key: String) {
        let path = kind.path(&register);
        let write = match register_op {
            RegisterOp::Put(value) => {
                let body = Some(kind.body(&register, value));
                Write { method: Method::PUT, path, key, body }
            }
            RegisterOp::Clear | RegisterOp::Get(_) => {
                Write { method: Method::DELETE, path, key, body: None }
            }
        };
        let operation = Operation {
            client: self.number,
            key: register,
            did: register_op,
            called: self.micros(),
            returned: None,
        };
        // Record the call first, because it may take effect even if the run ends before it returns.
        let index = {
            let mut log = self.shared.log.lock();
            log.operations.push(operation);
            log.operations.len() - 1
        };
        let outcome = self.send_with_retries(&write, WRITE_TIMEOUT).await;
        let returned = self.micros();
        let mut log = self.shared.log.lock();
        match outcome {
            Outcome::Done => log.operations[index].returned = Some(returned),
            Outcome::Rejected(reason) => log.rejected.push(reason),
            Outcome::Unknown(_) => {}
        }
    }

    async fn get(&mut self, kind: Kind, register: String) {
        let called = self.micros();
        let path = kind.path(&register);
        let query = if kind == Kind::Resource { "?consistency=linearizable" } else { "" };
        let Ok(response) = self.get_from_any_node(&format!("{path}{query}")).await else { return };
        let returned = Some(self.micros());
        let value = match response.status.as_u16() {
            200 => kind.value(&response.json()),
            404 => None,
            // An error gives no information about the stored value.
            _ => return,
        };
        let (client, register_op) = (self.number, RegisterOp::Get(value));
        let operation = Operation { client, key: register, did: register_op, called, returned };
        self.shared.log.lock().operations.push(operation);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_value_is_read_back() {
        for kind in [Kind::Resource, Kind::Window] {
            let body = kind.body("push:shared-1-0", 42);
            assert_eq!(kind.value(&body), Some(42));
        }
    }

    #[test]
    fn clients_share_one_register_per_tick_and_each_round_has_its_own() {
        assert_eq!(Kind::Resource.register(3, 7), "push:shared-3-1");
        assert_eq!(Kind::Resource.register(3, 8), "push:shared-3-0");
        assert_eq!(Kind::Window.register(3, 8), "shared-3");
    }
}
