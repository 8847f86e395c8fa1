//! Applies the requests of people.

use super::{Inputs, Ledger, MAX_RUNS, draft};
use crate::{Action, Author, Cause, Request, RequestError, Run, RunRequest, State, Stop};

impl Ledger {
    /// Returns the runs that the request concerns.
    pub(crate) fn apply(
        &mut self,
        request: Request,
        inputs: &Inputs<'_>,
    ) -> Result<Vec<Run>, RequestError> {
        let mut ids = Vec::new();
        match request {
            Request::Run(request) => ids = self.request_runs(&request, inputs)?,
            Request::Approve(id, author) => ids.push(self.approve(id, &author, inputs)?),
            Request::Reject(id, author) => {
                self.expect_state(id, State::is_pending)?;
                self.edit(id).transition(
                    State::Rejected,
                    &decision("rejected", &author),
                    Some(&author.name),
                    inputs.now,
                );
                ids.push(id);
            }
            Request::Stop(author) => {
                self.edit_head().stop = Some(Stop { author, at: inputs.now.wall });
                self.cancel_obsolete(inputs);
            }
            Request::Resume => {
                self.edit_head().stop = None;
                for id in self.ids(|run| run.is_open_failure) {
                    self.edit(id).is_open_failure = false;
                }
            }
            Request::Executed(id, result) => self.executed(id, result, inputs),
        }
        Ok(ids.iter().map(|id| self.runs[id].clone()).collect())
    }

    fn request_runs(
        &mut self,
        request: &RunRequest,
        inputs: &Inputs<'_>,
    ) -> Result<Vec<u64>, RequestError> {
        let key = &request.idempotency_key;
        let earlier = self.ids(|run| key.is_some() && run.idempotency_key == *key);
        if !earlier.is_empty() {
            return Ok(earlier);
        }
        let action = inputs
            .action(&request.action)
            .ok_or_else(|| RequestError::no_action(&request.action))?;
        let runs = drafts(action, request, inputs)?;
        if self.runs.len() + runs.len() > MAX_RUNS {
            return Err(RequestError::Rejected(format!(
                "{MAX_RUNS} runs are in progress or still count towards a limit; retry later"
            )));
        }
        let mut usage = self.usage(action, &runs[0], inputs);
        for run in &runs {
            let checked = self
                .check_guards(action, run, inputs)
                .and_then(|()| usage.check(action, run, inputs));
            if let Err(obstacle) = checked {
                let id = self.insert(Run { idempotency_key: None, ..run.clone() }, inputs);
                self.defer(id, State::Rejected, obstacle.clone(), inputs);
                return Err(RequestError::Blocked { subject: run.subject(), obstacle });
            }
            usage.add(action, run, inputs);
        }
        Ok(runs.into_iter().map(|run| self.insert(run, inputs)).collect())
    }

    fn approve(
        &mut self,
        id: u64,
        author: &Author,
        inputs: &Inputs<'_>,
    ) -> Result<u64, RequestError> {
        self.cancel_obsolete(inputs);
        let run = self.expect_state(id, |state| state == State::AwaitingApproval)?;
        let normalized = |name: &str| name.trim().to_lowercase();
        let is_same_person = author.person.is_some() && run.requester == author.person;
        if is_same_person || normalized(&run.call.requested_by) == normalized(&author.name) {
            return Err(RequestError::Rejected(format!(
                "{} requested run {id}, so another person must approve it",
                author.name
            )));
        }
        let run = self.edit(id);
        run.approved_by = Some(author.name.clone());
        run.transition(
            State::Queued,
            &decision("approved", author),
            Some(&author.name),
            inputs.now,
        );
        Ok(id)
    }

    fn expect_state(&self, id: u64, is_valid: fn(State) -> bool) -> Result<&Run, RequestError> {
        let run = self.runs.get(&id).ok_or_else(|| RequestError::no_run(id))?;
        let state = run.state.as_str();
        Err(RequestError::Rejected(match &run.approved_by {
            _ if is_valid(run.state) => return Ok(run),
            Some(by) => format!("{by} has already approved run {id}, and its state is `{state}`"),
            None if run.state == State::Preparing => {
                format!("run {id} has no plan yet; retry in a moment")
            }
            None => match run.obstacle.clone() {
                Some(obstacle) => {
                    return Err(RequestError::NotRun { id, state: state.to_owned(), obstacle });
                }
                None => format!("the state of run {id} is `{state}`: {}", run.detail),
            },
        }))
    }
}

/// Returns at least one run. One without a target is rejected later if the action needs one.
fn drafts(
    action: &Action,
    request: &RunRequest,
    inputs: &Inputs<'_>,
) -> Result<Vec<Run>, RequestError> {
    let build = |target: Option<&_>| {
        let run = draft(action, target, Cause::Manual, &request.author.name, inputs);
        Run {
            incident: inputs.incident_of(&run),
            comment: request.author.comment.clone(),
            requester: request.author.person.clone(),
            is_dry_run: run.is_dry_run || request.is_dry_run,
            idempotency_key: request.idempotency_key.clone(),
            ..run
        }
    };
    if request.resources.is_empty() {
        return Ok(vec![build(None)]);
    }
    let runs = request.resources.iter().map(|id| {
        let missing = || RequestError::NotFound(format!("there is no resource {id}"));
        Ok(build(Some(&inputs.inventory.get(id).ok_or_else(missing)?)))
    });
    runs.collect()
}

fn decision(verb: &str, Author { name, comment, .. }: &Author) -> String {
    format!("{verb} by {name}{}{comment}", if comment.is_empty() { "" } else { ": " })
}
