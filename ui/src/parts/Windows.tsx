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
      text: `The maintenance of ${count(covers, "resource")} has ended.`,
      undo: () => write("PUT", path, again),
    };
  });
}

const hasBegun = (window: Window) => Date.parse(window.starts_at) <= now();

/** Maintenance windows. */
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
        none="No work is announced."
        columns={[
          { name: "Why", kind: "wide", cell: ({ name, reason }) => reason || name },
          { name: "Covers", cell: ({ covers }) => count(covers, "resource") },
          { name: "From", cell: ({ starts_at }) => moment(starts_at) },
          { name: "Until", cell: ({ ends_at }) => moment(ends_at) },
          ...(mayChange ? [{ name: "Action", cell: button }] : []),
        ]}
      />
      {all.some(hasBegun) && (
        <p className="quiet">Maintenance is not retroactive: uptime counts a window only from when it was saved.</p>
      )}
    </>
  );
}
