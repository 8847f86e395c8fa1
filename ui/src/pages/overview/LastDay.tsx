import { Link } from "wouter";
import { evaluate } from "../../api/promql";
import { useRights } from "../../api/session";
import { useAsk } from "../../api/useAsk";
import { address } from "../../base/address";
import { now } from "../../base/clock";
import { count, moment } from "../../base/words";
import { Answer, Card } from "../../parts/layout";

const BARS = 48;
const HALF_HOUR = 1_800_000;
const UNWELL = 'bellwether_resource_health{health_status=~"WARNING|CRITICAL"}';
const expr = `count(count by (resource_id) (last_over_time(${UNWELL}[30m])))`;

/** Unhealthy resources per half hour over the last day, to show whether the current count is unusual. */
export function LastDay() {
  const { seesAll } = useRights();
  const load = (signal: AbortSignal) => {
    const to = Math.ceil(now() / HALF_HOUR) * HALF_HOUR;
    return evaluate(expr, { from: to - BARS * HALF_HOUR, to }, BARS, signal);
  };
  const asked = useAsk(seesAll ? "last day" : null, 120, { load });
  if (!seesAll) return null;
  return (
    <Card
      title="Unhealthy in the last 24 hours"
      tools={<Link href={address("/explore", { expr, t: "1d" })}>Explore</Link>}
    >
      <Answer to={asked}>
        {({ series, period }) => {
          const found = new Map(series[0]?.points);
          const ends = Array.from({ length: BARS }, (_, n) => period.from + (n + 1) * HALF_HOUR);
          const most = Math.max(0, ...found.values());
          return (
            <>
              <div
                className="spark"
                role="img"
                aria-label={`Up to ${count(most, "unhealthy resource")} per 30 minutes`}
              >
                {ends.map((end) => (
                  <span
                    key={end}
                    title={`${count(found.get(end / 1000) ?? 0, "unhealthy resource")} in the 30 minutes from ${moment(end - HALF_HOUR)}`}
                    style={{ height: `${(100 * (found.get(end / 1000) ?? 0)) / Math.max(most, 3)}%` }}
                  />
                ))}
              </div>
              <div className="axis quiet">
                <span>24 h ago</span>
                <span>{most ? `up to ${count(most, "resource")}` : "none recorded"}</span>
                <span>now</span>
              </div>
            </>
          );
        }}
      </Answer>
    </Card>
  );
}
