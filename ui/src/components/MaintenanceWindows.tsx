import { INFRASTRUCTURE, write } from "../api/client";
import { usePermissions } from "../api/session";
import type { MaintenanceWindow } from "../api/types";
import { now } from "../base/clock";
import { count, formatTimestamp } from "../base/format";
import { encodeSegment } from "../base/url";
import { Table } from "./layout";
import { runAction } from "./toasts";

function end({ name, selector, resource_ids, starts_at, ends_at, reason, covers }: MaintenanceWindow): void {
  const [path, again] = [
    `${INFRASTRUCTURE}/maintenance/${encodeSegment(name)}`,
    { selector, resource_ids, starts_at, ends_at, reason: reason || null },
  ];
  runAction(async () => {
    await write("DELETE", path);
    return {
      text: `Maintenance ended for ${count(covers, "resource")}.`,
      undo: () => write("PUT", path, again),
    };
  });
}

const hasBegun = (window: MaintenanceWindow) => Date.parse(window.starts_at) <= now();

export function MaintenanceWindows({ all }: { all: MaintenanceWindow[] }) {
  const { canWrite } = usePermissions();
  const button = (window: MaintenanceWindow) => (
    <button type="button" onClick={() => end(window)}>
      {!hasBegun(window) ? "Cancel" : Date.parse(window.ends_at) > now() ? "End now" : "Remove"}
    </button>
  );
  return (
    <>
      <Table
        rows={all}
        id={({ name }) => name}
        emptyText="No maintenance windows."
        columns={[
          { name: "Reason", kind: "wide", cell: ({ name, reason }) => reason || name },
          { name: "Scope", cell: ({ covers }) => count(covers, "resource") },
          { name: "Starts", cell: ({ starts_at }) => formatTimestamp(starts_at) },
          { name: "Ends", cell: ({ ends_at }) => formatTimestamp(ends_at) },
          ...(canWrite ? [{ name: "Actions", cell: button }] : []),
        ]}
      />
      {all.some(hasBegun) && (
        <p className="muted">
          Maintenance is not retroactive: a window is excluded from uptime only from the time it was saved.
        </p>
      )}
    </>
  );
}
