import { useEffect, useEffectEvent, useMemo, useRef, useState } from "react";
import type Plot from "uplot";
import type { TimeRange } from "../api/promql";
import { HEALTH_STATUSES } from "../api/types";
import { count, formatTimestamp, formatValue, number } from "../base/format";
import { useStore } from "../base/store";
import { colourScheme } from "../base/theme";
import { ChangeMarkers } from "./changes/ChangeMarkers";
import { alignLines, type Line } from "./lines";
import { bandSpans, drawOverlay, OVERLAY_COLOURS, type Overlay } from "./overlay";
import { mountPlot, plotAxes, resolveColour, zoomToSelection } from "./plot";

/** Series palette. It avoids the health colours, which are reserved for series named after a health status. */
const COLOURS = ["#2f7ed8", "#d9730d", "#0f9bb3", "#c2509b", "#7c8a1e", "#7b6fe0", "#a8714f", "#7d8794"];
const MAX_LEGEND_ENTRIES = 12;
const colour = (name: string, index: number) =>
  HEALTH_STATUSES.some((health) => health === name) ? `var(--${name})` : (COLOURS[index % COLOURS.length] ?? "");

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

/** Time series chart. Dragging across it zooms in. */
export function Chart({ title, lines, period, unit = "", height = 180, limits, overlay, resourceId, zoom }: Props) {
  const [place, plot] = [useRef<HTMLDivElement>(null), useRef<Plot>(undefined)];
  const [hovered, setHovered] = useState<number | null>(null);
  const data = useMemo(() => alignLines(lines), [lines]);
  const [area, setArea] = useState<HTMLElement>();
  const scheme = useStore(colourScheme);
  const axis = { from: period.from, to: Math.max(period.to, 1000 * (overlay?.forecast?.at(-1)?.time ?? 0)) };
  const present = useEffectEvent(() => ({
    axis,
    zoom,
    overlay: overlay ?? {},
    limits: Object.entries(limits ?? {}),
  }));
  const amount = lines.length;
  const colours = lines.map(({ name }, n) => colour(name, n)).join(" ");

  // biome-ignore lint/correctness/useExhaustiveDependencies: a canvas must be recreated when the theme changes
  useEffect(() => {
    const element = place.current;
    if (!element) return;
    const paint = (css: string) => resolveColour(element, css);
    const thresholdColours: Record<string, string> = {
      WARNING: paint("var(--WARNING)"),
      CRITICAL: paint("var(--CRITICAL)"),
    };
    const levels = () => present().limits.flatMap(([, level]) => level ?? []);
    const timeAxis = (): [number, number] => {
      const { from, to } = present().axis;
      return [from / 1000, to / 1000];
    };
    const overlayTop = () => {
      const { bands = [], forecast = [] } = present().overlay;
      return [...bandSpans(bands, ...timeAxis()), ...forecast].reduce((top, { upper }) => Math.max(top, upper), 0);
    };
    const drawLimits = ({ ctx, bbox, valToPos }: Plot) => {
      for (const [health, level] of present().limits) {
        if (level === null || level === undefined) continue;
        ctx.fillStyle = thresholdColours[health] ?? "";
        const y = Math.round(valToPos(level, "y", true));
        for (let x = 0; x < bbox.width - 6; x += 10) ctx.fillRect(bbox.left + x, y, 6, 1.5 * devicePixelRatio);
      }
    };
    const options: Omit<Plot.Options, "width"> = {
      height,
      scales: {
        x: { range: timeAxis },
        y: {
          range: (_, min, max) => {
            const [low, high] = [Math.min(0, min ?? 0, ...levels()), Math.max(overlayTop(), max ?? 1, ...levels())];
            return [low * 1.05, high > low ? high * 1.05 : 1];
          },
        },
      },
      axes: plotAxes(element, { values: (_, all) => all.map((value) => formatValue(value, unit)) }),
      series: [{}, ...colours.split(" ").map((css) => ({ stroke: paint(css), width: 1.5, points: { size: 3 } }))],
      hooks: {
        drawAxes: [(self) => drawOverlay(self, present().overlay)],
        draw: [drawLimits],
        setSelect: [(self) => zoomToSelection(self, present().zoom)],
        setCursor: [({ cursor }) => setHovered(cursor.idx ?? null)],
      },
    };
    const instance = mountPlot(element, options, data);
    plot.current = instance;
    setArea(instance.over);
    return () => instance.destroy();
  }, [colours, height, unit, scheme]);

  // biome-ignore lint/correctness/useExhaustiveDependencies: the plot reads the time range, thresholds and overlay on redraw
  useEffect(
    () => plot.current?.setData(data),
    [data, period.from, period.to, limits?.WARNING, limits?.CRITICAL, overlay],
  );

  const at = hovered === null ? undefined : data[0][hovered];
  const last = ({ points, maxGap }: Line) =>
    points.slice(-1).find(([time]) => period.to / 1000 - time <= 2 * maxGap)?.[1];
  return (
    <figure className="chart">
      <div ref={place} role="img" aria-label={`${title} over time`} style={{ height }} />
      {at !== undefined && <span className="cursor-time muted">{formatTimestamp(at * 1000)}</span>}
      <figcaption>
        {lines.slice(0, MAX_LEGEND_ENTRIES).map((line, n) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: names can repeat, and the index determines the colour
          <span key={n}>
            <i style={{ background: colour(line.name, n) }} />
            <span title={line.name}>{line.name}</span>
            <b>{formatValue(hovered === null ? last(line) : data[n + 1]?.[hovered], unit)}</b>
          </span>
        ))}
        {amount > MAX_LEGEND_ENTRIES && <span className="muted">and {number(amount - MAX_LEGEND_ENTRIES)} more</span>}
        <LimitLegend limits={limits} unit={unit} />
        <OverlayLegend {...overlay} />
        <ChangeMarkers area={area} period={axis} resourceId={resourceId} series={lines} />
      </figcaption>
    </figure>
  );
}
