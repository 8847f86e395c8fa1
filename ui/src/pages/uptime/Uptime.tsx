import { type FormEvent, useEffect, useState } from "react";
import { Link } from "wouter";
import { INFRASTRUCTURE } from "../../api/client";
import type { TimeRange } from "../../api/promql";
import type { ResourceHealth, Summary } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { capitalize, formatDuration, formatTimestamp, number, percent, typeName } from "../../base/format";
import { buildUrl, type QueryParams, useQueryParams } from "../../base/url";
import { AddCheckLink } from "../../components/AddCheckLink";
import { SelectField } from "../../components/fields";
import { HealthBar, ResourceLink } from "../../components/health";
import { Card, Empty, Heading, QueryView, StatList, Table, Warning } from "../../components/layout";
import { formatRange, RangeSelect } from "../../components/RangeSelect";
import { SelectorField } from "../../components/SelectorField";
import { periodParams } from "../../components/timeRange";
import { DayRows } from "./DayRows";
import { MAX_DAYS } from "./days";
import { Objectives } from "./Objectives";
import { MAX_AGE_DAYS, NO_PERIOD, presetParams, presets, readPeriod } from "./period";
import { ReportButtons } from "./ReportButtons";
import "../../styles/metrics.css";

const MAX_DAILY_ROWS = 8;
const DAY = 86_400_000;
const TARGETS = Object.fromEntries(["99", "99.5", "99.9", "99.95", "99.99"].map((one) => [one, `${one} %`]));
const lasted = (seconds: number) => formatDuration(seconds * 1000);

const rangeOf = ({ from, to }: Summary): TimeRange => ({ from: Date.parse(from), to: Date.parse(to) });
const hasResources = (summary: Summary): boolean => Object.keys(summary.by_type).length > 0;

function Filter({ labels, target }: { labels: string; target: string }) {
  const [, change] = useQueryParams();
  const [text, setText] = useState(labels);
  useEffect(() => setText(labels), [labels]);
  // A summary reads the history of every resource, so it is not requested while typing.
  const apply = (event: FormEvent) => {
    event.preventDefault();
    change({ labels: text.trim() });
  };
  return (
    <form className="form-row report-filter" onSubmit={apply}>
      <SelectField
        label="Uptime target"
        value={target}
        options={TARGETS}
        onChange={(event) => change({ target_percent: event.target.value })}
      />
      <SelectorField label="Labels" placeholder="All resources" value={text} onChange={setText} />
      <button type="submit">Filter</button>
    </form>
  );
}

function NoResources({ isFiltered }: { isFiltered: boolean }) {
  const reset = (
    <Link className="button" href="/uptime">
      Reset filters
    </Link>
  );
  return (
    <div className="card">
      <Empty title="No uptime to report" action={isFiltered ? reset : <AddCheckLink />}>
        {isFiltered
          ? "No matching resource was monitored in this period."
          : "Uptime is recorded from a resource's first check."}
      </Empty>
    </div>
  );
}

function Totals({ summary, target }: { summary: Summary; target: string }) {
  return (
    <section className="card" aria-label="Summary">
      <h2>{formatRange(rangeOf(summary))}</h2>
      {summary.warning && <Warning>{capitalize(summary.warning)}.</Warning>}
      <StatList
        all={[
          ["Uptime", percent(summary.overall.uptime_percent, 3), "of the time with known health"],
          ["Coverage", percent(summary.overall.coverage_percent), "unchecked time counts as neither up nor down"],
          ["Resources meeting target", percent(summary.sla_compliance_percent, 1), `uptime of at least ${target} %`],
          ["Outages", number(summary.incident_count), "periods of critical health"],
        ]}
      />
    </section>
  );
}

interface ByTypeProps {
  title: string;
  totals: Summary["by_type"];
  nameOf: (type: string) => string;
}

