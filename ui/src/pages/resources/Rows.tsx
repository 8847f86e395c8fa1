import { useVirtualizer } from "@tanstack/react-virtual";
import { type KeyboardEvent, useEffect, useMemo, useRef } from "react";
import type { Machine } from "../../api/types";
import { number } from "../../base/format";
import { useFreezeOnHover } from "../../components/useFreezeOnHover";
import type { Row } from "../../live/fleet";
import type { FoldedList } from "../../live/machines";
import { Cells, HeaderCells } from "./Cells";
import { useRecent } from "./useRecent";

/** Maximum number of resource ids in one maintenance window. */
const MAX_SELECTED = 10_000;

interface Props {
  list: FoldedList<Row>;
  byId: ReadonlyMap<string, Row>;
  /** The machines by the id of each view. */
  hosts: ReadonlyMap<string, Machine>;
  /** Changes whenever the filters change. */
  queryKey: string;
  selected: ReadonlySet<string>;
  /** Absent if the user has no bulk actions. */
  onSelect?: (ids: ReadonlySet<string>) => void;
}

/** Moves the focus between rows with the arrow keys. */
export function moveBetweenRows(event: KeyboardEvent): void {
  const row = (event.target as HTMLElement).closest("tr");
  const next = { ArrowDown: row?.nextElementSibling, ArrowUp: row?.previousElementSibling }[event.key];
  if (!next) return;
  event.preventDefault();
  next.querySelector("a")?.focus();
}

/** A virtualized table that renders only the visible rows. */
export function Rows({ list, byId, hosts, queryKey, selected, onSelect }: Props) {
  const { shown, release, pointer } = useFreezeOnHover(list, queryKey);
  const { rows, folded } = shown;
  const fresh = list.rows;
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
  // A machine's row stands for all of its views that match the filters.
  const idsOf = ({ resource_id: id }: Row) => folded.get(id)?.ids ?? [id];
  const isSelected = (row: Row) => idsOf(row).some((id) => selected.has(id));
  const toggle = (row: Row) => {
    const ids = idsOf(row);
    onSelect?.(new Set(isSelected(row) ? [...selected].filter((id) => !ids.includes(id)) : [...selected, ...ids]));
  };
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
                        if (box) box.indeterminate = isAll && !rows.every(isSelected);
                      }}
                      onChange={() => onSelect(new Set(isAll ? [] : rows.flatMap(idsOf).slice(0, MAX_SELECTED)))}
                    />
                  </label>
                </th>
              )}
              <HeaderCells history={history} />
            </tr>
          </thead>
          <tbody style={{ height: virtual.getTotalSize(), paddingTop: items[0]?.start }} onKeyDown={moveBetweenRows}>
            {items.map(({ index }) => {
              // The row order may be frozen, but health always comes from the live data.
              const held = rows[index] as Row;
              const id = held.resource_id;
              const row = byId.get(id);
              const machine = folded.get(id)?.machine;
              return (
                <tr key={id} ref={virtual.measureElement} data-index={index} aria-rowindex={index + 2}>
                  {onSelect && (
                    <td className="select">
                      <input
                        type="checkbox"
                        aria-label={`Select ${(machine ?? held).name}`}
                        checked={isSelected(held)}
                        onChange={() => toggle(held)}
                      />
                    </td>
                  )}
                  <Cells row={row ?? held} machine={machine} host={hosts.get(id)} isDeleted={!row} history={history} />
                </tr>
              );
            })}
          </tbody>
        </table>
      </div>
    </div>
  );
}
