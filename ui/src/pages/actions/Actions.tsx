import { Link } from "wouter";
import { ACTIONS, useRuns } from "../../api/actions";
import type { Action, ActionList } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { number } from "../../base/format";
import { useQueryParams } from "../../base/url";
import { Stopped } from "../../components/actions/ActionsCard";
import { Confirm } from "../../components/actions/Confirm";
import { RunButton } from "../../components/actions/RunButton";
import { displayWord, Runs } from "../../components/actions/Runs";
import { Card, Empty, Heading, Hint, QueryView, Select, Table } from "../../components/layout";
import { useResourceNames } from "../../components/ResourceName";

const MAX_RUNS = 100;
const FINAL_STATES = ["succeeded", "failed", "unknown", "dry_run", "rejected", "expired", "cancelled"];

function StopOrResume({ list: { stopped, items } }: { list: ActionList }) {
  const { caller, canWriteAll } = usePermissions();
  if (!canWriteAll || (stopped ? caller?.role !== "admin" : items.length === 0)) return null;
  // The keys close an open dialog if someone else was faster, so that it never turns into its opposite.
  return stopped ? (
    <Confirm key="resume" label="Resume" title="Resume actions" path={`${ACTIONS}/resume`} done="Actions resumed.">
      <p>People, alerts and schedules can start actions again.</p>
    </Confirm>
  ) : (
    <Confirm key="stop" label="Stop all" title="Stop all actions" path={`${ACTIONS}/stop`} done="Actions stopped.">
      <p>
        Waiting runs are cancelled, and none starts until an administrator resumes actions. A call that was already sent
        is not undone.
      </p>
    </Confirm>
  );
}

function RunList({ filter, emptyText }: { filter: Record<string, string>; emptyText: string }) {
  return (
    <QueryView query={useRuns({ ...filter, limit: String(MAX_RUNS) })}>
      {({ items }) => (
        <>
          <Runs runs={items} emptyText={emptyText} />
          {items.length === MAX_RUNS && <Hint>Only the latest {MAX_RUNS} runs are shown.</Hint>}
        </>
      )}
    </QueryView>
  );
}

function Configured({ list: { items, stopped } }: { list: ActionList }) {
  const canRun = usePermissions().canWriteAll && !stopped;
  const targetCell = (action: Action) =>
    action.needs_target ? number(action.targets) : canRun ? <RunButton action={action} /> : "–";
  return (
    <Card title="Configured actions">
      <Table
        rows={items}
        id={({ name }) => name}
        empty={
          <Empty title="No actions are configured">
            An action repairs a problem, for example with a restart. An administrator declares it in the configuration
            file.
          </Empty>
        }
        columns={[
          { name: "Name", cell: ({ name }) => name },
          { name: "Kind", cell: ({ kind }) => kind },
          { name: "Mode", cell: ({ mode }) => displayWord(mode) },
          { name: "Trigger", cell: ({ trigger }) => trigger },
          { name: "Description", kind: "wide", cell: ({ description }) => description },
          { name: "Cooldown", kind: "number", cell: ({ cooldown }) => cooldown },
          { name: "Max per hour", kind: "number", cell: ({ max_per_hour }) => number(max_per_hour) },
          { name: "Targets", kind: "number", cell: targetCell },
        ]}
      />
      {canRun && items.length > 0 && <Hint>To run an action on a resource, open that resource's page.</Hint>}
    </Card>
  );
}

function History({ actions }: { actions: Action[] }) {
  const [parameters, change] = useQueryParams();
  const { action = "", state = "", resource = "", incident = "" } = Object.fromEntries(parameters);
  const nameOf = useResourceNames(resource ? [resource] : []);
  const scope = nameOf(resource) || (incident && `incident ${incident}`);
  const tools = (
    <>
      {scope && <Link href="/actions">Show all</Link>}
      <Select
        label="Action"
        value={action}
        options={{ "": "All actions", ...Object.fromEntries(actions.map(({ name }) => [name, name])) }}
        onChange={(action) => change({ action })}
      />
      <Select
        label="State"
        value={state}
        options={{ "": "All states", ...Object.fromEntries(FINAL_STATES.map((one) => [one, displayWord(one)])) }}
        onChange={(state) => change({ state })}
      />
    </>
  );
  return (
    <Card title={scope ? `History of ${scope}` : "History"} tools={tools}>
      <RunList filter={{ action, state, resource, incident }} emptyText="No runs." />
    </Card>
  );
}

export default function Actions() {
  const query = useQuery<ActionList>(ACTIONS, 5);
  return (
    <>
      <Heading title="Actions">{query.data && <StopOrResume list={query.data} />}</Heading>
      <QueryView query={query}>
        {(list) => (
          <>
            {list.stopped && <Stopped stop={list.stopped} />}
            {list.items.some(({ mode }) => mode === "approve") && (
              <Card title="Pending approvals">
                <RunList filter={{ state: "awaiting_approval" }} emptyText="No run is awaiting approval." />
              </Card>
            )}
            <Configured list={list} />
            <History actions={list.items} />
          </>
        )}
      </QueryView>
    </>
  );
}
