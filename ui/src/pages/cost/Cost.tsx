import { Link } from "wouter";
import type { Amount, Cost as CostReport, WasteList as Waste } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { capitalize, count, money } from "../../base/format";
import { buildUrl, useQueryParams } from "../../base/url";
import { ResourceLink } from "../../components/health";
import { Card, Empty, Heading, Hint, QueryView, Select, StatList, Table, Warning } from "../../components/layout";
import { RangeSelect, utcDay } from "../../components/RangeSelect";
import { ResourceName } from "../../components/ResourceName";
import { Statement } from "./Statement";

const GROUPS = { owner: "By owner", service: "By service", account: "By account", resource: "By resource" };
const TIME_RANGES = { "": "This month", 7: "Last 7 days", 30: "Last 30 days", 90: "Last 90 days" };
/** The node's limit for the first day. */
const MAX_AGE_DAYS = 93;
/** Lists amounts separately, because different currencies cannot be summed. */
const sums = (all: [string, number][]) => all.map(([currency, amount]) => money(amount, currency)).join(" + ") || "–";

/** Returns the row's cost as a CSS percentage of the largest cost in the same currency. */
function share(row: Amount, all: Amount[]): string {
  const max = Math.max(...all.filter((one) => one.currency === row.currency).map((one) => one.effective_cost));
  return `${max > 0 ? Math.max(0, (100 * row.effective_cost) / max) : 0}%`;
}

const incomplete = (sources: CostReport["sources"]) =>
  sources.map(
    ({ name, error }) => error && <Warning key={name}>{`Data from ${name} may be incomplete: ${error}`}</Warning>,
  );

function Daily({ report: { rows, totals } }: { report: CostReport }) {
  return totals.map(({ currency }) => {
    const days = rows.filter((row) => row.currency === currency).sort((a, b) => `${a.key}`.localeCompare(`${b.key}`));
    const max = `up to ${money(Math.max(0, ...days.map((day) => day.effective_cost)), currency)}`;
    return (
      <div key={currency}>
        <div className="spark" role="img" aria-label={`${count(days.length, "day")}, ${max}`}>
          {days.map((day) => (
            <span
              key={day.key}
              style={{ height: share(day, days) }}
              title={`${day.key}: ${money(day.effective_cost, currency)}`}
            />
          ))}
        </div>
        <div className="axis muted">
          <span>{days[0]?.key}</span>
          <span>{max}</span>
          <span>{days.at(-1)?.key}</span>
        </div>
      </div>
    );
  });
}

function NoBillingData() {
  const action = usePermissions().canConfigure && (
    <Link className="button" href="/configuration">
      Open the configuration
    </Link>
  );
  return (
    <div className="card">
      <Empty title="No billing data" action={action}>
        Add a billing export to a cloud source to see its costs here.
      </Empty>
    </div>
  );
}

export default function Cost() {
  const [parameters, change] = useQueryParams();
  const [by, days] = [parameters.get("by") ?? "owner", parameters.get("days") ?? ""];
  const back = Math.min(MAX_AGE_DAYS, Number(days));
  const from = back > 0 ? utcDay(now() - (back - 1) * 86_400_000) : parameters.get("from");
  const to = parameters.get("to");
  const report = useQuery<CostReport>(buildUrl("/api/v1/cost", { by, from, to, partial: "allow" }), 600);
  const daily = useQuery<CostReport>(
    buildUrl("/api/v1/cost", { by: "day", from, to, limit: "1000", partial: "allow" }),
    600,
  );
  const waste = useQuery<Waste>("/api/v1/cost/waste?partial=allow", 600);
  const today = utcDay(now());
  const bills = ({ rows, totals, sources, ...period }: CostReport) => (
    <>
      {incomplete(sources)}
      <section className="card" aria-label="Summary">
        <StatList
          all={[
            [
              "Cost",
              sums(totals.map((one) => [one.currency, one.effective_cost])),
              `${period.from} to ${period.to}, amortized`,
            ],
            [
              "Billed",
              sums(totals.map((one) => [one.currency, one.billed_cost])),
              period.provisional && "the most recent days are provisional",
            ],
            ["Waste per day", sums(Object.entries(waste.data?.cost_per_day ?? {})), "idle, unattached or oversized"],
          ]}
        />
      </section>
      <Card title="Daily cost">
        <QueryView query={daily}>{(data) => <Daily report={data} />}</QueryView>
      </Card>
      <Card
        title="Cost breakdown"
        tools={<Select label="Group by" value={by} options={GROUPS} onChange={(by) => change({ by })} />}
      >
        <Table
          rows={rows}
          id={({ key, currency }) => `${key} ${currency}`}
          emptyText="No costs in this time range."
          columns={[
            {
              name: capitalize(by),
              cell: ({ key }) => (key && by === "resource" ? <ResourceName id={key} /> : key || `No ${by}`),
            },
            {
              name: "Share",
              kind: "wide",
              cell: (row) => <span className="amount" style={{ width: share(row, rows) }} />,
            },
            { name: "Cost", kind: "number", cell: (row) => money(row.effective_cost, row.currency) },
          ]}
        />
        {period.truncated && <Hint>Showing only the largest items. The totals include all items.</Hint>}
      </Card>
      <Statement />
    </>
  );
  return (
    <>
      <Heading title="Cost">
        <RangeSelect
          value={from && to ? `${from} – ${to} UTC` : days}
          presets={TIME_RANGES}
          onPreset={(preset) => change({ days: preset, from: null, to: null })}
          period={{ from: Date.parse(report.data?.from ?? today), to: Date.parse(report.data?.to ?? today) }}
          onCustom={(range) => change({ days: null, from: utcDay(range.from), to: utcDay(range.to) })}
          maxAgeDays={MAX_AGE_DAYS}
          isDays
        />
      </Heading>
      <QueryView query={report}>{(data) => (data.sources.length > 0 ? bills(data) : <NoBillingData />)}</QueryView>
      <Card title="Waste">
        <QueryView query={waste}>
          {({ resources, sources }) => (
            <>
              {incomplete(sources)}
              <Table
                rows={resources}
                id={({ resource_id, finding }) => resource_id + finding}
                emptyText="No idle, unattached or oversized resources found."
                columns={[
                  { name: "Resource", cell: ({ resource_id }) => <ResourceLink id={resource_id} /> },
                  { name: "Finding", cell: ({ finding }) => finding },
                  { name: "Reason", kind: "wide", cell: ({ reason }) => reason },
                  {
                    name: "Cost per day",
                    kind: "number",
                    cell: ({ cost_per_day }) => sums(Object.entries(cost_per_day)),
                  },
                ]}
              />
            </>
          )}
        </QueryView>
      </Card>
    </>
  );
}
