// Runs of actions. Their plans and output come from targets, and are only ever rendered as text.

import { useState } from "react";
import { Link } from "wouter";
import { RUNS } from "../../api/actions";
import type { ActionRun } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import type { Health } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { capitalize, formatTimestamp } from "../../base/format";
import { ResourceLink } from "../health";
import { Dialog, Hint, QueryView, StatList, Table } from "../layout";
import { ResourceName } from "../ResourceName";
import { Confirm } from "./Confirm";

const ICONS: Record<string, Health> = {
  succeeded: "HEALTHY",
  failed: "CRITICAL",
  unknown: "UNKNOWN",
  awaiting_approval: "WARNING",
};
const MAX_SUMMARY_LENGTH = 160;

/** Formats a state or a mode. */
export const displayWord = (word: string): string =>
  word === "unknown" ? "Outcome unknown" : capitalize(word.replaceAll("_", " "));

function summary({ state, detail, plan }: ActionRun): string {
  const text = (["awaiting_approval", "dry_run"].includes(state) ? plan : detail || plan) ?? "";
  return text.length > MAX_SUMMARY_LENGTH ? `${text.slice(0, MAX_SUMMARY_LENGTH)}…` : text;
}

function TextBlock({ title, text }: { title: string; text?: string | null }) {
  if (!text) return null;
  return (
    <div>
      <h3>{title}</h3>
      <pre>{text}</pre>
    </div>
  );
}

function Request({ run }: { run: ActionRun }) {
  return (
    <>
      <StatList
        all={[
          ["Action", run.action],
          ["Target", run.resource ? <ResourceName key="" id={run.resource} /> : "None", run.resource],
          ["Requested by", run.requested_by, formatTimestamp(run.requested_at)],
        ]}
      />
      <TextBlock title="Comment" text={run.comment} />
      <TextBlock title="Plan" text={run.plan} />
      {run.state === "awaiting_approval" && run.expires_at && (
        <Hint>This request expires at {formatTimestamp(run.expires_at)}.</Hint>
      )}
    </>
  );
}

function RunDialog({ id, close }: { id: number; close: () => void }) {
  const query = useQuery<ActionRun>(`${RUNS}/${id}`, 3);
  return (
    <Dialog title={query.data ? `Run ${id}: ${displayWord(query.data.state)}` : `Run ${id}`} close={close}>
      <QueryView query={query}>
        {(run) => (
          <div className="form">
            <Request run={run} />
            {run.approved_by && <p>Approved by {run.approved_by}.</p>}
            {run.detail !== run.plan && run.detail !== run.output && <TextBlock title="Result" text={run.detail} />}
            <TextBlock title="Output" text={run.output} />
            {run.incident !== null && <Link href={`/incidents/${run.incident}`}>Incident {run.incident}</Link>}
          </div>
        )}
      </QueryView>
    </Dialog>
  );
}

function Decision({ run }: { run: ActionRun }) {
  const { canWrite } = usePermissions();
  if (!canWrite || run.state !== "awaiting_approval") return null;
  return Object.entries({ Approve: "Approved", Reject: "Rejected" }).map(([verb, done]) => (
    <Confirm
      key={verb}
      label={verb}
      title={`${verb} run ${run.id}`}
      path={`${RUNS}/${run.id}/${verb.toLowerCase()}`}
      done={`${done} run ${run.id}.`}
    >
      <Request run={run} />
    </Confirm>
  ));
}

export function Runs({ runs, emptyText }: { runs: ActionRun[]; emptyText: string }) {
  const [open, setOpen] = useState<number>();
  const stateCell = ({ state }: ActionRun) => (
    <span className="state">
      <span className={`health-icon ${ICONS[state] ?? ""}`} />
      {displayWord(state)}
    </span>
  );
  const buttonCell = (run: ActionRun) => (
    <div className="tools">
      <button type="button" className="plain" onClick={() => setOpen(run.id)}>
        {run.output ? "Output" : "Details"}
      </button>
      <Decision run={run} />
    </div>
  );
  return (
    <>
      <Table
        rows={runs}
        id={({ id }) => id}
        emptyText={emptyText}
        columns={[
          { name: "Run", cell: ({ id, action }) => `${id} · ${action}` },
          { name: "Target", cell: ({ resource }) => resource && <ResourceLink id={resource} /> },
          { name: "State", cell: stateCell },
          { name: "Requested", cell: ({ requested_at }) => formatTimestamp(requested_at) },
          { name: "By", cell: ({ requested_by }) => requested_by },
          { name: "Plan or result", kind: "wide", cell: summary },
          { name: "More", cell: buttonCell },
        ]}
      />
      {open !== undefined && <RunDialog id={open} close={() => setOpen(undefined)} />}
    </>
  );
}
