// Renders PromQL results as a chart or a table.

import { useMemo } from "react";
import { legendNames, MAX_SERIES, type QueryResult } from "../api/promql";
import { formatValue } from "../base/format";
import { Chart, type Limits } from "./Chart";
import type { Exemplars } from "./chart/ExemplarMarkers";
import type { LegendOptions } from "./chart/Legend";
import { type Appearance, applyStyle } from "./chart/style";
import { ResourceLink } from "./health";
import { Hint, Table, Warning } from "./layout";
import { GAP_STEPS } from "./lines";
import { forecastLine, type Overlay } from "./overlay";
import { useResourceNames } from "./ResourceName";
import { useTimeRange } from "./timeRange";

/** Query results, each with the id and the legend template of its query. */
export type Results = (QueryResult & { id?: string; legend?: string })[];

function namedSeries(results: Results, nameOf?: (id: string) => string) {
  return results.flatMap(({ series, id, legend, step }) => {
    const all = legendNames(series, legend, nameOf);
    return series.map((one, index) => ({ ...one, name: all[index] ?? "", query: id, maxGap: GAP_STEPS * step }));
  });
}

/** Returns the series with their legends, in which resources have their display names. */
export function useNamedSeries(results: Results) {
  const ids = useMemo(
    () => results.flatMap(({ series }) => series.flatMap(({ labels }) => labels.resource_id ?? [])),
    [results],
  );
  const nameOf = useResourceNames(ids);
  return useMemo(() => namedSeries(results, nameOf), [results, nameOf]);
}

/** Returns the series that are not hidden, with their names and styles. */
export function useStyledSeries(results: Results, appearance?: Appearance) {
  const series = useNamedSeries(results);
  return useMemo(
    () => series.map((one) => ({ ...one, ...applyStyle(one, appearance ?? {}) })).filter(({ style }) => !style.hidden),
    [series, appearance],
  );
}

/** The node's warnings about samples that it cannot read. */
const MISSING_SAMPLES = /(may be|are) missing/;

/** Returns the text for an empty result, which does not claim that there is no data if some could not be read. */
export const emptyText = (results: Results, text = "No data in this time range.") =>
  results.some(({ warnings }) => warnings.some((one) => MISSING_SAMPLES.test(one))) ? "Data unavailable" : text;

export function MissingSamples({ reasons = [] }: { reasons?: string[] }) {
  return [...new Set(reasons)].map((text) => (
    <Warning key={text}>{text.replace(/^./, (first) => first.toUpperCase())}</Warning>
  ));
}

export function QueryWarnings({ results }: { results: Results }) {
  const isTruncated = results.some(({ series }) => series.length >= MAX_SERIES);
  const warnings = results.flatMap((one) => one.warnings).filter((text) => !text.includes("truncated"));
  const all = [
    ...warnings.filter((text) => !MISSING_SAMPLES.test(text)),
    ...(isTruncated ? [`Only the first ${MAX_SERIES} series are shown. Aggregate them or use topk.`] : []),
  ];
  return (
    <>
      <MissingSamples reasons={warnings.filter((text) => MISSING_SAMPLES.test(text))} />
      {all.length > 0 && <Hint>{all.join(" ")}</Hint>}
    </>
  );
}

interface ChartProps {
  title: string;
  results: Results;
  unit?: string;
  height?: number;
  limits?: Limits;
  overlay?: Overlay;
  appearance?: Appearance;
  legend?: LegendOptions;
  exemplars?: Exemplars;
  /** Dragging changes the page's time range. Turn it off for a chart with a period of its own. */
  canZoom?: boolean;
}

export function ResultChart({ results, appearance, canZoom = true, ...chart }: ChartProps) {
  const { overlay } = chart;
  const time = useTimeRange();
  const series = useStyledSeries(results, appearance);
  const lines = useMemo(() => [...series, ...forecastLine(overlay)], [series, overlay]);
  if (!results[0] || lines.length === 0)
    return <p className="muted empty">{emptyText(results, appearance?.style?.no_value)}</p>;
  if (series.some(({ histograms }) => histograms) && series.every(({ points }) => points.length === 0)) {
    return <p className="muted empty">This is a native histogram. Show it as a heatmap, or use histogram_quantile.</p>;
  }
  return <Chart {...chart} lines={lines} period={results[0].period} zoom={canZoom ? time.setAbsolute : undefined} />;
}

export function LastValues({ results, unit }: { results: Results; unit?: string }) {
  const rows = useNamedSeries(results).map((one, index) => ({ ...one, index, value: one.points.at(-1)?.[1] }));
  return (
    <Table
      rows={rows.sort((a, b) => (b.value ?? 0) - (a.value ?? 0))}
      id={({ index }) => index}
      emptyText={emptyText(results)}
      columns={[
        {
          name: "Series",
          kind: "wide",
          cell: ({ name, labels }) =>
            labels.resource_id ? <ResourceLink id={labels.resource_id} name={name} /> : name,
        },
        { name: "Value", kind: "number", cell: ({ value }) => formatValue(value, unit) },
      ]}
    />
  );
}
