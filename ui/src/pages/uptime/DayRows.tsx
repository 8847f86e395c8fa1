import { HEALTH_STATUSES, type Timeline, total } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { formatDuration, parseDuration, percent } from "../../base/format";
import { buildUrl, encodeSegment } from "../../base/url";
import { describeCounts, HealthLabel, ResourceLink } from "../../components/health";
import { days } from "./days";

const lasted = (seconds: number) => formatDuration(seconds * 1000);

function Row({ id, since }: { id: string; since: string }) {
  const { data, failure } = useQuery<Timeline>(
    buildUrl(`/api/v1/uptime/${encodeSegment(id)}/timeline`, { since }),
    120,
  );
  const amount = Math.min(93, Math.ceil((parseDuration(since) ?? 0) / 86_400_000));
  return (
    <li>
      <ResourceLink id={id} />
      {data ? (
        <span className="days" role="img" aria-label={describeCounts(data.seconds, lasted) || "No data"}>
          {days(data.timeline, amount, now()).map(({ start, seconds }) => (
            <span
              key={start}
              title={`${new Date(start).toDateString()}: ${describeCounts(seconds, lasted) || "not monitored"}`}
            >
              {HEALTH_STATUSES.filter((health) => seconds[health] > 0).map((health) => (
                <span
                  key={health}
                  className={`fill ${health}`}
                  style={{ flexGrow: (1000 * seconds[health]) / total(seconds) }}
                />
              ))}
            </span>
          ))}
        </span>
      ) : (
        <span className="muted">{failure?.message ?? "…"}</span>
      )}
      <span className="number">{data && percent(data.uptime_percent, 3)}</span>
    </li>
  );
}

/** One bar per day for each resource, split by the time spent in each health status. */
export function DayRows({ ids, since }: { ids: string[]; since: string }) {
  return (
    <>
      <ul className="map daily">
        {ids.map((id) => (
          <Row key={id} id={id} since={since} />
        ))}
      </ul>
      <p className="tools muted">
        {HEALTH_STATUSES.toReversed().map((health) => (
          <HealthLabel key={health} health={health} />
        ))}
        <span>Unknown means that no checks ran. Empty days were not monitored.</span>
      </p>
    </>
  );
}
