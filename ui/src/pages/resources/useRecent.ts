// Recent health, uptime and latency of the rows on screen. The cost depends on the window's height, not on the list's length.

import { graphql } from "../../api/client";
import type { TimeRange } from "../../api/promql";
import type { Span } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { useDebounced } from "../../base/useDebounced";
import { fitPeriod } from "../resource/periods";

/** Keeps a request within the complexity limit of GraphQL. */
const BATCH_SIZE = 40;
/** Delay in milliseconds, so that scrolling and typing send no requests. */
const DEBOUNCE = 200;
const REFRESH_SECONDS = 10;
const HOUR = 3_600_000;
const LATENCY_METRICS = ["duration_ms", "rtt_avg_ms", "api_latency_ms"];
const FRAGMENT = `fragment Recent on Resource { id metrics { extra }
  day: uptime(since: "24h") { uptimePercent } uptime(since: "1h") {
  to timeline { from to reason health_status: healthStatus duration_seconds: durationSeconds } } }`;

interface Response {
  id: string;
  metrics: { extra: Record<string, number> };
  day: { uptimePercent: number | null };
  uptime: { to: string; timeline: Span[] };
}

interface Recent {
  timeline: Span[];
  /** In milliseconds. */
  latency?: number;
  /** In percent of the last 24 hours. */
  uptime?: number;
}

export interface RecentRows {
  byId: ReadonlyMap<string, Recent>;
  /** The last hour, or less if all rows are newer. Rows share it, so that their outages line up. */
  period: TimeRange;
}

async function load(ids: string[], signal: AbortSignal): Promise<RecentRows> {
  let to = 0;
  const all = new Map<string, Recent>();
  for (let start = 0; start < ids.length; start += BATCH_SIZE) {
    const fields = ids
      .slice(start, start + BATCH_SIZE)
      .map((id, n) => `r${n}: resource(id: ${JSON.stringify(id)}, stale: true) { ...Recent }`);
    const found = await graphql<Record<string, Response | null>>(`{ ${fields.join(" ")} } ${FRAGMENT}`, {}, signal);
    for (const { id, metrics, day, uptime } of Object.values(found).filter((one) => one !== null)) {
      to = Math.max(to, Date.parse(uptime.to));
      const latency = LATENCY_METRICS.map((name) => metrics.extra[name]).find((value) => value !== undefined);
      all.set(id, { timeline: uptime.timeline, latency, uptime: day.uptimePercent ?? undefined });
    }
  }
  const starts = [...all.values()].flatMap(({ timeline: [first] }) => (first ? Date.parse(first.from) : []));
  return { byId: all, period: fitPeriod({ from: to - HOUR, to }, starts) };
}

/** Returns nothing after a failed request, because old values would look current. */
export function useRecent(ids: string[]): RecentRows | undefined {
  const settled = useDebounced(ids.toSorted().join(" "), DEBOUNCE);
  const { data, failure } = useQuery("recent", REFRESH_SECONDS, {
    refetchOn: settled,
    load: (signal) => load(ids, signal),
  });
  return failure ? undefined : data;
}
