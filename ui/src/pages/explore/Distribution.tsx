import { Link } from "wouter";
import { MAX_SERIES } from "../../api/promql";
import { formatValue } from "../../base/format";
import { buildUrl, useQueryParams } from "../../base/url";
import { bucketGrid, rowName, rowShares } from "../../components/buckets";
import { ResultHeatmap } from "../../components/Heatmap";
import { Card, Table } from "../../components/layout";
import { QueryWarnings, type Results } from "../../components/Result";
import { timeParams } from "../../components/timeRange";

/** A metric with optional matchers. A name with colons is a recording rule, which usually is a rate already. */
const RAW_SELECTOR = /^\w+\s*(\{[^{}]*\})?$/;

/** A histogram as a heatmap, and as a table for those who cannot see or point at its cells. */
export function Distribution({ expr, results, unit }: { expr: string; results: Results; unit?: string }) {
  const [parameters] = useQueryParams();
  const series = results.flatMap((result) => result.series);
  const grid = bucketGrid(series);
  const buckets = rowShares(grid).map((share, row) => ({ share, row }));
  const sum = series.some(({ histograms }) => histograms) ? "sum" : "sum by (le) ";
  const rate = `${sum}(rate(${expr}[$__rate_interval]))`;
  return (
    <>
      <Card title="Heatmap">
        {RAW_SELECTOR.test(expr) && (
          <p className="tools">
            <span className="muted">These are totals since each process started.</span>
            <Link className="button" href={buildUrl("/explore", { ...timeParams(parameters), expr: rate })}>
              Show the rate
            </Link>
          </p>
        )}
        <ResultHeatmap title="the query result" height={300} results={results} unit={unit} />
        <QueryWarnings results={results} />
      </Card>
      {series.length < MAX_SERIES && (
        <Card title="Buckets">
          <Table
            rows={buckets.filter(({ share }) => share > 0).toReversed()}
            id={({ row }) => row}
            emptyText="No observations in this time range."
            columns={[
              { name: "Bucket", kind: "wide", cell: ({ row }) => rowName(grid, row, unit) },
              { name: "Share", kind: "number", cell: ({ share }) => formatValue(share, "percentunit") },
            ]}
          />
        </Card>
      )}
    </>
  );
}
