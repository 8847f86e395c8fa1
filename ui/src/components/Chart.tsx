import { useEffect, useEffectEvent, useMemo, useRef, useState } from "react";
import type Plot from "uplot";
import type { TimeRange } from "../api/promql";
import { HEALTH_STATUSES } from "../api/types";
import { count, formatTimestamp, formatValue } from "../base/format";
import { useStore } from "../base/store";
import { colourScheme } from "../base/theme";
import { ChangeMarkers } from "./changes/ChangeMarkers";
import { ExemplarMarkers, type Exemplars } from "./chart/ExemplarMarkers";
import { LegendList, type LegendOptions, LegendTable, type StyledLine, Tooltip } from "./chart/Legend";
import { valueAtEnd, valueNear } from "./chart/reduce";
import { select, shownNames } from "./chart/selection";
import { plotSeries, valueAxes, valueScales } from "./chart/series";
import { scaleKeys, stackSeries } from "./chart/stack";
import { cssColour, type Style } from "./chart/style";
import { alignLines, GAP_STEPS, type Line } from "./lines";
import { bandSpans, drawOverlay, OVERLAY_COLOURS, type Overlay } from "./overlay";
import { mountPlot, type PlotOptions, resolveColour, zoomToSelection } from "./plot";
import "../styles/charts.css";

/** Series palette. It avoids the health colours, which are reserved for series named after a health status. */
const COLOURS = [
  ...["#2f7ed8", "#d9730d", "#0f9bb3", "#c2509b", "#7c8a1e", "#7b6fe0", "#a8714f", "#7d8794"],
  ...["#74b3f0", "#e8a95b", "#5cc7c0", "#e08fc2", "#adb94f", "#ada4f0", "#cfa488", "#56719c"],
];

function styled(line: Line, index: number, unit: string): StyledLine {
  const isHealth = HEALTH_STATUSES.some((health) => health === line.name);
  const automatic = isHealth ? `var(--${line.name})` : COLOURS[index % COLOURS.length];
  return {
    ...line,
    style: { unit, ...line.style, color: line.style?.color ? cssColour(line.style.color) : automatic },
  };
}

/** Threshold lines by health status. */
export type Limits = { WARNING?: number | null; CRITICAL?: number | null };

interface Props {
  title: string;
  lines: Line[];
  period: TimeRange;
  unit?: string;
  height?: number;
  limits?: Limits;
  overlay?: Overlay;
  legend?: LegendOptions;
  exemplars?: Exemplars;
  /** The resource whose metric this is, if the lines have no labels. Its changes are marked. */
  resourceId?: string;
  zoom?: (period: TimeRange) => void;
}

function LimitLegend({ limits = {}, unit }: { limits?: Limits; unit: string }) {
  const levels = Object.entries(limits).filter(([, level]) => typeof level === "number");
  return levels.map(([health, level]) => (
    <span key={health} className="muted">
      <i style={{ borderTop: `2px dashed var(--${health})` }} />
      {levels.length > 1 ? health.toLowerCase() : "threshold"} {formatValue(level, unit)}
    </span>
  ));
}

function OverlayLegend({ bands, forecast, markers, firing }: Overlay) {
  const entry = (className: string, background: string, text: string) => (
    <span className="muted">
      <i className={className} style={{ background }} />
      {text}
    </span>
  );
  return (
    <>
      {!!firing?.length && entry("area", OVERLAY_COLOURS.firing, "firing")}
      {!!bands?.length && entry("area", OVERLAY_COLOURS.bands, "usual range")}
      {!!forecast?.length && entry("area", OVERLAY_COLOURS.forecast, "80 % interval")}
      {!!markers?.length && entry("marker", OVERLAY_COLOURS.markers, count(markers.length, "anomaly", "anomalies"))}
    </>
  );
}

/** A dashed horizontal line. */
interface Level {
  value: number;
  scale: string;
  /** A CSS colour. */
  colour: string;
}

/** Returns the lines for the limits, and for the thresholds of the series. */
function levelsOf(limits: Limits, styles: Style[]): Level[] {
  const scales = scaleKeys(styles);
  const all = [
    ...Object.entries(limits).map(([health, value]) => ({ value, scale: "y", colour: `var(--${health})` })),
    ...styles.flatMap(({ thresholds = [] }, n) =>
      thresholds.map(({ value, color }) => ({ value, scale: scales[n], colour: cssColour(color) })),
    ),
  ].filter((level): level is Level => typeof level.value === "number");
  return [...new Map(all.map((level) => [`${level.scale} ${level.value}`, level])).values()];
}

function drawLevels({ ctx, bbox, root, valToPos }: Plot, levels: Level[]): void {
  ctx.save();
  for (const { value, scale, colour } of levels) {
    const y = Math.round(valToPos(value, scale, true));
    if (y < bbox.top - 1 || y > bbox.top + bbox.height + 1) continue;
    ctx.fillStyle = resolveColour(root, colour);
    for (let x = 0; x < bbox.width - 6; x += 10) ctx.fillRect(bbox.left + x, y, 6, 1.5 * devicePixelRatio);
  }
  ctx.restore();
}

/** The cursor snaps to a sample that is at most this many pixels away. */
const SNAP_DISTANCE = 20;

/** Returns the time at the cursor in Unix seconds. */
function cursorTime({ cursor: { idx, left = -1 }, data, posToVal, valToPos }: Plot): number | undefined {
  if (left < 0) return undefined;
  const nearest = data[0][idx ?? -1];
  return nearest !== undefined && Math.abs(valToPos(nearest, "x") - left) <= SNAP_DISTANCE
    ? nearest
    : posToVal(left, "x");
}

