// Renders PromQL results as a chart or a table.

import { useMemo } from "react";
import { type Found, MOST_SERIES, names } from "../api/promql";
import { measure } from "../base/words";
import { Chart } from "./Chart";
import { ResourceLink } from "./health";
import { Quiet, Table } from "./layout";
import { useTime } from "./period";

/** Query results, each with its legend template. */
export type Results = (Found & { legend?: string })[];

export function named(results: Results) {
  return results.flatMap(({ series, legend, step }) => {
    const all = names(series, legend);
    return series.map((one, place) => ({ ...one, name: all[place] ?? "", reach: 1.5 * step }));
  });
}

export function Remarks({ results }: { results: Results }) {
  const cut = results.some(({ series }) => series.length >= MOST_SERIES);
  const warnings = results.flatMap((one) => one.warnings).filter((text) => !text.includes("truncated"));
  const all = [
    ...warnings,
    ...(cut ? [`Only the first ${MOST_SERIES} series are shown. Aggregate them or use topk.`] : []),
  ];
  return all.length > 0 && <Quiet>{all.join(" ")}</Quiet>;
}

export function Curves({
  title,
  results,
  unit,
  height,
}: {
  title: string;
  results: Results;
  unit?: string;
  height?: number;
}) {
  const [lines, time] = [useMemo(() => named(results), [results]), useTime()];
  if (!results[0] || lines.length === 0) return <p className="quiet empty">No data in this time range.</p>;
  return <Chart {...{ title, lines, unit, height }} period={results[0].period} zoom={time.fix} />;
}

export function LastValues({ results, unit }: { results: Results; unit?: string }) {
  const rows = named(results).map((one, place) => ({ ...one, place, value: one.points.at(-1)?.[1] }));
  return (
    <Table
      rows={rows.sort((a, b) => (b.value ?? 0) - (a.value ?? 0))}
      id={({ place }) => place}
      none="No data in this time range."
      columns={[
        {
          name: "Series",
          kind: "wide",
          cell: ({ name, labels }) => (name === labels.resource_id ? <ResourceLink id={name} /> : name),
        },
        { name: "Value", kind: "number", cell: ({ value }) => measure(value, unit) },
      ]}
    />
  );
}
