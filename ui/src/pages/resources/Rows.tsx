import { useVirtualizer } from "@tanstack/react-virtual";
import { type KeyboardEvent, useEffect, useMemo, useRef } from "react";
import { number } from "../../base/format";
import { useFreezeOnHover } from "../../components/useFreezeOnHover";
import type { Row } from "../../live/fleet";
import { Cells, HeaderCells } from "./Cells";
import { useRecent } from "./useRecent";

/** Maximum number of resource ids in one maintenance window. */
const MAX_SELECTED = 10_000;

interface Props {
  rows: Row[];
  byId: ReadonlyMap<string, Row>;
  /** Changes whenever the filters change. */
  queryKey: string;
  selected: ReadonlySet<string>;
  /** Absent if the user has no bulk actions. */
  onSelect?: (ids: ReadonlySet<string>) => void;
}

/** Moves the focus between rows with the arrow keys. */
function move(event: KeyboardEvent): void {
  const row = (event.target as HTMLElement).closest("tr");
  const next = { ArrowDown: row?.nextElementSibling, ArrowUp: row?.previousElementSibling }[event.key];
  if (!next) return;
  event.preventDefault();
  next.querySelector("a")?.focus();
}

/** A virtualized table that renders only the visible rows. */
export function Rows({ rows: fresh, byId, queryKey, selected, onSelect }: Props) {
  const { shown: rows, release, pointer } = useFreezeOnHover(fresh, queryKey);
  const scroller = useRef<HTMLDivElement>(null);
  const virtual = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => 50,
    overscan: 8,
  });
  // biome-ignore lint/correctness/useExhaustiveDependencies: a filter change scrolls back to the top
  useEffect(() => void scroller.current?.scrollTo(0, 0), [queryKey]);
  const items = virtual.getVirtualItems();
  const history = useRecent(items.map(({ index }) => (rows[index] as Row).resource_id));
  const toggle = (id: string) =>
    onSelect?.(new Set(selected.has(id) ? [...selected].filter((one) => one !== id) : [...selected, id]));
  const hasNewOrder = useMemo(
    () =>
      rows !== fresh &&
      (rows.length !== fresh.length || rows.some((row, n) => row.resource_id !== fresh[n]?.resource_id)),
    [rows, fresh],
  );
  const isAll = selected.size > 0;
  return (
    <div className="card rows" {...pointer}>
      {hasNewOrder && (
        <button type="button" className="primary pending-changes" onClick={release}>
          {fresh.length > rows.length ? `${number(fresh.length - rows.length)} new` : "Refresh list"}
        </button>
      )}
      <div ref={scroller} className="scroller">
        <table aria-rowcount={rows.length + 1} className={onSelect ? "selectable" : undefined}>
          <thead>
            <tr aria-rowindex={1}>
              {onSelect && (
                <th scope="col" className="select">
                  <label>
                    <span className="sr-only">Select all (up to {number(MAX_SELECTED)})</span>
                    <input
                      type="checkbox"
                      checked={isAll}
                      ref={(box) => {
                        if (box) box.indeterminate = isAll && selected.size < rows.length;
                      }}
                      onChange={() =>
                        onSelect(new Set(isAll ? [] : rows.slice(0, MAX_SELECTED).map((row) => row.resource_id)))
                      }
                    />
                  </label>
                </th>
              )}
              <HeaderCells history={history} />
            </tr>
          </thead>
          <tbody style={{ height: virtual.getTotalSize(), paddingTop: items[0]?.start }} onKeyDown={move}>
            {items.map(({ index }) => {
              // The row order may be frozen, but health always comes from the live data.
              const held = rows[index] as Row;
              const id = held.resource_id;
              const row = byId.get(id);
              return (
                <tr key={id} ref={virtual.measureElement} data-index={index} aria-rowindex={index + 2}>
                  {onSelect && (
                    <td className="select">
                      <input
                        type="checkbox"
                        aria-label={`Select ${held.name}`}
                        checked={selected.has(id)}
                        onChange={() => toggle(id)}
                      />
                    </td>
                  )}
                  <Cells row={row ?? held} isDeleted={!row} history={history} />
                </tr>
              );
            })}
          </tbody>
        </table>
      </div>
    </div>
  );
}
