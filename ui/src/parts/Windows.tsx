import { INFRASTRUCTURE, write } from "../api/client";
import { useRights } from "../api/session";
import type { Window } from "../api/types";
import { part } from "../base/address";
import { count, moment } from "../base/words";
import { Table } from "./layout";
import { act } from "./notices";

function end({ name }: Window): void {
  act(async () => {
    await write("DELETE", `${INFRASTRUCTURE}/maintenance/${part(name)}`);
    return { text: `The maintenance ${name} has ended.` };
  });
}

/** Maintenance windows. */
export function Windows({ all }: { all: Window[] }) {
  const { mayChange } = useRights();
  const button = (window: Window) => (
    <button type="button" onClick={() => end(window)}>
      End now
    </button>
  );
  return (
    <Table
      rows={all}
      id={({ name }) => name}
      none="No work is announced."
      columns={[
        { name: "Why", kind: "wide", cell: ({ name, reason }) => reason || name },
        { name: "Covers", cell: ({ covers }) => count(covers, "resource") },
        { name: "Until", cell: ({ ends_at }) => moment(ends_at) },
        ...(mayChange ? [{ name: "Action", cell: button }] : []),
      ]}
    />
  );
}
