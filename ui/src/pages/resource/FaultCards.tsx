// Open faults, which can be adjusted, or dismissed while they are not measured, and those that ended recently.

import { useState } from "react";
import { resourcePath } from "../../api/checks";
import { write } from "../../api/client";
import type { EndedFault, Fault } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import type { MachineFault, Resource } from "../../api/types";
import { formatDuration, formatTimestamp } from "../../base/format";
import { AdjustButton } from "../../components/adjustments/AdjustButton";
import { ConfirmDialog } from "../../components/ConfirmDialog";
import { Age, HealthLabel, ResourceLink } from "../../components/health";
import { Card, type Column, Table } from "../../components/layout";
import { withCode } from "../../components/withCode";
import { addsToReason, ENDINGS, faultName, faultsOf, valueAndLimit } from "./faults";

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
      {withCode(text)}
      {!measured && (
        <div className="muted">
          No longer measured. It ends within a day, unless the resource is down or not being checked.
        </div>
      )}
    </>
  );
}

function DismissDialog({ fault, close }: { fault: MachineFault; close: () => void }) {
  const { code, subject, seen_by = [] } = fault;
  const dismiss = async () => {
    for (const id of seen_by) await write("POST", `${resourcePath(id)}/faults/dismiss`, { code, subject });
  };
  return (
    <ConfirmDialog title={`Dismiss ${faultName(fault)}?`} action="Dismiss" confirm={dismiss} close={close}>
      The fault ends as dismissed, not as recovered. It opens again if a later check finds it.
    </ConfirmDialog>
  );
}

function SeenBy({ seen_by = [] }: MachineFault) {
  return (
    <span className="seen-by">
      {seen_by.map((id) => (
        <ResourceLink key={id} id={id} name={id} />
      ))}
    </span>
  );
}

/** `showsViews` adds the resources that report each fault, for a machine with several. */
export function FaultTable({ faults, showsViews }: { faults: MachineFault[]; showsViews?: boolean }) {
  const [dismissing, setDismissing] = useState<MachineFault>();
  const { canWrite } = usePermissions();
  const actions = (fault: MachineFault) => (
    <span className="tools row-actions">
      {!fault.measured && (
        <button type="button" aria-label={`Dismiss ${faultName(fault)}`} onClick={() => setDismissing(fault)}>
          Dismiss
        </button>
      )}
      <AdjustButton fault={{ id: fault.seen_by?.[0] ?? "", code: fault.code, subject: fault.subject }} />
    </span>
  );
  const columns: Column<MachineFault>[] = [
    {
      name: "Severity",
      cell: ({ severity }) => <HealthLabel health={severity === "critical" ? "CRITICAL" : "WARNING"} />,
    },
    { name: "Fault", cell: Identity },
    { name: "Description", kind: "wide", cell: Description },
  ];
  if (faults.some(({ value }) => value !== null)) columns.push({ name: "Value", kind: "number", cell: valueAndLimit });
  columns.push({ name: "Duration", kind: "number", cell: ({ since }) => <Age since={since} /> });
  if (showsViews) columns.push({ name: "Seen by", cell: SeenBy });
  if (canWrite) columns.push({ name: "Actions", cell: actions });
  return (
    <>
      <Table rows={faults} columns={columns} id={(fault) => `${fault.seen_by?.[0]} ${faultName(fault)}`} />
      {dismissing && <DismissDialog fault={dismissing} close={() => setDismissing(undefined)} />}
    </>
  );
}

export function OpenFaults({ resource }: { resource: Resource }) {
  const faults = faultsOf(resource);
  if (!addsToReason(faults)) return null;
  return (
    <Card title="Faults">
      <FaultTable faults={faults} />
    </Card>
  );
}

const ENDED_COLUMNS: Column<EndedFault>[] = [
  { name: "Ended", cell: ({ ended_at }) => formatTimestamp(ended_at) },
  { name: "How", cell: ({ ending }) => ENDINGS[ending] },
  { name: "Fault", cell: Identity },
  { name: "Last state", kind: "wide", cell: ({ text }) => withCode(text) },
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
