// A resource's open faults, of which an unmeasured one can be dismissed, and those that ended recently.

import { useState } from "react";
import { resourcePath } from "../../api/checks";
import { write } from "../../api/client";
import type { EndedFault, Fault } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import type { Resource } from "../../api/types";
import { formatDuration, formatTimestamp } from "../../base/format";
import { ConfirmDialog } from "../../components/ConfirmDialog";
import { Age, HealthLabel } from "../../components/health";
import { Card, type Column, Table } from "../../components/layout";
import { addsToReason, ENDINGS, faultName, valueAndLimit } from "./faults";

function Identity({ code, subject }: Pick<Fault, "code" | "subject">) {
  return (
    <span title={faultName({ code, subject })}>
      <code>{code}</code> {subject}
    </span>
  );
}

function Description({ text, measured }: Fault) {
  return (
    <>
      {text}
      {!measured && (
        <div className="muted">
          No longer measured. It ends within a day, unless the resource is down or not being checked.
        </div>
      )}
    </>
  );
}

function DismissDialog({ id, fault, close }: { id: string; fault: Fault; close: () => void }) {
  const { code, subject } = fault;
  const dismiss = () => write("POST", `${resourcePath(id)}/faults/dismiss`, { code, subject });
  return (
    <ConfirmDialog title={`Dismiss ${faultName(fault)}?`} action="Dismiss" confirm={dismiss} close={close}>
      The fault ends as dismissed, not as recovered. It opens again if a later check finds it.
    </ConfirmDialog>
  );
}

export function OpenFaults({ resource }: { resource: Resource }) {
  const [dismissing, setDismissing] = useState<Fault>();
  const { canWrite } = usePermissions();
  const faults = resource.faults ?? [];
  if (!addsToReason(faults)) return null;
  const dismissButton = (fault: Fault) =>
    !fault.measured && (
      <button type="button" aria-label={`Dismiss ${faultName(fault)}`} onClick={() => setDismissing(fault)}>
        Dismiss
      </button>
    );
  const columns: Column<Fault>[] = [
    {
      name: "Severity",
      cell: ({ severity }) => <HealthLabel health={severity === "critical" ? "CRITICAL" : "WARNING"} />,
    },
    { name: "Fault", cell: Identity },
    { name: "Description", kind: "wide", cell: Description },
  ];
  if (faults.some(({ value }) => value !== null)) columns.push({ name: "Value", kind: "number", cell: valueAndLimit });
  columns.push({ name: "Duration", kind: "number", cell: ({ since }) => <Age since={since} /> });
  if (canWrite && faults.some(({ measured }) => !measured)) columns.push({ name: "Actions", cell: dismissButton });
  return (
    <Card title="Faults">
      <Table rows={faults} columns={columns} id={faultName} />
      {dismissing && (
        <DismissDialog id={resource.resource_id} fault={dismissing} close={() => setDismissing(undefined)} />
      )}
    </Card>
  );
}

const ENDED_COLUMNS: Column<EndedFault>[] = [
  { name: "Ended", cell: ({ ended_at }) => formatTimestamp(ended_at) },
  { name: "How", cell: ({ ending }) => ENDINGS[ending] },
  { name: "Fault", cell: Identity },
  { name: "Last state", kind: "wide", cell: ({ text }) => text },
  {
    name: "Duration",
    kind: "number",
    cell: ({ since, ended_at }) => formatDuration(Date.parse(ended_at) - Date.parse(since)),
  },
];

export function EndedFaults({ resource: { ended_faults: ended } }: { resource: Resource }) {
  if (!ended) return null;
  return (
    <Card title="Recently ended faults">
      <Table rows={ended} columns={ENDED_COLUMNS} id={(fault) => `${fault.ended_at} ${faultName(fault)}`} />
    </Card>
  );
}
