//! A simulated cluster. It reloads the ledger from the stored records after every step, as a failover would.

mod automatic;
mod manual;
mod random;
mod recommended;

use std::{collections::BTreeMap, rc::Rc, sync::Arc};

use alerts::Now;
use analyzer::Recommendations;
use kit::action::{ActionError, Plan, StepOutput, Target};
use model::{
    HealthStatus::{self, Critical, Healthy},
    Incarnation, Millis, ResourceId, ResourceSpec, ResourceType,
    event::ClusterIdentity,
};

use super::{Firing, Inputs, Inventory, Ledger, Monitored, Share};
use crate::{
    Action, Author, Mode, Request, RequestError, Run, RunRequest, State, Trigger,
    action::{Runner, Selection},
};

struct World {
    now: Now,
    cluster: ClusterIdentity,
    action: Action,
    resources: BTreeMap<ResourceId, Monitored>,
    alerts: BTreeMap<String, Firing>,
    workload: Option<String>,
    scan: Recommendations,
    stored: BTreeMap<String, Arc<[u8]>>,
    ledger: Ledger,
    calls: Vec<Run>,
}

fn id(n: usize) -> ResourceId {
    ResourceId::from_natural(&format!("service:{n}"))
}

fn author(name: &str) -> Author {
    Author { name: name.to_owned(), ..Author::default() }
}

fn resource(n: usize) -> Monitored {
    let spec = ResourceSpec::fed(id(n), ResourceType::Service, "", "");
    let target = serde_json::json!({
        "id": spec.id, "resource_type": "SERVICE", "name": "", "labels": {}, "status": "", "reason": "",
    });
    Monitored {
        spec: Arc::new(spec),
        target: serde_json::from_value::<Target>(target).unwrap(),
        incarnation: Incarnation { index: 1, position: 0 },
        status: Healthy,
        is_in_maintenance: false,
        suppressed_by: None,
        is_flapping: false,
        is_stale: false,
        is_recovering: false,
        node: None,
        agent: None,
    }
}

impl Inventory for BTreeMap<ResourceId, Monitored> {
    fn get(&self, id: &ResourceId) -> Option<Monitored> {
        Self::get(self, id).cloned()
    }

    fn selected(&self, _: &Action) -> (Rc<[ResourceId]>, Share) {
        (self.keys().cloned().collect(), self.overall())
    }

    fn count_selected(&self, _: &Action, wanted: ResourceType) -> usize {
        self.values().filter(|resource| resource.target.resource_type == wanted).count()
    }

    fn overall(&self) -> Share {
        Share::of(self.values().map(|resource| (resource.status, 1)))
    }
}

impl World {
    /// Healthy resources, and an action with the default limits that runs when one is critical.
    fn new(resources: usize, mode: Mode) -> Self {
        let action = Action {
            name: "restart".to_owned(),
            description: String::new(),
            trigger: Trigger::Health(Critical),
            mode,
            cooldown: Millis::from_secs(1_800),
            max_per_hour: 3,
            selection: Some(Selection::default()),
            during: None,
            max_share_percent: 50,
            max_unhealthy_percent: 50,
            timeout: Millis::from_secs(30),
            verify: Millis::from_secs(300),
            approval_timeout: Millis::from_secs(900),
            runner: Runner::Agent { name: None, action: String::new() },
            bounds: None,
            digest: String::new(),
        };
        let (now, alerts, workload, stored, ledger, calls) = Default::default();
        let cluster =
            ClusterIdentity { id: uuid::Uuid::nil(), incarnation: 1, name: String::new() };
        let resources = (0..resources).map(|n| (id(n), resource(n))).collect();
        let scan = Recommendations::default();
        Self { now, cluster, action, resources, alerts, workload, scan, stored, ledger, calls }
    }

