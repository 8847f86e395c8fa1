// The manual work on an incident: opening, assigning, taking notes and closing.

import { Plus } from "lucide-react";
import { useState } from "react";
import { useLocation } from "wouter";
import { write } from "../../api/client";
import { displayName, usePermissions } from "../../api/session";
import type { Incident } from "../../api/types";
import { formatTimestamp } from "../../base/format";
import { Combobox } from "../../components/Combobox";
import { CheckboxField, SelectField, TextAreaField, TextField } from "../../components/fields";
import { useIncidentActions } from "../../components/incidentActions";
import { Dialog, Table } from "../../components/layout";
import { useLabelPairs } from "../../components/SelectorField";
import { Form, showToast } from "../../components/toasts";
import { WhoIsNotified } from "../../components/WhoIsNotified";
import { fixedLabels, isEquality, parseMatchers } from "./matchers";

interface Props {
  incident: Incident;
}

const INCIDENTS = "/api/v1/incidents";

/** Names the author for a node without authentication. Other nodes ignore it. */
const post = (path: string, body: object) => write("POST", path, { ...body, by: displayName.get() || undefined });

function OpenIncidentDialog({ close }: { close: () => void }) {
  const [, navigate] = useLocation();
  const [severity, setSeverity] = useState("critical");
  const [text, setText] = useState("");
  const options = useLabelPairs();
  const matchers = parseMatchers(text);
  const labels = matchers?.every(isEquality) ? fixedLabels(matchers) : undefined;
  const submit = async (field: (name: string) => string) => {
    if (!labels) throw new Error(`“${text}” is not a list of labels. Enter labels such as team=shop, service=cart.`);
    const { id } = await (await post(INCIDENTS, { title: field("title"), severity, labels })).json();
    navigate(`/incidents/${id}`);
  };
  return (
    <Dialog title="Open an incident" close={close}>
      <Form action="Open and notify" submit={submit}>
        <TextField label="Title" name="title" required maxLength={300} pattern=".*\S.*" />
        <SelectField
          label="Severity"
          options={{ critical: "Critical", warning: "Warning" }}
          value={severity}
          onChange={({ target }) => setSeverity(target.value)}
        />
        <Combobox
          label="Labels (optional)"
          placeholder="team=shop, service=cart"
          isList
          options={options}
          value={text}
          onChange={setText}
        />
        {labels && <WhoIsNotified labels={{ alertname: "ManualIncident", ...labels, severity }} />}
      </Form>
    </Dialog>
  );
}

export function OpenIncidentButton() {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button type="button" className="primary" onClick={() => setOpen(true)}>
        <Plus /> Open incident
      </button>
      {isOpen && <OpenIncidentDialog close={() => setOpen(false)} />}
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
        Close incident
      </button>
      {isOpen && (
        <Dialog title={`Close incident ${id}?`} close={() => setOpen(false)}>
          <Form action="Close incident" submit={submit}>
            <TextField label="Comment (optional)" name="comment" maxLength={300} />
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

export function AddNoteButton({ incident: { id } }: Props) {
  const [isAdding, setAdding] = useState(false);
  const submit = async (field: (name: string) => string) => {
    await post(`${INCIDENTS}/${id}/notes`, { text: field("text"), follow_up: field("follow_up") !== "" });
    setAdding(false);
  };
  return (
    <>
      <button type="button" onClick={() => setAdding(true)}>
        Add note
      </button>
      {isAdding && (
        <Dialog title="Add a note" close={() => setAdding(false)}>
          <Form action="Save" submit={submit}>
            <TextAreaField label="Text" name="text" rows={5} required maxLength={4000} spellCheck />
            <CheckboxField label="List it as a follow-up in the report" name="follow_up" />
          </Form>
        </Dialog>
      )}
    </>
  );
}

export function Notes({ incident: { notes } }: Props) {
  if (notes.length === 0) return null;
  return (
    <Table
      rows={notes.map((note, place) => ({ ...note, place }))}
      id={({ place }) => place}
      columns={[
        { name: "Time", cell: ({ at }) => formatTimestamp(at) },
        { name: "By", cell: ({ by }) => by || "–" },
        { name: "Kind", cell: ({ follow_up }) => (follow_up ? <b>Follow-up</b> : "Note") },
        { name: "Text", kind: "wide", cell: ({ text }) => <span className="multiline">{text}</span> },
      ]}
    />
  );
}
