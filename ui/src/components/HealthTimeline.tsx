import { get } from "../api/client";
import type { TimeRange } from "../api/promql";
import type { Timeline } from "../api/types";
import { useQuery } from "../api/useQuery";
import { now } from "../base/clock";
import { capitalize, count, formatDuration, formatTimestamp } from "../base/format";
import { readable } from "../base/sentences";
import { encodeSegment } from "../base/url";
import type { TimeSelection } from "./timeRange";

/** Fetches a resource's health timeline since the start of the time range, and returns it with that range. */
export function useTimeline(id: string, time: TimeSelection, refetchOn?: unknown) {
  return useQuery<Timeline & { period: TimeRange }>(`timeline ${id} ${time.key}`, time.refreshSeconds, {
    refetchOn,
    load: async (signal) => {
      const period = time.period();
      const since = Math.max(1, Math.ceil((now() - period.from) / 1000));
      return {
        ...(await get<Timeline>(`/api/v1/uptime/${encodeSegment(id)}/timeline?since=${since}s`, signal)),
        period,
      };
    },
  });
}

/** Health timeline. Periods without data stay blank. */
export function HealthTimeline({ timeline, period }: Pick<Timeline, "timeline"> & { period: TimeRange }) {
  const at = (time: string) =>
    Math.min(100, Math.max(0, (100 * (Date.parse(time) - period.from)) / (period.to - period.from)));
  const spans = timeline.filter(({ from, to }) => at(to) > at(from));
  return (
    <div
      className="timeline"
      role="img"
      aria-label={`Health history: ${count(Math.max(0, spans.length - 1), "change")}`}
    >
      {spans.map(({ from, to, health_status: health, reason, duration_seconds: seconds }) => (
        <span
          key={from}
          className={`fill ${health}`}
          style={{ right: `${100 - at(to)}%`, width: `${at(to) - at(from)}%` }}
          title={`${capitalize(health)} for ${formatDuration(seconds * 1000)} from ${formatTimestamp(from)}\n${readable(reason)}`}
        />
      ))}
    </div>
  );
}

export function Axis({ period }: { period: TimeRange }) {
  return (
    <div className="axis muted">
      <span>{formatTimestamp(period.from)}</span>
      <span>{formatTimestamp(period.to)}</span>
    </div>
  );
}