function ByType({ title, totals, nameOf }: ByTypeProps) {
  return (
    <Card title={title}>
      <Table
        rows={Object.entries(totals)}
        id={([type]) => type}
        emptyText="No resources are monitored."
        columns={[
          { name: "Type", cell: ([type]) => nameOf(type) },
          {
            name: "Time by health",
            kind: "wide",
            cell: ([, { seconds }]) => <HealthBar counts={seconds} show={lasted} />,
          },
          { name: "Uptime", kind: "number", cell: ([, sums]) => percent(sums.uptime_percent, 3) },
          { name: "Coverage", kind: "number", cell: ([, sums]) => percent(sums.coverage_percent) },
        ]}
      />
    </Card>
  );
}

function Details({ summary, terms, labels }: { summary: Summary; terms: QueryParams; labels: string }) {
  const { from, to } = rangeOf(summary);
  const isShortened = to - from > MAX_DAYS * DAY;
  const first = buildUrl(`${INFRASTRUCTURE}/resources`, {
    limit: `${MAX_DAILY_ROWS}`,
    fields: "health_status",
    labels,
  });
  const others = useQuery<ResourceHealth[]>(first, 300).data ?? [];
  const longest = summary.incidents.toSorted((a, b) => b.duration_seconds - a.duration_seconds);
  const ids = [...new Set([...longest, ...others].map((one) => one.resource_id))].slice(0, MAX_DAILY_ROWS);
  return (
    <>
      <Card title={`Daily uptime (${isShortened ? `last ${MAX_DAYS} days, ` : ""}longest outages first)`}>
        <DayRows ids={ids} terms={terms} />
      </Card>
      <ByType title="Uptime by type" totals={summary.by_type} nameOf={(type) => capitalize(typeName(type, 2))} />
      {summary.by_infrastructure_type && (
        <ByType title="Uptime by infrastructure type" totals={summary.by_infrastructure_type} nameOf={(type) => type} />
      )}
      <Card title="Longest outages">
        <Table
          rows={longest.slice(0, 20)}
          id={({ resource_id, from }) => resource_id + from}
          emptyText="No outages in this time range."
          columns={[
            { name: "Resource", cell: ({ resource_id }) => <ResourceLink id={resource_id} /> },
            { name: "Started", cell: ({ from }) => formatTimestamp(from) },
            { name: "Duration", kind: "number", cell: ({ duration_seconds }) => lasted(duration_seconds) },
            { name: "Reason", kind: "wide", cell: ({ reason }) => reason },
          ]}
        />
      </Card>
    </>
  );
}

export default function Uptime() {
  const [parameters, change] = useQueryParams();
  const period = readPeriod(parameters);
  const target = parameters.get("target_percent") ?? "99.9";
  const labels = parameters.get("labels") ?? "";
  const path = buildUrl("/api/v1/uptime/summary", { ...period.terms, labels, target_percent: target });
  const query = useQuery<Summary>(path, 120);
  const summary = query.data;
  const setPeriod = (chosen: QueryParams) => change({ ...NO_PERIOD, ...chosen }, true);
  return (
    <>
      <Heading title="Uptime">
        <RangeSelect
          value={period.value}
          presets={presets(now())}
          onPreset={(key) => setPeriod(presetParams(key))}
          period={summary ? rangeOf(summary) : { from: now() - DAY, to: now() }}
          onCustom={(range) => setPeriod(periodParams(range))}
          maxAgeDays={MAX_AGE_DAYS}
        />
        <ReportButtons period={period} labels={labels} />
      </Heading>
      <Filter labels={labels} target={target} />
      <QueryView query={query}>
        {(data) =>
          hasResources(data) ? (
            <Totals summary={data} target={target} />
          ) : (
            <NoResources isFiltered={!!labels || !period.terms.since} />
          )
        }
      </QueryView>
      <Objectives />
      {summary && hasResources(summary) && <Details summary={summary} terms={period.terms} labels={labels} />}
    </>
  );
}
