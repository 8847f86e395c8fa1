import { useState } from "react";
import { Link } from "wouter";
import type { OnCallStep, TeamOnCall } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { type Team, teamPath } from "../../api/teams";
import { useQuery } from "../../api/useQuery";
import { count } from "../../base/format";
import { Card, Empty, Hint, QueryView, StatList, Table, Warning } from "../../components/layout";
import { withCode } from "../../components/withCode";
import { formatHandover } from "../alerts/handover";
import { recipientName } from "../alerts/recipients";
import { EscalationDialog } from "./EscalationDialog";
import { describeDelay, names, summarize } from "./onCall";

function Steps({ steps }: { steps: OnCallStep[] }) {
  const rows = steps.map((step, index) => ({ ...step, number: index + 1 }));
  const nextShift = ({ next }: OnCallStep) => next && `${names(next.who)}, from ${formatHandover(next.from)}`;
  return (
    <>
      <Table
        rows={rows}
        id={({ number }) => number}
        emptyText="No one is notified."
        columns={[
          { name: "Step", cell: ({ number }) => number },
          { name: "When", cell: ({ after_seconds }) => describeDelay(after_seconds) },
          { name: "Notifies", cell: ({ notify }) => recipientName(notify) },
          { name: "Now", cell: ({ now }) => <b>{names(now)}</b> },
          { name: "Next shift", kind: "wide", cell: nextShift },
        ]}
      />
      {rows.map(
        ({ number, problem }) =>
          problem && (
            <Warning key={number}>
              Step {number}: {withCode(problem)}
            </Warning>
          ),
      )}
    </>
  );
}

function Overview({ onCall: { steps, repeat, warning_steps } }: { onCall: TeamOnCall }) {
  const { first, backup, handover } = summarize(steps);
  return (
    <>
      <section aria-label="Paged now and next">
        <StatList
          all={[
            ["Paged now", names(first?.who ?? [])],
            [
              "If unacknowledged",
              names(backup?.who ?? []),
              backup && describeDelay(backup.after_seconds).toLowerCase(),
            ],
            ["Next on call", handover ? names(handover.who) : "–", handover && `from ${formatHandover(handover.from)}`],
          ]}
        />
      </section>
      <Steps steps={steps} />
      {repeat > 0 && <Hint>If no one acknowledges, the steps are repeated {count(repeat, "time")}.</Hint>}
      {warning_steps && (
        <>
          <h3>Warnings</h3>
          <Steps steps={warning_steps} />
        </>
      )}
    </>
  );
}

function Others({ others = [] }: Pick<TeamOnCall, "others">) {
  if (others.length === 0) return null;
  return (
    <>
      <h3>Also notified, by routes</h3>
      <Table
        rows={others.map((other, index) => ({ ...other, index }))}
        id={({ index }) => index}
        emptyText="No one else is notified."
        columns={[
          { name: "Alerts", cell: ({ gets_all }) => (gets_all ? "All" : "Some") },
          { name: "When", cell: ({ step }) => describeDelay(step.after_seconds) },
          { name: "Notifies", cell: ({ step }) => recipientName(step.notify) },
          { name: "Now", cell: ({ step }) => names(step.now) },
        ]}
      />
    </>
  );
}

export function Paging({ team }: { team: Team }) {
  const { caller, canConfigure, canWrite } = usePermissions();
  const membership = caller?.teams.find(({ name }) => name === team.name);
  // Someone who reads everything also sees the teams of others.
  const isOperator = membership ? membership.role === "operator" : canWrite && !caller?.acting_team;
  const query = useQuery<TeamOnCall>(`${teamPath(team.name)}/on-call`, 30);
  // The team as it was when the dialog opened.
  const [edited, setEdited] = useState<Team>();
  const hasEscalation = !!team.escalation?.steps?.length;
  const tools = (
    <>
      <Link href="/alerts/on-call" className="button">
        Schedules
      </Link>
      {team.managed_by === "api" && (canConfigure || isOperator) && (
        <button type="button" className="primary" onClick={() => setEdited(team)}>
          {hasEscalation ? "Edit escalation" : "Set up escalation"}
        </button>
      )}
    </>
  );
  return (
    <Card title="Who is paged?" tools={tools}>
      <QueryView query={query}>
        {(onCall) =>
          onCall.steps.length > 0 ? (
            <Overview onCall={onCall} />
          ) : (
            <Empty title="No one is known to be paged">
              The team has no escalation, and no route leads to its schedules or receivers. An escalation pages one
              person after the other, until someone acknowledges.
            </Empty>
          )
        }
      </QueryView>
      {!hasEscalation && !!query.data?.steps.length && (
        <Hint>The team has no escalation, so these are the routes that its critical alerts take.</Hint>
      )}
      <Others others={query.data?.others} />
      {edited && <EscalationDialog team={edited} close={() => setEdited(undefined)} />}
    </Card>
  );
}
