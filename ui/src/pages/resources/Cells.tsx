// The columns of the resource list.

import { describeViews } from "../../api/machines";
import { isPaused, readableReason } from "../../api/maintenance";
import type { Machine } from "../../api/types";
import { capitalize, formatDuration, formatValue, percent, typeName } from "../../base/format";
import { HealthTimeline } from "../../components/HealthTimeline";
import { Age, MachineLink, ResourceLink } from "../../components/health";
import { Badge } from "../../components/layout";
import { withCode } from "../../components/withCode";
import type { Row } from "../../live/fleet";
import { USAGES, type Usage } from "../machines/order";
import { UsageMeter } from "../machines/UsageMeter";
import type { RecentRows } from "./useRecent";

const MAX_LABELS = 2;

interface Props {
  row: Row;
  /** Set if the row stands for a machine, whose worst view it is. */
  machine?: Machine;
  /** The machine whose CPU, memory and disk the row shows. */
  host?: Machine;
  isDeleted: boolean;
}

export function HeaderCells({ history }: { history?: RecentRows }) {
  const titles = {
    subject: "Name",
    target: "Target or usage",
    labels: "Labels",
    status: "Status",
    recent: `Last ${history ? formatDuration(history.period.to - history.period.from) : "1 h"}`,
    uptime: "Uptime, 24 h",
    latency: "Latency",
  };
  return Object.entries(titles).map(([className, title]) => (
    <th key={className} scope="col" className={className}>
      {title}
    </th>
  ));
}

function Status({ row }: { row: Row }) {
  // The URL has a column of its own, and would push the error out of view.
  const reason = readableReason(row).replace(` ${row.target} returned`, " returned");
  return (
    <>
      <div>
        {isPaused(row) ? "Paused" : capitalize(row.health_status)}{" "}
        <span className="muted">
          for <Age since={row.health_since} />
        </span>
      </div>
      {row.reason && <small title={readableReason(row)}>{withCode(reason)}</small>}
    </>
  );
}

function Subject({ row, machine, isDeleted }: Props) {
  const health = isDeleted ? undefined : row.health_status;
  if (machine) {
    return (
      <>
        <MachineLink machine={machine} health={health} />
        <small>machine · {describeViews(machine)}</small>
      </>
    );
  }
  return (
    <>
      <ResourceLink id={row.resource_id} name={row.name} health={health} />
      <small>
        {[typeName(row.resource_type), row.namespace, row.cluster_id, row.region].filter(Boolean).join(" · ")}
      </small>
    </>
  );
}

function Target({ row, host }: Pick<Props, "row" | "host">) {
  const usages = Object.keys(USAGES) as Usage[];
  if (!host || usages.every((usage) => typeof host[USAGES[usage].metric] !== "number")) return row.target;
  return (
    <span className="usages">
      {usages.map((usage) => (
        <span key={usage}>
          <small>{USAGES[usage].name}</small>
          <UsageMeter machine={host} usage={usage} />
        </span>
      ))}
    </span>
  );
}

export function Cells({ row, machine, host, isDeleted, history }: Props & { history?: RecentRows }) {
  const recent = history?.byId.get(row.resource_id);
  const labels = Object.entries(row.labels).map((pair) => pair.join("="));
  return (
    <>
      <td className="subject">
        <Subject row={row} machine={machine} isDeleted={isDeleted} />
      </td>
      <td className="target" title={row.target}>
        <Target row={row} host={host} />
      </td>
      <td className="labels" title={labels.join("\n")}>
        {labels.slice(0, MAX_LABELS).map((label) => (
          <Badge key={label}>{label}</Badge>
        ))}
        {labels.length > MAX_LABELS && <small>+{labels.length - MAX_LABELS}</small>}
      </td>
      <td className="status">{isDeleted ? "Resource deleted." : <Status row={row} />}</td>
      <td className="recent">
        {history && recent ? (
          <HealthTimeline timeline={recent.timeline} period={history.period} />
        ) : (
          <div className="timeline" />
        )}
      </td>
      <td className="uptime">{recent?.uptime === undefined ? "–" : percent(recent.uptime)}</td>
      <td className="latency">{formatValue(recent?.latency, "ms")}</td>
    </>
  );
}
