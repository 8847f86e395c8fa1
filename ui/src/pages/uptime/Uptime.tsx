import { INFRASTRUCTURE, ROOT } from "../../api/client";
import type { Objective } from "../../api/schemas";
import type { ResourceHealth, Summary } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { capitalize, count, formatDuration, formatTimestamp, number, percent, typeName } from "../../base/format";
import { buildUrl, useQueryParams } from "../../base/url";
import { ConfigurationLink } from "../../components/ConfigurationLink";
import { HealthBar, HealthIcon, ResourceLink } from "../../components/health";
import { Card, Heading, QueryView, Select, StatList, Table, Warning } from "../../components/layout";
import { DayRows } from "./DayRows";

const MAX_DAILY_ROWS = 8;
const TIME_RANGES = {
  "1d": "Last 24 hours",
  "7d": "Last 7 days",
  "30d": "Last 30 days",
  "90d": "Last 90 days",
  "365d": "Last 365 days",
};
const TARGETS = Object.fromEntries(["99", "99.5", "99.9", "99.95", "99.99"].map((one) => [one, `Target ${one} %`]));
const lasted = (seconds: number) => formatDuration(seconds * 1000);

/** An objective that is a PromQL ratio has no resources, and its queries can fail. */
type AnyObjective = Objective & { is_ratio?: boolean; error?: string | null };

const describe = ({ name, is_ratio, resources }: AnyObjective) =>
  `${name}, ${is_ratio ? "PromQL ratio" : count(resources, "resource")}`;

function ErrorBudget({ objective }: { objective: AnyObjective }) {
  const { budget_seconds: all, budget_left_seconds: left, uptime } = objective;
  // Unchecked time consumes no error budget, so low coverage must not look like success.
  const isKnown = (uptime.coverage_percent ?? 0) >= 90 && all > 0;
  return (
    <span className="with-icon">
      <HealthIcon health={left < 0 ? "CRITICAL" : !isKnown ? "UNKNOWN" : left < all / 4 ? "WARNING" : "HEALTHY"} />
      {left < 0
        ? `exceeded by ${lasted(-left)}`
        : isKnown
          ? `${percent((100 * left) / all, 0)} remaining`
          : "insufficient data"}
    </span>
  );
}

function Details({
  summary,
  since,
  target,
  labels,
}: {
  summary: Summary;
  since: string;
  target: string;
  labels: string | null;
}) {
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
      <section className="card" aria-label="Summary">
        <StatList
          all={[
            ["Uptime", percent(summary.overall.uptime_percent, 3), "of the time with known health"],
            ["Coverage", percent(summary.overall.coverage_percent), "unchecked time counts as neither up nor down"],
            ["Resources meeting target", percent(summary.sla_compliance_percent, 1), `uptime of at least ${target} %`],
            ["Outages", number(summary.incident_count), "periods of critical health"],
          ]}
        />
      </section>
      <Card title="Service level objectives">
        <Table
          rows={summary.objectives}
          id={({ name }) => name}
          emptyText={
            <>
              No objectives are defined. An operator can add them under <ConfigurationLink />, or as alerts.objectives
              in a file.
            </>
          }
          columns={[
            {
              name: "Objective",
              kind: "wide",
              cell: (objective: AnyObjective) => (
                <>
                  {describe(objective)}
                  {objective.error && <Warning>Its queries failed: {objective.error}</Warning>}
                </>
              ),
            },
            { name: "Target", kind: "number", cell: ({ target_percent }) => `${target_percent} %` },
            { name: "Uptime", kind: "number", cell: ({ uptime }) => percent(uptime.uptime_percent, 3) },
            { name: "Error budget", cell: (objective) => <ErrorBudget objective={objective} /> },
          ]}
        />
      </Card>
      <Card title={`Daily uptime (${since === "365d" ? "last 90 days, " : ""}longest outages first)`}>
        <DayRows ids={ids} since={since === "365d" ? "90d" : since} />
      </Card>
      <Card title="Uptime by type">
        <Table
          rows={Object.entries(summary.by_type)}
          id={([type]) => type}
          emptyText="No resources are monitored."
          columns={[
            { name: "Type", cell: ([type]) => capitalize(typeName(type, 2)) },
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
  const [since, target] = [parameters.get("since") ?? "30d", parameters.get("target_percent") ?? "99.9"];
  const labels = parameters.get("labels");
  const query = useQuery<Summary>(buildUrl("/api/v1/uptime/summary", { since, labels, target_percent: target }), 120);
  const report = (format: string) => buildUrl(`${ROOT}/api/v1/uptime/report`, { since, labels, format });
  return (
    <>
      <Heading title="Uptime">
        <input
          aria-label="Filter by label selector (press Enter to apply)"
          placeholder="Labels: team=shop"
          defaultValue={labels ?? ""}
          onKeyDown={({ key, currentTarget }) => key === "Enter" && change({ labels: currentTarget.value.trim() })}
        />
        <Select label="Time range" value={since} options={TIME_RANGES} onChange={(since) => change({ since })} />
        <Select
          label="Target"
          value={target}
          options={TARGETS}
          onChange={(target_percent) => change({ target_percent })}
        />
        <a href={report("html")}>Report</a>
        <a href={report("csv")}>CSV</a>
      </Heading>
      <QueryView query={query}>{(summary) => <Details {...{ summary, since, target, labels }} />}</QueryView>
    </>
  );
}