    fn step<T>(&mut self, change: impl FnOnce(&mut Ledger, &Inputs<'_>) -> T) -> T {
        let (cluster, actions) = (&self.cluster, std::slice::from_ref(&self.action));
        let inputs = Inputs {
            now: self.now,
            cluster,
            actions,
            alerts: &self.alerts,
            inventory: &self.resources,
            recommendations: &self.scan,
        };
        let result = change(&mut self.ledger, &inputs);
        self.calls.extend(self.ledger.advance(&inputs));
        for (key, value) in self.ledger.take_changes() {
            match value {
                Some(value) => self.stored.insert(key, value),
                None => self.stored.remove(&key),
            };
        }
        let head = self.stored.get("action/head");
        let runs = self.stored.range("action/run/".to_owned()..);
        let reloaded = Ledger::new(
            head.map(|bytes| serde_json::from_slice(bytes).unwrap()).unwrap_or_default(),
            runs.map(|(_, bytes)| serde_json::from_slice(bytes).unwrap()).collect(),
        );
        assert_eq!(reloaded.runs, self.ledger.runs);
        self.ledger = reloaded;
        result
    }

    /// Lets time pass, and then completes the leader's tasks. Inspections find no evidence.
    fn wait(&mut self, seconds: u64) {
        self.now = self.now.after(Millis::from_secs(seconds));
        self.step(|_, _| ());
        let plan = Plan { cooldown_key: self.workload.clone(), ..Plan::default() };
        self.step(|ledger, inputs| {
            for id in ledger.ids(|run| run.state == State::Preparing) {
                let summary = ledger.runs[&id].call.summary_of_changes();
                ledger.prepared(id, Ok(StepOutput::Plan(Plan { summary, ..plan.clone() })), inputs);
            }
            for id in ledger.ids(|run| inputs.now.time >= run.deadline.time) {
                ledger.inspected(id, Err(ActionError::Unknown(String::new())), inputs);
            }
            for id in ledger.ids(|run| !run.unpublished.is_empty()) {
                ledger.mark_published(id, ledger.runs[&id].unpublished.len());
            }
        });
    }

    fn submit(&mut self, request: Request) -> Result<Vec<Run>, RequestError> {
        self.step(|ledger, inputs| ledger.apply(request, inputs))
    }

    fn request(&mut self, targets: &[usize]) -> Result<Vec<Run>, RequestError> {
        let (action, resources) =
            (self.action.name.clone(), targets.iter().copied().map(id).collect());
        let result = self.submit(Request::Run(RunRequest {
            action,
            resources,
            author: author("ann"),
            ..RunRequest::default()
        }));
        self.wait(0);
        result
    }

    /// Responds to calls with success, until none is in flight.
    fn respond(&mut self) {
        while let Some(id) = self.ledger.ids(|run| run.state == State::Running).pop() {
            self.submit(Request::Executed(id, Ok(StepOutput::Text(String::new())))).unwrap();
        }
    }

    fn target(&mut self, n: usize) -> &mut Monitored {
        self.resources.get_mut(&id(n)).unwrap()
    }

    /// Sets a resource's health, and fires or resolves its alert.
    fn set(&mut self, n: usize, status: HealthStatus) {
        let resource = Some(id(n));
        if std::mem::replace(&mut self.target(n).status, status) == Healthy && status != Healthy {
            let alert = Firing { resource, is_outage: true, ..Firing::default() };
            self.alerts.insert(format!("{}/{n}", self.now.time.0), alert);
        } else if status == Healthy {
            self.alerts.retain(|_, alert| alert.resource != resource);
        }
    }

    fn states(&self) -> Vec<State> {
        self.ledger.runs().map(|run| run.state).collect()
    }

    #[track_caller]
    fn assert_last(&self, state: State, words: &str) {
        let last = self.ledger.runs().next_back().unwrap();
        assert!(
            last.state == state && last.detail.contains(words),
            "{:?}: {}",
            last.state,
            last.detail
        );
    }
}

/// A change of the world, and words of the reason that it should cause.
type Case = (fn(&mut World), &'static str);
