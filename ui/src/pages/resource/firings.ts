// Replays a threshold on past values. This is an estimate: the node evaluates every check result.

import type { TimeRange } from "../../api/promql";
import type { Threshold } from "../../api/types";
import { parseDuration } from "../../base/format";
import type { Line } from "../../components/lines";

/** Returns the periods in which a level would have been active. As on the node, missing data violates no threshold. */
export function findFirings({ points, maxGap }: Line, level: unknown, limit: Threshold): TimeRange[] {
  if (typeof level !== "number") return [];
  const sign = limit.direction === "below" ? -1 : 1;
  const holdSeconds = (parseDuration(limit.for ?? "") ?? 0) / 1000;
  const firings: TimeRange[] = [];
  let active: TimeRange | undefined;
  let violatedSince: number | undefined;
  let previous = Number.NEGATIVE_INFINITY;
  for (const [at, value] of points) {
    if (at - previous > maxGap) {
      active = undefined;
      violatedSince = undefined;
    }
    previous = at;
    const excess = sign * (value - level);
    violatedSince = excess > 0 ? (violatedSince ?? at) : undefined;
    if (active) {
      active.to = at * 1000;
      if (excess <= -(limit.hysteresis ?? 0)) active = undefined;
    } else if (violatedSince !== undefined && at - violatedSince >= holdSeconds) {
      active = { from: at * 1000, to: at * 1000 };
      firings.push(active);
    }
  }
  return firings;
}

export interface Firing extends TimeRange {
  health: "WARNING" | "CRITICAL";
}

/** Returns the firings of both levels, newest first. A value that turns critical at once is no warning first. */
export function replay(line: Line, limit: Threshold): Firing[] {
  const byStart = new Map<number, Firing>();
  for (const range of findFirings(line, limit.warning, limit)) byStart.set(range.from, { ...range, health: "WARNING" });
  for (const range of findFirings(line, limit.critical, limit))
    byStart.set(range.from, { ...range, health: "CRITICAL" });
  return [...byStart.values()].sort((a, b) => b.from - a.from);
}

/** Builds the query for one value per minute of a metric, or of the worst item of a family such as `disk:*`. */
export function historyQuery(id: string, metric: string, limit: Threshold): string {
  const [name = "", ...rest] = metric.split(":");
  const series = name === "health" ? "health_value" : name.replace(/\W/g, "_");
  const item = rest
    .join(":")
    .replace(/[.+?^$|\\()[\]{}]/g, "\\$&")
    .replace(/^\*$/, ".+")
    .replace(/\*$/, ".*");
  const selector = `bellwether_resource_${series}{resource_id="${id}", item=~${JSON.stringify(item)}}`;
  const worst = limit.direction === "below" ? "min" : "max";
  const best = limit.direction === "below" ? "max" : "min";
  // One bad value fires a threshold without a duration, and one good value restarts the duration of any other.
  const decisive = parseDuration(limit.for ?? "") ? best : worst;
  // An unchanged value is stored only every three minutes, so some minutes have no sample of their own.
  return `${worst}(${decisive}_over_time(${selector}[1m])) or ${worst}(${selector})`;
}
