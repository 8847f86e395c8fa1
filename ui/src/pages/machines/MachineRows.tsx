import { useVirtualizer } from "@tanstack/react-virtual";
import { ArrowDown, ArrowUp } from "lucide-react";
import { useEffect, useMemo, useRef } from "react";
import { machineKey, ROLE_NAMES } from "../../api/machines";
import type { Machine } from "../../api/types";
import { capitalize } from "../../base/format";
import { readable } from "../../base/sentences";
import { HealthIcon, MachineLink } from "../../components/health";
import { Badge } from "../../components/layout";
import { useFreezeOnHover } from "../../components/useFreezeOnHover";
import { withCode } from "../../components/withCode";
import { moveBetweenRows } from "../resources/Rows";
import { type Order, type SortKey, USAGES, type Usage } from "./order";
import { UsageMeter } from "./UsageMeter";

const MAX_BADGES = 4;
const USAGE_KEYS = Object.keys(USAGES) as Usage[];

interface Props {
  machines: Machine[];
  order: Order;
  sort: (order: Order) => void;
  /** Changes whenever the filters or the order change. */
  queryKey: string;
}

function HeaderCells({ order, sort }: Pick<Props, "order" | "sort">) {
  const cell = (key: SortKey, name: string, className: string) => {
    const isCurrent = order.key === key;
    const isAscending = (key === "name") !== order.isReversed;
    const direction = isAscending ? "ascending" : "descending";
    return (
      <th key={key} scope="col" className={className} aria-sort={isCurrent ? direction : undefined}>
        <button
          type="button"
          className="plain"
          onClick={() => sort({ key, isReversed: isCurrent && !order.isReversed })}
        >
          {name}
          {isCurrent && (isAscending ? <ArrowUp /> : <ArrowDown />)}
        </button>
      </th>
    );
  };
  return (
    <>
      {cell("name", "Name", "subject")}
      {cell("status", "Status", "status")}
      {USAGE_KEYS.map((usage) => cell(usage, USAGES[usage].name, "usage"))}
      <th scope="col" className="views">
        Views
      </th>
    </>
  );
}

function Cells({ machine }: { machine: Machine }) {
  const { health_status: health, views } = machine;
  const problem = health === "HEALTHY" ? "" : (machine.diagnosis ?? machine.reason);
  return (
    <>
      <td className="subject">
        <MachineLink machine={machine} health={health} />
      </td>
      <td className="status">
        <div>{capitalize(health)}</div>
        {problem && <small title={readable(problem)}>{withCode(problem)}</small>}
      </td>
      {USAGE_KEYS.map((usage) => (
        <td key={usage} className="usage">
          <UsageMeter machine={machine} usage={usage} />
        </td>
      ))}
      <td className="views">
        {views.slice(0, MAX_BADGES).map(({ id, role, health_status, reason }) => (
          <Badge key={id} title={reason ? `${id}: ${reason}` : id}>
            {health_status !== "HEALTHY" && <HealthIcon health={health_status} />}
            {ROLE_NAMES[role]}
          </Badge>
        ))}
        {views.length > MAX_BADGES && <small>+{views.length - MAX_BADGES}</small>}
      </td>
    </>
  );
}

/** A virtualized table that renders only the visible machines. */
export function MachineRows({ machines, order, sort, queryKey }: Props) {
  const { shown, release, pointer } = useFreezeOnHover(machines, queryKey);
  const current = useMemo(() => new Map(machines.map((machine) => [machineKey(machine), machine])), [machines]);
  const hasNewRows = useMemo(
    () => shown.length !== current.size || shown.some((machine) => !current.has(machineKey(machine))),
    [shown, current],
  );
  const scroller = useRef<HTMLDivElement>(null);
  const virtual = useVirtualizer({
    count: shown.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => 50,
    overscan: 8,
  });
  // biome-ignore lint/correctness/useExhaustiveDependencies: a filter change scrolls back to the top
  useEffect(() => void scroller.current?.scrollTo(0, 0), [queryKey]);
  const items = virtual.getVirtualItems();
  return (
    <div className="card rows machine-rows" {...pointer}>
      {hasNewRows && (
        <button type="button" className="primary pending-changes" onClick={release}>
          Refresh list
        </button>
      )}
      <div ref={scroller} className="scroller">
        <table aria-rowcount={shown.length + 1}>
          <thead>
            <tr aria-rowindex={1}>
              <HeaderCells order={order} sort={sort} />
            </tr>
          </thead>
          <tbody style={{ height: virtual.getTotalSize(), paddingTop: items[0]?.start }} onKeyDown={moveBetweenRows}>
            {items.map(({ index }) => {
              // The row order may be frozen, but the values are always the latest.
              const held = shown[index] as Machine;
              const key = machineKey(held);
              return (
                <tr key={key} ref={virtual.measureElement} data-index={index} aria-rowindex={index + 2}>
                  <Cells machine={current.get(key) ?? held} />
                </tr>
              );
            })}
          </tbody>
        </table>
      </div>
    </div>
  );
}
