import { HEALTH_STATUSES, type Timeline, total } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { formatDuration, percent } from "../../base/format";
import { buildUrl, encodeSegment, type QueryParams } from "../../base/url";
import { describeCounts, HealthLabel, ResourceLink } from "../../components/health";
import { days } from "./days";

const lasted = (seconds: number) => formatDuration(seconds * 1000);

function Row({ id, terms }: { id: string; terms: QueryParams }) {
  const { data, failure } = useQuery<Timeline>(buildUrl(`/api/v1/uptime/${encodeSegment(id)}/timeline`, terms), 120);
  return (
    <li>
      <ResourceLink id={id} />
      {data ? (
        <span className="days" role="img" aria-label={describeCounts(data.seconds, lasted) || "No data"}>
          {days(data.timeline, { from: Date.parse(data.from), to: Date.parse(data.to) }).map(({ start, seconds }) => (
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
export function DayRows({ ids, terms }: { ids: string[]; terms: QueryParams }) {
  return (
    <>
      <ul className="map daily">
        {ids.map((id) => (
          <Row key={id} id={id} terms={terms} />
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
