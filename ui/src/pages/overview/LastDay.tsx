import { Link } from "wouter";
import { evaluate } from "../../api/promql";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { count, formatTimestamp } from "../../base/format";
import { buildUrl } from "../../base/url";
import { Card, QueryView } from "../../components/layout";

const BARS = 48;
const HALF_HOUR = 1_800_000;
const UNHEALTHY = 'bellwether_resource_health{health_status=~"WARNING|CRITICAL"}';
const expr = `count(count by (resource_id) (last_over_time(${UNHEALTHY}[30m])))`;

/** Unhealthy resources per half hour over the last day, to show whether the current count is unusual. */
export function LastDay() {
  const load = (signal: AbortSignal) => {
    const to = Math.ceil(now() / HALF_HOUR) * HALF_HOUR;
    return evaluate(expr, { from: to - BARS * HALF_HOUR, to }, BARS, signal);
  };
  const query = useQuery("last day", 120, { load });
  return (
    <Card
      title="Unhealthy in the last 24 hours"
      tools={<Link href={buildUrl("/explore", { expr, t: "1d" })}>Explore</Link>}
    >
      <QueryView query={query}>
        {({ series, period }) => {
          const counts = new Map(series[0]?.points);
          const ends = Array.from({ length: BARS }, (_, n) => period.from + (n + 1) * HALF_HOUR);
          const max = Math.max(0, ...counts.values());
          return (
            <>
              <div className="spark" role="img" aria-label={`Up to ${count(max, "unhealthy resource")} per 30 minutes`}>
                {ends.map((end) => (
                  <span
                    key={end}
                    title={`${count(counts.get(end / 1000) ?? 0, "unhealthy resource")} in the 30 minutes from ${formatTimestamp(end - HALF_HOUR)}`}
                    style={{ height: `${(100 * (counts.get(end / 1000) ?? 0)) / Math.max(max, 3)}%` }}
                  />
                ))}
              </div>
              <div className="axis muted">
                <span>24 h ago</span>
                <span>{max ? `up to ${count(max, "resource")}` : "none recorded"}</span>
                <span>now</span>
              </div>
            </>
          );
        }}
      </QueryView>
    </Card>
  );
}
