import { useState } from "react";
import { nounOf } from "../../api/checks";
import { get, INFRASTRUCTURE } from "../../api/client";
import type { Event } from "../../api/schemas";
import type { Resource } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { capitalize, formatTimestamp } from "../../base/format";
import { encodeSegment } from "../../base/url";
import { HealthLabel } from "../../components/health";
import { Card, Dialog, QueryView, StatList, Table } from "../../components/layout";
import { withCode } from "../../components/withCode";
import { describeEndings } from "./faults";

/** The OpenAPI document leaves `decided_from` untyped, because its shape changes with the health rules. */
type ResourceEvent = Event & {
  data: { decided_from?: { generation: number; input: { kind: string }; prior: object } };
};

const MAX_EVENTS = 20;

function describe({ type, data: { infrastructure_status: status, reason_code } }: ResourceEvent, noun: string): string {
  if (type.endsWith("declared.v1")) return `${capitalize(noun)} added.`;
  if (type.endsWith("changed.v1")) return "Configuration changed.";
  if (reason_code === "paused") return "Paused.";
  return status.reason || (status.previous_status ? `Previously ${status.previous_status.toLowerCase()}.` : "");
}

/** Shows the input and the previous state that led to a health transition. */
function TransitionDialog({ event, resource, close }: { event: ResourceEvent; resource: Resource; close: () => void }) {
  const { infrastructure_status: status, decided_from: from } = event.data;
  return (
    <Dialog
      title={`Transition to ${status.health_status.toLowerCase()} at ${formatTimestamp(event.time)}`}
      close={close}
    >
      <div className="form">
        <StatList
          all={[
            ["Previous health", capitalize(status.previous_status ?? "none")],
            ["Trigger", from?.input.kind.replaceAll("_", " "), status.reason],
            ["Configuration", from?.generation === resource.generation ? "Current version" : "Earlier version"],
          ]}
        />
        <h3>Input</h3>
        <pre>{JSON.stringify(from?.input, null, 2)}</pre>
        <details>
          <summary>Previous state</summary>
          <pre>{JSON.stringify(from?.prior, null, 2)}</pre>
        </details>
      </div>
    </Dialog>
  );
}

export function Events({ resource }: { resource: Resource }) {
  const [open, setOpen] = useState<ResourceEvent>();
  const path = `${INFRASTRUCTURE}/resources/${encodeSegment(resource.resource_id)}/events?decided_from=true&consistency=stale`;
  const query = useQuery<ResourceEvent[]>(path, 60, {
    refetchOn: resource.sequence,
    load: (signal) => get(`${path}&after=${Math.max(0, resource.sequence - MAX_EVENTS)}`, signal),
  });
  const noun = nounOf(resource);
  const eventCell = (event: ResourceEvent) => (
    <>
      {withCode(describe(event, noun))}{" "}
      {event.data.decided_from && (
        <button type="button" className="plain" onClick={() => setOpen(event)}>
          Details
        </button>
      )}
      {describeEndings(event.data.ended_faults ?? []).map((ending) => (
        <div key={ending} className="muted">
          {ending}
        </div>
      ))}
    </>
  );
  if (query.data?.length === 0) return null;
  return (
    <Card title="Recent events">
      <QueryView query={query}>
        {(events) => (
          <Table
            rows={events.toReversed()}
            id={({ id }) => id}
            columns={[
              { name: "Time", cell: ({ time }) => formatTimestamp(time) },
              { name: "Health", cell: ({ data }) => <HealthLabel health={data.infrastructure_status.health_status} /> },
              { name: "Event", kind: "wide", cell: eventCell },
            ]}
          />
        )}
      </QueryView>
      {open && <TransitionDialog event={open} resource={resource} close={() => setOpen(undefined)} />}
    </Card>
  );
}
