import { get } from "../api/client";
import type { Period } from "../api/promql";
import type { Timeline } from "../api/types";
import { useAsk } from "../api/useAsk";
import { part } from "../base/address";
import { now } from "../base/clock";
import { capital, count, duration, moment } from "../base/words";
import type { Time } from "./period";

/** Fetches a resource's health timeline since the start of the time range, and returns it with that range. */
export function useTimeline(id: string, time: Time, news?: unknown) {
  return useAsk<Timeline & { period: Period }>(`timeline ${id} ${time.key}`, time.every, {
    news,
    load: async (signal) => {
      const period = time.period();
      const since = Math.max(1, Math.ceil((now() - period.from) / 1000));
      return { ...(await get<Timeline>(`/api/v1/uptime/${part(id)}/timeline?since=${since}s`, signal)), period };
    },
  });
}

/** Health timeline. Periods without data stay blank. */
export function Strip({ timeline, period }: Pick<Timeline, "timeline"> & { period: Period }) {
  const at = (time: string) =>
    Math.min(100, Math.max(0, (100 * (Date.parse(time) - period.from)) / (period.to - period.from)));
  const spans = timeline.filter(({ from, to }) => at(to) > at(from));
  return (
    <div className="strip" role="img" aria-label={`Health history: ${count(Math.max(0, spans.length - 1), "change")}`}>
      {spans.map(({ from, to, health_status: health, reason, duration_seconds: seconds }) => (
        <span
          key={from}
          className={`fill ${health}`}
          style={{ right: `${100 - at(to)}%`, width: `${at(to) - at(from)}%` }}
          title={`${capital(health)} for ${duration(seconds * 1000)} from ${moment(from)}\n${reason}`}
        />
      ))}
    </div>
  );
}

export function Axis({ period }: { period: Period }) {
  return (
    <div className="axis quiet">
      <span>{moment(period.from)}</span>
      <span>{moment(period.to)}</span>
    </div>
  );
}
