import { useVirtualizer } from "@tanstack/react-virtual";
import { type KeyboardEvent, useEffect, useRef } from "react";
import { number, typeName } from "../../base/words";
import type { Row } from "../../live/fleet";
import { Age, ResourceLink } from "../../parts/health";
import { useHold } from "../../parts/useHold";

/** Maximum number of resource ids in one maintenance window. */
const MOST_CHOSEN = 10_000;

interface Props {
  rows: Row[];
  byId: ReadonlyMap<string, Row>;
  /** Changes whenever the filters change. */
  question: string;
  chosen: ReadonlySet<string>;
  /** Absent if the user has no bulk actions. */
  choose?: (ids: ReadonlySet<string>) => void;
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
export function Rows({ rows: fresh, byId, question, chosen, choose }: Props) {
  const { shown: rows, release, pointer } = useHold(fresh, question);
  const scroller = useRef<HTMLDivElement>(null);
  const virtual = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => 30,
    overscan: 8,
  });
  // biome-ignore lint/correctness/useExhaustiveDependencies: a filter change scrolls back to the top
  useEffect(() => void scroller.current?.scrollTo(0, 0), [question]);
  const items = virtual.getVirtualItems();
  const flip = (id: string) =>
    choose?.(new Set(chosen.has(id) ? [...chosen].filter((one) => one !== id) : [...chosen, id]));
  const isAll = chosen.size > 0;
  return (
    <div className="card rows" {...pointer}>
      {rows !== fresh && (
        <button type="button" className="primary news" onClick={release}>
          {fresh.length > rows.length ? `${number(fresh.length - rows.length)} new` : "Refresh list"}
        </button>
      )}
      <div ref={scroller} className="scroller">
        <table aria-rowcount={rows.length + 1} className={choose ? "choosable" : undefined}>
          <thead>
            <tr aria-rowindex={1}>
              {choose && (
                <th scope="col">
                  <label>
                    <span className="unseen">Select all (up to {number(MOST_CHOSEN)})</span>
                    <input
                      type="checkbox"
                      checked={isAll}
                      onChange={() =>
                        choose(new Set(isAll ? [] : rows.slice(0, MOST_CHOSEN).map((row) => row.resource_id)))
                      }
                    />
                  </label>
                </th>
              )}
              <th scope="col" className="what">
                Resource
              </th>
              <th scope="col" className="type">
                Type
              </th>
              <th scope="col" className="where">
                Location
              </th>
              <th scope="col" className="when">
                Duration
              </th>
              <th scope="col" className="why">
                Reason
              </th>
            </tr>
          </thead>
          <tbody style={{ height: virtual.getTotalSize(), paddingTop: items[0]?.start }} onKeyDown={move}>
            {items.map(({ index }) => {
              // The row order may be frozen, but health always comes from the live data.
              const held = rows[index] as Row;
              const [id, row] = [held.resource_id, byId.get(held.resource_id)];
              return (
                <tr key={id} ref={virtual.measureElement} data-index={index} aria-rowindex={index + 2}>
                  {choose && (
                    <td>
                      <input
                        type="checkbox"
                        aria-label={`Select ${id}`}
                        checked={chosen.has(id)}
                        onChange={() => flip(id)}
                      />
                    </td>
                  )}
                  <td className="what" title={held.name}>
                    <ResourceLink id={id} health={row?.health_status} />
                  </td>
                  <td className="type">{typeName(held.resource_type)}</td>
                  <td className="where">{[held.region, held.namespace].filter(Boolean).join(" · ")}</td>
                  <td className="when">{row && <Age since={row.health_since} />}</td>
                  <td className="why" title={row?.reason}>
                    {row?.reason ?? "Resource deleted."}
                  </td>
                </tr>
              );
            })}
          </tbody>
        </table>
      </div>
    </div>
  );
}
