import type { Amount, Cost as Spent, WasteList as Waste } from "../../api/schemas";
import { useAsk } from "../../api/useAsk";
import { address, useParameters } from "../../base/address";
import { now } from "../../base/clock";
import { capital, count } from "../../base/words";
import { ResourceLink } from "../../parts/health";
import { Answer, Card, Choice, Facts, Heading, Quiet, Table, Trouble } from "../../parts/layout";

const GROUPS = { owner: "By owner", service: "By service", account: "By account", resource: "By resource" };
const SPANS = { "": "This month", 7: "Last 7 days", 30: "Last 30 days", 90: "Last 90 days" };
const cents = new Intl.NumberFormat("en", { minimumFractionDigits: 2, maximumFractionDigits: 2 });
const money = (amount: number, currency: string) => `${cents.format(amount)} ${currency}`;
/** Lists amounts separately, because different currencies cannot be summed. */
const sums = (all: [string, number][]) => all.map(([currency, amount]) => money(amount, currency)).join(" + ") || "–";

/** Returns the row's cost as a CSS percentage of the largest cost in the same currency. */
function share(row: Amount, all: Amount[]): string {
  const most = Math.max(...all.filter((one) => one.currency === row.currency).map((one) => one.effective_cost));
  return `${most > 0 ? Math.max(0, (100 * row.effective_cost) / most) : 0}%`;
}

const incomplete = (sources: Spent["sources"]) =>
  sources.map(
    ({ name, error }) => error && <Trouble key={name}>{`Data from ${name} may be incomplete: ${error}`}</Trouble>,
  );

function Daily({ spent: { rows, totals } }: { spent: Spent }) {
  return totals.map(({ currency }) => {
    const days = rows.filter((row) => row.currency === currency).sort((a, b) => `${a.key}`.localeCompare(`${b.key}`));
    const most = `up to ${money(Math.max(0, ...days.map((day) => day.effective_cost)), currency)}`;
    return (
      <div key={currency}>
        <div className="spark" role="img" aria-label={`${count(days.length, "day")}, ${most}`}>
          {days.map((day) => (
            <span
              key={day.key}
              style={{ height: share(day, days) }}
              title={`${day.key}: ${money(day.effective_cost, currency)}`}
            />
          ))}
        </div>
        <div className="axis quiet">
          <span>{days[0]?.key}</span>
          <span>{most}</span>
          <span>{days.at(-1)?.key}</span>
        </div>
      </div>
    );
  });
}

export default function Cost() {
  const [parameters, change] = useParameters();
  const [by, days] = [parameters.get("by") ?? "owner", parameters.get("days") ?? ""];
  const back = Math.min(93, Number(days));
  const from = back > 0 ? new Date(now() - (back - 1) * 86_400_000).toISOString().slice(0, 10) : null;
  const spent = useAsk<Spent>(address("/api/v1/cost", { by, from, partial: "allow" }), 600);
  const daily = useAsk<Spent>(address("/api/v1/cost", { by: "day", from, limit: "1000", partial: "allow" }), 600);
  const waste = useAsk<Waste>("/api/v1/cost/waste?partial=allow", 600);
  const bills = ({ rows, totals, sources, ...period }: Spent) => (
    <>
      {incomplete(sources)}
      <section className="card" aria-label="Summary">
        <Facts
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
        <Answer to={daily}>{(found) => <Daily spent={found} />}</Answer>
      </Card>
      <Card
        title="Cost breakdown"
        tools={<Choice label="Group by" value={by} among={GROUPS} choose={(by) => change({ by })} />}
      >
        <Table
          rows={rows}
          id={({ key, currency }) => `${key} ${currency}`}
          none="No costs in this time range."
          columns={[
            { name: capital(by), cell: ({ key }) => key || `No ${by}` },
            {
              name: "Share",
              kind: "wide",
              cell: (row) => <span className="amount" style={{ width: share(row, rows) }} />,
            },
            { name: "Cost", kind: "number", cell: (row) => money(row.effective_cost, row.currency) },
          ]}
        />
        {period.truncated && <Quiet>Showing only the largest items. The totals include all items.</Quiet>}
      </Card>
    </>
  );
  return (
    <>
      <Heading title="Cost">
        <Choice label="Time range" value={days} among={SPANS} choose={(days) => change({ days })} />
      </Heading>
      <Answer to={spent}>
        {(found) =>
          found.sources.length > 0 ? (
            bills(found)
          ) : (
            <Quiet>No billing data. Add a billing export to a cloud source to see its costs here.</Quiet>
          )
        }
      </Answer>
      <Card title="Waste">
        <Answer to={waste}>
          {({ resources, sources }) => (
            <>
              {incomplete(sources)}
              <Table
                rows={resources}
                id={({ resource_id, finding }) => resource_id + finding}
                none="No idle, unattached or oversized resources found."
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
        </Answer>
      </Card>
    </>
  );
}
