// The manual work on an incident: opening, assigning, taking notes and closing.

import { useState } from "react";
import { useLocation } from "wouter";
import { write } from "../../api/client";
import { displayName, usePermissions } from "../../api/session";
import type { Incident, Labels } from "../../api/types";
import { formatTimestamp } from "../../base/format";
import { useIncidentActions } from "../../components/incidentActions";
import { Card, Dialog, Hint, Table } from "../../components/layout";
import { Form, showToast } from "../../components/toasts";

export interface Handling {
  assignee: string | null;
  notes: { at: string; by: string; text: string; follow_up: boolean }[];
  is_manual: boolean;
  outside_cause?: string | null;
}

interface Props {
  incident: Incident & Handling;
}

const INCIDENTS = "/api/v1/incidents";

/** Names the author for a node without authentication. Other nodes ignore it. */
const post = (path: string, body: object) => write("POST", path, { ...body, by: displayName.get() || undefined });

function parseLabels(text: string): Labels {
  const pairs = text.split(",").filter((pair) => pair.trim());
  return Object.fromEntries(
    pairs.map((pair) => {
      const [, name, value] = pair.trim().match(/^(\w+)\s*=\s*(.+)$/) ?? [];
      if (!name || !value)
        throw new Error(`“${pair.trim()}” is not a label. Enter labels such as team=shop, service=cart.`);
      return [name, value];
    }),
  );
}

export function OpenIncidentButton() {
  const [isOpen, setOpen] = useState(false);
  const [, navigate] = useLocation();
  const submit = async (field: (name: string) => string) => {
    const body = { title: field("title"), severity: field("severity"), labels: parseLabels(field("labels")) };
    const { id } = await (await post(INCIDENTS, body)).json();
    navigate(`/incidents/${id}`);
  };
  return (
    <>
      <button type="button" onClick={() => setOpen(true)}>
        Open incident…
      </button>
      {isOpen && (
        <Dialog title="Open an incident" close={() => setOpen(false)}>
          <Form action="Open and notify" submit={submit}>
            <label>
              Title
              <input name="title" required maxLength={300} pattern=".*\S.*" autoComplete="off" />
            </label>
            <label>
              Severity
              <select name="severity">
                <option value="critical">Critical</option>
                <option value="warning">Warning</option>
              </select>
            </label>
            <label>
              Labels (optional)
              <input name="labels" placeholder="team=shop, service=cart" autoComplete="off" autoCapitalize="none" />
            </label>
            <Hint>As for an alert, the severity and the labels decide who is notified.</Hint>
          </Form>
        </Dialog>
      )}
    </>
  );
}

/** Only an incident that was opened by hand can be closed. Others end with their alerts. */
export function CloseIncidentButton({ incident: { id, state, is_manual } }: Props) {
  const [isOpen, setOpen] = useState(false);
  if (!usePermissions().canWrite || !is_manual || state === "resolved") return null;
  const submit = async (field: (name: string) => string) => {
    await post(`${INCIDENTS}/${id}/close`, { comment: field("comment") || undefined });
    showToast({ text: `Closed incident ${id}.` });
    setOpen(false);
  };
  return (
    <>
      <button type="button" onClick={() => setOpen(true)}>
        Close incident…
      </button>
      {isOpen && (
        <Dialog title={`Close incident ${id}?`} close={() => setOpen(false)}>
          <Form action="Close incident" submit={submit}>
            <label>
              Comment (optional)
              <input name="comment" maxLength={300} autoComplete="off" />
            </label>
          </Form>
        </Dialog>
      )}
    </>
  );
}

export function Assignment({ incident: { id, assignee } }: Props) {
  const actions = useIncidentActions();
  const { caller } = usePermissions();
  return (
    <span className="tools">
      {assignee !== caller?.name && (
        <button type="button" onClick={() => actions?.assignToMe(id)}>
          Assign to me
        </button>
      )}
      {assignee && (
        <button type="button" onClick={() => actions?.unassign(id)}>
          Unassign
        </button>
      )}
    </span>
  );
}

export function Notes({ incident: { id, notes } }: Props) {
  const [isAdding, setAdding] = useState(false);
  const { canWrite } = usePermissions();
  const submit = async (field: (name: string) => string) => {
    await post(`${INCIDENTS}/${id}/notes`, { text: field("text"), follow_up: field("follow_up") !== "" });
    setAdding(false);
  };
  const add = (
    <button type="button" onClick={() => setAdding(true)}>
      Add note…
    </button>
  );
  return (
    <Card title="Notes and follow-ups" tools={canWrite && add}>
      <Table
        rows={notes.map((note, place) => ({ ...note, place }))}
        id={({ place }) => place}
        emptyText="No notes yet."
        columns={[
          { name: "Time", cell: ({ at }) => formatTimestamp(at) },
          { name: "By", cell: ({ by }) => by || "–" },
          { name: "Kind", cell: ({ follow_up }) => (follow_up ? <b>Follow-up</b> : "Note") },
          { name: "Text", kind: "wide", cell: ({ text }) => <span className="multiline">{text}</span> },
        ]}
      />
      {isAdding && (
        <Dialog title="Add a note" close={() => setAdding(false)}>
          <Form action="Add note" submit={submit}>
            <label>
              Text
              <textarea name="text" rows={5} required maxLength={4000} />
            </label>
            <label className="with-icon">
              <input name="follow_up" type="checkbox" />
              List it as a follow-up in the report
            </label>
          </Form>
        </Dialog>
      )}
    </Card>
  );
}
