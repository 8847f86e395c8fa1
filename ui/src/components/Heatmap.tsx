// A histogram over time: one row per bucket, with a stronger colour for more observations.

import { useEffect, useEffectEvent, useMemo, useRef, useState } from "react";
import type Plot from "uplot";
import { MAX_SERIES, type TimeRange } from "../api/promql";
import { formatTimestamp, formatValue } from "../base/format";
import { useStore } from "../base/store";
import { colourScheme } from "../base/theme";
import { type BucketGrid, bucketGrid, formatBound, isHistogram, rowName, rowShares } from "./buckets";
import { ChangeMarkers } from "./changes/ChangeMarkers";
import { Hint, Warning } from "./layout";
import { mountPlot, type PlotOptions, plotAxes, resolveColour, zoomToSelection } from "./plot";
import { ResultChart, type Results } from "./Result";
import { useTimeRange } from "./timeRange";
import "../styles/charts.css";
import "../styles/metrics.css";

/** Keeps a few slow requests visible beside thousands of fast ones. */
const MIN_OPACITY = 0.12;

interface Props {
  title: string;
  /** The unit of the buckets' bounds. */
  unit?: string;
  height?: number;
  canZoom?: boolean;
}

interface Cells {
  grid: BucketGrid;
  period: TimeRange;
  /** The width of a column in seconds. A column ends at its time, as the range of `rate` does. */
  step: number;
}

interface Cursor {
  time: number;
  row: number;
}

function drawCells(
  { ctx, bbox, valToPos }: Plot,
  { grid, step }: Cells,
  colours: { empty: string; full: string },
): void {
  const x = (time: number) => Math.round(Math.max(bbox.left, valToPos(time, "x", true)));
  const y = (row: number) => Math.round(valToPos(row, "y", true));
  ctx.save();
  for (const { time, counts } of grid.columns) {
    const left = x(time - step);
    const width = x(time) - left;
    // The background distinguishes a time without observations from a time without data.
    ctx.globalAlpha = 1;
    ctx.fillStyle = colours.empty;
    ctx.fillRect(left, bbox.top, width, bbox.height);
    ctx.fillStyle = colours.full;
    for (const [row, count] of counts.entries()) {
      if (count <= 0) continue;
      ctx.globalAlpha = MIN_OPACITY + ((1 - MIN_OPACITY) * count) / grid.maxCount;
      ctx.fillRect(left, y(row + 1), width, y(row) - y(row + 1));
    }
  }
  ctx.restore();
}

function cursorOf(plot: Plot): Cursor | undefined {
  const { left = -1, top = -1 } = plot.cursor;
  // The height of another chart's cursor is no row of this one.
  if (left < 0 || top < 0 || !plot.over.matches(":hover")) return undefined;
  return { time: plot.posToVal(left, "x"), row: Math.floor(plot.posToVal(top, "y")) };
}

function summarize(grid: BucketGrid, unit?: string): string {
  if (grid.maxCount === 0) return "No observations";
  const shares = rowShares(grid);
  const largest = Math.max(...shares);
  return `Most frequent: ${rowName(grid, shares.indexOf(largest), unit)} (${formatValue(largest, "percentunit")})`;
}

function Heatmap({
  title,
  grid,
  period,
  step,
  unit,
  height = 180,
  canZoom = true,
  series,
}: Props & Cells & Pick<Results[number], "series">) {
  const place = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot>(undefined);
  const [cursor, setCursor] = useState<Cursor>();
  const [area, setArea] = useState<HTMLElement>();
  const scheme = useStore(colourScheme);
  const time = useTimeRange();
  const cells = useEffectEvent((): Cells => ({ grid, period, step }));
  const zoom = useEffectEvent((range: TimeRange) => canZoom && time.setAbsolute(range));
  // The cells are drawn by a hook. uPlot gets only two opposite corners, from which it derives the scales.
  const corners = useMemo(
    (): Plot.AlignedData => [
      [period.from / 1000, period.to / 1000],
      [0, Math.max(1, grid.bounds.length - 1)],
    ],
    [grid, period],
  );

  // biome-ignore lint/correctness/useExhaustiveDependencies: a canvas must be recreated when the theme changes
  useEffect(() => {
    const element = place.current;
    if (!element) return;
    const colours = { empty: resolveColour(element, "var(--subtle)"), full: resolveColour(element, "var(--link)") };
    const options: PlotOptions = {
      cursor: { points: { show: false } },
      scales: { y: { range: (_, min, max) => [min, max] } },
      axes: plotAxes(element, {
        space: 20,
        incrs: [1, 2, 4, 8, 16, 32],
        values: (_, rows) => rows.map((row) => formatBound(cells().grid.bounds[row] ?? Number.NaN, unit)),
      }),
      series: [{}, { paths: () => null, points: { show: false } }],
      hooks: {
        draw: [(self) => drawCells(self, cells(), colours)],
        setSelect: [(self) => zoomToSelection(self, zoom)],
        setCursor: [(self) => setCursor(cursorOf(self))],
      },
    };
    const instance = mountPlot(element, options, corners);
    plot.current = instance;
    setArea(instance.over);
    return () => instance.destroy();
  }, [unit, scheme]);
  useEffect(() => plot.current?.setData(corners), [corners]);

  const summary = useMemo(() => summarize(grid, unit), [grid, unit]);
  const column = cursor && grid.columns.find((one) => one.time - step < cursor.time && cursor.time <= one.time);
  const count = cursor && column?.counts[cursor.row];
  return (
    <figure className="chart">
      <div ref={place} className="plot" role="img" aria-label={`Heatmap of ${title}`} style={{ height }} />
      {column && <span className="cursor-time muted">{formatTimestamp(column.time * 1000)}</span>}
      <figcaption>
        <span>
          0 <i className="heatmap-scale" /> {formatValue(grid.maxCount)}
        </span>
        {cursor && count !== undefined ? (
          <span>
            {rowName(grid, cursor.row, unit)} <b>{formatValue(count)}</b>
          </span>
        ) : (
          <span className="muted">{summary}</span>
        )}
        <ChangeMarkers area={area} period={period} series={series} />
      </figcaption>
    </figure>
  );
}

/** Draws query results as a heatmap, or as lines if they are not a histogram. */
export function ResultHeatmap({ results, ...chart }: Props & { results: Results }) {
  const series = useMemo(() => results.flatMap((result) => result.series), [results]);
  const grid = useMemo(() => bucketGrid(series), [series]);
  const [first] = results;
  if (!first || !isHistogram(series)) {
    return (
      <>
        <ResultChart {...chart} results={results} />
        {series.length > 0 && <Hint>Shown as lines: a heatmap needs a native histogram, or the label “le”.</Hint>}
      </>
    );
  }
  // With buckets missing, the distribution would be wrong rather than incomplete.
  if (results.some((result) => result.series.length >= MAX_SERIES)) {
    return (
      <Warning>
        A heatmap needs fewer than {MAX_SERIES} series. Aggregate them with <code>sum by (le) (…)</code>.
      </Warning>
    );
  }
  return <Heatmap {...chart} grid={grid} series={series} period={first.period} step={first.step} />;
}