/** Returns the lines that the user has selected in the legend. */
function useSelection(all: StyledLine[]) {
  const [selected, setSelected] = useState<string[]>([]);
  return useMemo(() => {
    const names = all.map(({ name }) => name);
    const shown = shownNames(selected, names);
    const onSelect = (name: string, toggles: boolean) => setSelected(select(selected, names, name, toggles));
    return {
      lines: all.filter(({ name }) => shown.includes(name)),
      selection: all.length > 1 ? { shown, select: onSelect } : undefined,
    };
  }, [all, selected]);
}

/** Time series chart. Dragging across it zooms in. */
export function Chart(props: Props) {
  const { title, period, unit = "", height = 180, limits = {}, overlay, legend = {}, exemplars, zoom } = props;
  const place = useRef<HTMLDivElement>(null);
  const [plot, setPlot] = useState<Plot>();
  const [at, setAt] = useState<number>();
  const [pointer, setPointer] = useState<{ x: number; y: number }>();
  const all = useMemo(() => props.lines.map((line, n) => styled(line, n, unit)), [props.lines, unit]);
  const { lines, selection } = useSelection(all);
  const styles = useMemo(() => lines.map(({ style }) => style), [lines]);
  const { drawn, data } = useMemo(() => {
    const [times, ...values] = alignLines(lines);
    const steps = lines.map(({ maxGap }) => maxGap / GAP_STEPS);
    const drawn = stackSeries(times, values, styles).map((shape, n) => ({ ...shape, step: steps[n] ?? 0 }));
    const data: Plot.AlignedData = [times, ...drawn.map(({ top }) => top)];
    return { drawn, data };
  }, [lines, styles]);
  const scheme = useStore(colourScheme);
  const axis = { from: period.from, to: Math.max(period.to, 1000 * (overlay?.forecast?.at(-1)?.time ?? 0)) };
  const present = useEffectEvent(() => ({ axis, zoom, drawn, limits, exemplars, overlay: overlay ?? {} }));

  // biome-ignore lint/correctness/useExhaustiveDependencies: a canvas must be recreated when the theme or a style changes
  useEffect(() => {
    const element = place.current;
    if (!element) return;
    const timeAxis = (): [number, number] => {
      const { from, to } = present().axis;
      return [from / 1000, to / 1000];
    };
    const included = (scale: string) => {
      if (scale !== "y") return [];
      const { overlay, limits, exemplars } = present();
      const spans = [...bandSpans(overlay.bands ?? [], ...timeAxis()), ...(overlay.forecast ?? [])];
      return [
        spans.reduce((top, { upper }) => Math.max(top, upper), 0),
        ...Object.values(limits).flatMap((level) => level ?? []),
        ...(exemplars?.all ?? []).map(({ value }) => value),
      ];
    };
    const options: PlotOptions = {
      cursor: { y: false, points: { size: 7 }, hover: { prox: SNAP_DISTANCE } },
      scales: { x: { range: timeAxis }, ...valueScales(styles, included) },
      axes: valueAxes(element, styles),
      series: [{}, ...plotSeries(element, styles, () => present().drawn)],
      hooks: {
        drawAxes: [(self) => drawOverlay(self, present().overlay)],
        draw: [(self) => drawLevels(self, levelsOf(present().limits, styles))],
        setSelect: [(self) => zoomToSelection(self, present().zoom)],
        setCursor: [(self) => setAt(cursorTime(self))],
      },
    };
    const instance = mountPlot(element, options, data);
    setPlot(instance);
    return () => instance.destroy();
  }, [JSON.stringify(styles), scheme]);

  // biome-ignore lint/correctness/useExhaustiveDependencies: the plot reads the time range, thresholds and overlay on redraw
  useEffect(() => {
    // A plot that was just replaced has other series than the data.
    if (plot?.root.isConnected) plot.setData(data);
  }, [plot, data, period.from, period.to, limits.WARNING, limits.CRITICAL, overlay]);

  const shownValue = (line: Line) => (at === undefined ? valueAtEnd(line, period.to) : valueNear(line, at));
  const { placement = "bottom", values: reducers } = legend;
  const isList = placement !== "hidden" && !reducers?.length;
  const hasTooltip = pointer && (lines.length > 1 || !isList);
  return (
    <figure className={`chart legend-${placement}`}>
      <div
        ref={place}
        className="plot"
        role="img"
        aria-label={`${title} over time`}
        style={{ height }}
        onPointerMove={({ clientX, clientY }) => setPointer({ x: clientX, y: clientY })}
        onPointerLeave={() => setPointer(undefined)}
      />
      {at !== undefined && hasTooltip && (
        <Tooltip lines={lines} values={lines.map(shownValue)} time={at} pointer={pointer} />
      )}
      {at !== undefined && pointer && !hasTooltip && (
        <span className="cursor-time muted">{formatTimestamp(at * 1000)}</span>
      )}
      <figcaption tabIndex={props.legend ? 0 : undefined}>
        {isList && <LegendList lines={all} values={all.map(shownValue)} selection={selection} />}
        {placement !== "hidden" && !!reducers?.length && (
          <LegendTable lines={all} reducers={reducers} selection={selection} />
        )}
        <LimitLegend limits={limits} unit={unit} />
        <OverlayLegend {...overlay} />
        {exemplars && plot && <ExemplarMarkers {...exemplars} plot={plot} unit={styles[0]?.unit} />}
        <ChangeMarkers area={plot?.over} period={axis} resourceId={props.resourceId} series={lines} />
      </figcaption>
    </figure>
  );
}
