// A month's bill by owner, with the cost of Kubernetes nodes split among namespaces.

import { Download } from "lucide-react";
import { useState } from "react";
import { downloadReport } from "../../api/reports";
import type { CostStatement, StatementRow } from "../../api/schemas";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { money, number } from "../../base/format";
import { buildUrl, useQueryParams } from "../../base/url";
import { Card, Hint, QueryView, Select, Table } from "../../components/layout";
import { runAction } from "../../components/toasts";

const STATEMENT = "/api/v1/cost/statement";
/** This month and the two before it always begin within the node's 93 days. */
const MONTHS = 3;
/** About two screens. The CSV has all rows. */
const MAX_ROWS = 50;

function recentMonths(): Record<string, string> {
  const today = new Date(now());
  const months: Record<string, string> = {};
  for (let back = 0; back < MONTHS; back++) {
    const first = new Date(Date.UTC(today.getUTCFullYear(), today.getUTCMonth() - back));
    const name = first.toLocaleDateString("en-GB", { month: "long", year: "numeric", timeZone: "UTC" });
    months[first.toISOString().slice(0, "YYYY-MM".length)] = name;
  }
  return months;
}

function item({ kind, cluster, namespace, service }: StatementRow): string {
  const names = {
    namespace: `Namespace ${namespace} in ${cluster}`,
    idle: `Idle capacity in ${cluster}`,
    unallocated: `Unallocated node cost in ${cluster}`,
    other: service || "No service",
  };
  return names[kind];
}

function Rows({ rows, notes }: CostStatement) {
  const totals = new Map<string, number>();
  for (const { currency, effective_cost } of rows) totals.set(currency, (totals.get(currency) ?? 0) + effective_cost);
  return (
    <>
      <Table
        rows={rows.toSorted((a, b) => b.effective_cost - a.effective_cost).slice(0, MAX_ROWS)}
        id={(row) => rows.indexOf(row)}
        emptyText="No charges in this month."
        columns={[
          { name: "Owner", cell: ({ owner }) => owner || "No owner" },
          { name: "Item", kind: "wide", cell: item },
          { name: "Bill", cell: ({ source }) => source },
          { name: "Cost", kind: "number", cell: (row) => money(row.effective_cost, row.currency) },
        ]}
      />
      {[...totals].map(([currency, total]) => (
        <p key={currency} className="number">
          <b>Total: {money(total, currency)}</b>
        </p>
      ))}
      {rows.length > MAX_ROWS && (
        <Hint>Showing the largest of {number(rows.length)} rows. The total and the CSV have all.</Hint>
      )}
      {notes.map((note) => (
        <Hint key={note}>Note: {note}.</Hint>
      ))}
    </>
  );
}

export function Statement() {
  const [parameters, change] = useQueryParams();
  const months = recentMonths();
  const month = parameters.get("month") ?? Object.keys(months)[0] ?? "";
  const query = useQuery<CostStatement>(buildUrl(STATEMENT, { month }), 600);
  const save = () => downloadReport(buildUrl(STATEMENT, { month, format: "csv" }), `statement-${month}`, "csv");
  const [owner, setOwner] = useState("");
  const owners = (query.data?.rows ?? [])
    .map((row) => row.owner)
    .filter(Boolean)
    .sort();
  const options = { "": "All owners", ...Object.fromEntries(owners.map((name) => [name, name])) };
  const tools = (
    <>
      <Select label="Owner" value={owner} options={options} onChange={setOwner} />
      <Select label="Month" value={month} options={months} onChange={(month) => change({ month })} />
      <button type="button" onClick={() => runAction(save)}>
        <Download /> CSV of all owners
      </button>
    </>
  );
  return (
    <Card title="Monthly statement" tools={tools}>
      <QueryView query={query}>
        {(statement) => <Rows {...statement} rows={statement.rows.filter((row) => !owner || row.owner === owner)} />}
      </QueryView>
    </Card>
  );
}
