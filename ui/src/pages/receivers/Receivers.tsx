import { useState } from "react";
import { send, write, writeCount } from "../../api/client";
import { type Ownership, ownerName, withScope } from "../../api/objects";
import type { Receiver, ReceiverKind, Receivers as ReceiverList, ReceiverTest } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { Age } from "../../components/health";
import { Dialog, Heading, QueryView, Table, Warning } from "../../components/layout";
import { Form, runAction } from "../../components/toasts";
import { kindName, RECEIVERS, receiverPath } from "./model";
import { ReceiverDialog } from "./ReceiverDialog";

/** Covers two attempts with the longest timeout that an integration can have. */
const TEST_TIMEOUT = 250_000;

function TestButton({ name }: { name: string }) {
  const [isBusy, setBusy] = useState(false);
  const test = async () => {
    setBusy(true);
    try {
      const response = await send(`${receiverPath(name)}/test`, {
        method: "POST",
        signal: AbortSignal.timeout(TEST_TIMEOUT),
      });
      const outcomes: ReceiverTest[] = await response.json();
      const errors = outcomes.flatMap(({ integration, error }) => (error ? [`${integration}: ${error}`] : []));
      if (errors.length > 0) throw new Error(`The test failed. ${errors.join("; ")}`);
      return { text: `Sent a test message to ${name}.` };
    } finally {
      setBusy(false);
      writeCount.set(writeCount.get() + 1);
    }
  };
  return (
    <button
      type="button"
      aria-label={`Send test to ${name}`}
      aria-disabled={isBusy}
      onClick={() => isBusy || runAction(test)}
    >
      {isBusy ? "Sending…" : "Send test"}
    </button>
  );
}

function LastDelivery({ receiver: { last_error: error, last_success: at } }: { receiver: Receiver }) {
  if (error)
    return (
      <span className="receiver-error">
        <b>Failed:</b> {error}
      </span>
    );
  return at ? (
    <span>
      Sent <Age since={at} /> ago
    </span>
  ) : (
    <span className="muted">Nothing sent yet</span>
  );
}

function alertsOf({ routed, version, matchers }: Receiver): string {
  if (!routed) return "None: no route leads here";
  return version ? matchers.join(", ") || "All, or as routed" : "Set in the configuration";
}

function DeleteDialog({ receiver: { name, version }, close }: { receiver: Receiver; close: () => void }) {
  return (
    <Dialog title={`Delete ${name}?`} close={close}>
      <Form action="Delete" submit={() => write("DELETE", `${receiverPath(name)}?if_version=${version}`).then(close)}>
        <p>It will no longer be notified, and its settings cannot be restored.</p>
      </Form>
    </Dialog>
  );
}

export default function Receivers() {
  const { canWrite, canEdit } = usePermissions();
  const query = useQuery<Omit<ReceiverList, "items"> & { items: (Receiver & Ownership)[] }>(RECEIVERS, 10);
  const kinds = useQuery<ReceiverKind[]>(canWrite ? "/api/v1/receiver-kinds" : null, Infinity).data;
  const [editing, setEditing] = useState<{ previous?: Receiver & Ownership }>();
  const [deleting, setDeleting] = useState<Receiver>();
  const actions = (one: Receiver & Ownership) => (
    <span className="tools receiver-actions">
      {one.kinds.length > 0 && <TestButton name={one.name} />}
      {canEdit(one) && one.version && (
        <>
          <button type="button" aria-label={`Replace ${one.name}`} onClick={() => setEditing({ previous: one })}>
            Replace…
          </button>
          <button type="button" aria-label={`Delete ${one.name}`} onClick={() => setDeleting(one)}>
            Delete…
          </button>
        </>
      )}
    </span>
  );
  return (
    <>
      <Heading title="Receivers">
        {kinds && (
          <button type="button" className="primary" onClick={() => setEditing({})}>
            Add receiver
          </button>
        )}
      </Heading>
      {query.data?.warning && <Warning>No one will be notified of outages: {query.data.warning}.</Warning>}
      <section className="card" aria-label="Receivers">
        <QueryView query={query}>
          {({ items }) => (
            <Table
              rows={items}
              id={({ name }) => name}
              emptyText={`A receiver gets a message when an incident starts and ends: by chat, email, push or webhook.${canWrite ? "" : " An operator can add one."}`}
              columns={[
                { name: "Name", cell: ({ name }) => <b>{name}</b> },
                { name: "Kind", cell: (one) => one.kinds.map(kindName).join(", ") || "–" },
                { name: "Alerts", cell: alertsOf },
                { name: "Owner", cell: (one) => withScope(one.declared_in ?? ownerName(one), one) },
                { name: "Last message", kind: "wide", cell: (one) => <LastDelivery receiver={one} /> },
                ...(canWrite ? [{ name: "Actions", cell: actions }] : []),
              ]}
            />
          )}
        </QueryView>
      </section>
      {editing && kinds && (
        <ReceiverDialog kinds={kinds} previous={editing.previous} close={() => setEditing(undefined)} />
      )}
      {deleting && <DeleteDialog receiver={deleting} close={() => setDeleting(undefined)} />}
    </>
  );
}
