import { useState } from "react";
import { get, INFRASTRUCTURE } from "../../api/client";
import type { Event } from "../../api/schemas";
import type { Resource } from "../../api/types";
import { useAsk } from "../../api/useAsk";
import { part } from "../../base/address";
import { capital, moment } from "../../base/words";
import { State } from "../../parts/health";
import { Answer, Card, Dialog, Facts, Table } from "../../parts/layout";

/** The OpenAPI document leaves `decided_from` untyped, because its shape changes with the health rules. */
type Happened = Event & { data: { decided_from?: { generation: number; input: { kind: string }; prior: object } } };

const SHOWN = 20;

function what({ type, data: { infrastructure_status: status } }: Happened): string {
  if (type.endsWith("declared.v1")) return "Resource created.";
  if (type.endsWith("changed.v1")) return "Configuration changed.";
  return status.reason || (status.previous_status ? `Previously ${status.previous_status.toLowerCase()}.` : "");
}

/** Shows the input and the previous state that led to a health transition. */
function Why({ event, resource, close }: { event: Happened; resource: Resource; close: () => void }) {
  const { infrastructure_status: status, decided_from: from } = event.data;
  return (
    <Dialog title={`Transition to ${status.health_status.toLowerCase()} at ${moment(event.time)}`} close={close}>
      <div className="form">
        <Facts
          all={[
            ["Previous health", capital(status.previous_status ?? "none")],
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
  const [open, setOpen] = useState<Happened>();
  const path = `${INFRASTRUCTURE}/resources/${part(resource.resource_id)}/events?decided_from=true&consistency=stale`;
  const asked = useAsk<Happened[]>(path, 60, {
    news: resource.sequence,
    load: (signal) => get(`${path}&after=${Math.max(0, resource.sequence - SHOWN)}`, signal),
  });
  const told = (event: Happened) => (
    <>
      {what(event)}{" "}
      {event.data.decided_from && (
        <button type="button" className="plain" onClick={() => setOpen(event)}>
          Details
        </button>
      )}
    </>
  );
  return (
    <Card title="Recent events">
      <Answer to={asked}>
        {(events) => (
          <Table
            rows={events.toReversed()}
            id={({ id }) => id}
            none="No stored events."
            columns={[
              { name: "Time", cell: ({ time }) => moment(time) },
              { name: "Health", cell: ({ data }) => <State health={data.infrastructure_status.health_status} /> },
              { name: "Event", kind: "wide", cell: told },
            ]}
          />
        )}
      </Answer>
      {open && <Why event={open} resource={resource} close={() => setOpen(undefined)} />}
    </Card>
  );
}
