import type { IncidentStatistics, TeamIncidentStatistics } from "../../api/schemas";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { formatDuration, number } from "../../base/format";
import { buildUrl, useQueryParams } from "../../base/url";
import { Card, Empty, Heading, Hint, QueryView, Select, StatList, Table } from "../../components/layout";

const MONTHS = 12;
const monthName = new Intl.DateTimeFormat("en", { month: "long", year: "numeric", timeZone: "UTC" });
const lasted = (seconds: number | null) => (seconds === null ? "–" : formatDuration(seconds * 1000));

/** Returns the names of the latest months by `YYYY-MM`, starting with the current one in the browser's time zone. */
function recentMonths(): Record<string, string> {
  const today = new Date(now());
  const starts = Array.from(
    { length: MONTHS },
    (_, n) => new Date(Date.UTC(today.getFullYear(), today.getMonth() - n)),
  );
  return Object.fromEntries(starts.map((start) => [start.toISOString().slice(0, 7), monthName.format(start)]));
}

function Team({ statistics, names }: { statistics: TeamIncidentStatistics; names: IncidentStatistics["names"] }) {
  return (
    <Card title={statistics.team === null ? "Without a team" : `Team ${statistics.team}`}>
      <StatList
        all={[
          ["Incidents", number(statistics.incidents), `${number(statistics.acknowledged)} acknowledged`],
          ["Time to acknowledge", lasted(statistics.median_seconds_to_acknowledge), "median"],
          ["Time to resolve", lasted(statistics.median_seconds_to_resolve), "median"],
          ["Pages", number(statistics.pages), `${number(statistics.pages_at_night)} at night`],
        ]}
      />
      <Table
        rows={statistics.noisiest}
        id={({ cause }) => cause}
        emptyText="No alerts."
        columns={[
          { name: "Noisiest alerts", kind: "wide", cell: ({ cause }) => names?.[cause] ?? cause },
          { name: "Incidents", kind: "number", cell: ({ incidents }) => number(incidents) },
          { name: "Pages", kind: "number", cell: ({ pages }) => number(pages) },
        ]}
      />
    </Card>
  );
}

export default function Statistics() {
  const [parameters, change] = useQueryParams();
  const months = recentMonths();
  const month = parameters.get("month") ?? Object.keys(months)[0] ?? "";
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const path = buildUrl("/api/v1/incidents/statistics", { month, time_zone: zone });
  const query = useQuery<IncidentStatistics>(path, 120);
  return (
    <>
      <Heading title="Incident statistics">
        <span className="muted">Time zone {zone}</span>
        <Select label="Month" value={month} options={months} onChange={(month) => change({ month })} />
      </Heading>
      {query.data?.is_complete === false && (
        <Hint>Some incidents of this month may no longer be stored, so the numbers may be too low.</Hint>
      )}
      <QueryView query={query}>
        {({ items, names }) =>
          items.length > 0 ? (
            items.map((one) => <Team key={one.team ?? ""} statistics={one} names={names} />)
          ) : (
            <div className="card">
              <Empty title="No incidents are stored for this month">
                This page shows how often each team was paged, and how quickly it responded.
              </Empty>
            </div>
          )
        }
      </QueryView>
    </>
  );
}
