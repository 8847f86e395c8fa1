import { INFRASTRUCTURE, write } from "../api/client";
import { useRights } from "../api/session";
import type { Window } from "../api/types";
import { part } from "../base/address";
import { now } from "../base/clock";
import { count, moment } from "../base/words";
import { Table } from "./layout";
import { act } from "./notices";

function end({ name, selector, resource_ids, starts_at, ends_at, reason, covers }: Window): void {
  const [path, again] = [
    `${INFRASTRUCTURE}/maintenance/${part(name)}`,
    { selector, resource_ids, starts_at, ends_at, reason: reason || null },
  ];
  act(async () => {
    await write("DELETE", path);
    return {
      text: `Maintenance ended for ${count(covers, "resource")}.`,
      undo: () => write("PUT", path, again),
    };
  });
}

const hasBegun = (window: Window) => Date.parse(window.starts_at) <= now();

export function Windows({ all }: { all: Window[] }) {
  const { mayChange } = useRights();
  const button = (window: Window) => (
    <button type="button" onClick={() => end(window)}>
      {!hasBegun(window) ? "Cancel" : Date.parse(window.ends_at) > now() ? "End now" : "Remove"}
    </button>
  );
  return (
    <>
      <Table
        rows={all}
        id={({ name }) => name}
        none="No maintenance windows."
        columns={[
          { name: "Reason", kind: "wide", cell: ({ name, reason }) => reason || name },
          { name: "Scope", cell: ({ covers }) => count(covers, "resource") },
          { name: "Starts", cell: ({ starts_at }) => moment(starts_at) },
          { name: "Ends", cell: ({ ends_at }) => moment(ends_at) },
          ...(mayChange ? [{ name: "Actions", cell: button }] : []),
        ]}
      />
      {all.some(hasBegun) && (
        <p className="quiet">
          Maintenance is not retroactive: a window is excluded from uptime only from the time it was saved.
        </p>
      )}
    </>
  );
}
