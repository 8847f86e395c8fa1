import { Link } from "wouter";
import type { IncidentStatistics, NoisyAlert, TeamIncidentStatistics } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { formatDuration, number } from "../../base/format";
import { faultTitle } from "../../base/titles";
import { buildUrl, type QueryParams, useQueryParams } from "../../base/url";
import { AdjustButton } from "../../components/adjustments/AdjustButton";
import { DAY } from "../../components/analysis/describe";
import { ResourceLink } from "../../components/health";
import { Card, type Column, Empty, Heading, Hint, QueryView, StatList, Table } from "../../components/layout";
import { formatRange, RangeSelect, TIME_ZONE } from "../../components/RangeSelect";
import { periodParams } from "../../components/timeRange";
import { NO_PERIOD, presetParams, presets, readPeriod } from "../uptime/period";
import "../../styles/alerts.css";

type Names = IncidentStatistics["names"];

const lasted = (seconds: number | null) => (seconds === null ? "–" : formatDuration(seconds * 1000));
const rangeOf = ({ from, to }: IncidentStatistics) => ({ from: Date.parse(from), to: Date.parse(to) });

function Subject({ noisy, names }: { noisy: NoisyAlert; names: Names }) {
  const { kind, name, subject, resource_id: id, rule_group: group } = noisy;
  const resource = id && <ResourceLink id={id} name={names?.[id]} />;
  if (kind === "resource") return resource;
  if (kind === "fault") {
    return (
      <span className="noisy-fault" title={name}>
        {faultTitle(name, subject)} <span className="muted">on</span> {resource}
      </span>
    );
  }
  return (
    <span>
      {name} {kind === "rule" && <span className="muted">{group ? `rule in the group ${group}` : "rule"}</span>}
    </span>
  );
}

/** Opens the place where the alert can be made quieter. */
function Remedy({ noisy }: { noisy: NoisyAlert }) {
  const { kind, name, subject, resource_id: id, rule_group: group } = noisy;
  const verb = usePermissions().canWrite ? "Edit" : "View";
  if (kind === "fault" && id) return <AdjustButton fault={{ id, code: name, subject }} />;
  if (!group) return null;
  return (
    <Link className="button" aria-label={`${verb} rule ${name}`} href={buildUrl("/rules/edit", { group, rule: name })}>
      {verb} rule
    </Link>
  );
}

function Team({ statistics, names }: { statistics: TeamIncidentStatistics; names: Names }) {
  const columns: Column<NoisyAlert>[] = [
    { name: "Noisiest alerts", kind: "wide", cell: (noisy) => <Subject noisy={noisy} names={names} /> },
    { name: "Pages", kind: "number", cell: ({ pages }) => number(pages) },
    { name: "Incidents", kind: "number", cell: ({ incidents }) => number(incidents) },
    { name: "Actions", kind: "number", cell: (noisy) => <Remedy noisy={noisy} /> },
  ];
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
        rows={statistics.noisiest_alerts ?? []}
        id={({ kind, name, resource_id, subject, rule_group }) => [kind, name, resource_id, subject, rule_group].join()}
        emptyText="All these incidents were opened by hand."
        columns={columns}
      />
    </Card>
  );
}

export default function Statistics() {
  const [parameters, change] = useQueryParams();
  const period = readPeriod(parameters);
  const path = buildUrl("/api/v1/incidents/statistics", { ...period.terms, time_zone: TIME_ZONE });
  const query = useQuery<IncidentStatistics>(path, 120);
  const setPeriod = (chosen: QueryParams) => change({ ...NO_PERIOD, ...chosen }, true);
  return (
    <>
      <Heading title="Incident statistics">
        <RangeSelect
          value={period.value}
          presets={presets(now())}
          onPreset={(key) => setPeriod(presetParams(key))}
          period={query.data ? rangeOf(query.data) : { from: now() - DAY, to: now() }}
          onCustom={(range) => setPeriod(periodParams(range))}
        />
      </Heading>
      {query.data && (
        <Hint>
          {formatRange(rangeOf(query.data))}. Night is from 22:00 to 07:00.
          {!query.data.is_complete && " Some incidents may no longer be stored, so the numbers may be too low."}
        </Hint>
      )}
      <QueryView query={query}>
        {({ items, names }) =>
          items.length > 0 ? (
            items.map((one) => <Team key={one.team ?? ""} statistics={one} names={names} />)
          ) : (
            <div className="card">
              <Empty title="No incidents are stored for this period">
                This page shows how often each team was paged, and how quickly it responded.
              </Empty>
            </div>
          )
        }
      </QueryView>
    </>
  );
}
