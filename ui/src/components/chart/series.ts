// Translates styles into the series, scales and axes of uPlot.

import Plot from "uplot";
import { formatTick, isBinary, tickSteps } from "../../base/units";
import { plotAxes, resolveColour } from "../plot";
import { axisUnit, type Shape, scaleKeys } from "./stack";
import { display, type Style } from "./style";

/** A series as it is drawn now. The plot reads it on each redraw. */
export interface Drawn extends Shape {
  /** Seconds between two samples. */
  step: number;
}

/** `alerts.css` aligns a timeline with an axis of this width. */
const MIN_AXIS_WIDTH = 72;
const CHARACTER_WIDTH = 6.5;
const BAR_SHARE = 0.8;

/** Returns the area between a stacked series and its base. uPlot's bands would have holes where a lower series has a gap. */
function stackedArea(plot: Plot, scale: string, { top, base = [] }: Shape, isStepped: boolean): Path2D {
  const area = new Path2D();
  const floor = plot.scales[scale]?.distr === 3 ? (plot.scales[scale].min ?? 0) : -Number.MAX_VALUE;
  const x = (index: number) => Math.round(plot.valToPos(plot.data[0][index] ?? 0, "x", true));
  const y = (value?: number | null) => plot.valToPos(Math.max(floor, value ?? 0), scale, true);
  let previous: number | undefined;
  for (const [index, value] of top.entries()) {
    if (value === undefined) continue;
    if (value !== null && previous !== undefined) {
      const end = isStepped ? previous : index;
      area.moveTo(x(previous), y(top[previous]));
      area.lineTo(x(index), y(top[end]));
      area.lineTo(x(index), y(base[end]));
      area.lineTo(x(previous), y(base[previous]));
    }
    previous = value === null ? undefined : index;
  }
  return area;
}

function pathsOf({ draw }: Style, scale: string, drawn: () => Drawn | undefined): Plot.Series.PathBuilder {
  return (plot, ...range) => {
    const shape = drawn();
    if (!shape || draw === "points") return null;
    if (draw === "bars") {
      const width = BAR_SHARE * shape.step;
      const facet = (values: ArrayLike<number | null | undefined>) => ({ unit: 1, values: () => values as number[] });
      const x = { x0: facet(Array.from(plot.data[0], (time) => time - width / 2)), size: facet([width]) };
      const y = shape.base && { y0: facet(shape.base), y1: facet(shape.top) };
      return Plot.paths.bars?.({ disp: { ...x, ...y } })(plot, ...range) ?? null;
    }
    const build = draw === "steps" ? Plot.paths.stepped?.({ align: 1 }) : Plot.paths.linear?.();
    const paths = build?.(plot, ...range) ?? null;
    return shape.base ? { ...paths, fill: stackedArea(plot, scale, shape, draw === "steps") } : paths;
  };
}

/** Selects the samples that no line connects, which would be invisible otherwise. */
const isolatedPoints: Plot.Series.Points.Filter = (plot, series, areAllShown) => {
  if (areAllShown) return null;
  const own = [...(plot.data[series] ?? [])].flatMap((value, index) => (value === undefined ? [] : { value, index }));
  const isGap = (n: number) => (own[n]?.value ?? null) === null;
  const isolated = own.filter((_, n) => !isGap(n) && isGap(n - 1) && isGap(n + 1));
  return isolated.length > 0 ? isolated.map(({ index }) => index) : null;
};

/** `styles` have a CSS colour each. */
export function plotSeries(element: HTMLElement, styles: Style[], drawn: () => Drawn[]): Plot.Series[] {
  const scales = scaleKeys(styles);
  return styles.map((style, n) => {
    const { color = "", draw } = style;
    const scale = scales[n] ?? "y";
    const stroke = resolveColour(element, color);
    const opacity = style.fill ?? (draw === "bars" ? 80 : 0);
    const points = { points: { show: true, size: 5 }, bars: { show: false } }[draw as string];
    return {
      scale,
      stroke,
      fill: opacity > 0 ? resolveColour(element, `color-mix(in srgb, ${color} ${opacity}%, transparent)`) : undefined,
      width: style.line_width ?? (draw === "bars" && opacity > 0 ? 0 : 1.5),
      dash: style.dashed ? [6 * devicePixelRatio, 5 * devicePixelRatio] : undefined,
      paths: pathsOf(style, scale, () => drawn()[n]),
      points: { fill: stroke, width: 0, ...(points ?? { size: 3, filter: isolatedPoints }) },
    };
  });
}

/** Returns each scale with the style of its first series. */
function scaleStyles(styles: Style[]): [string, Style][] {
  const keys = scaleKeys(styles);
  return [...new Set(keys)].map((key) => [key, styles[keys.indexOf(key)] ?? {}]);
}

/** `included` returns further values that a scale must show. */
export function valueScales(styles: Style[], included: (scale: string) => number[]): Plot.Scales {
  const scaleOf = (key: string, style: Style): Plot.Scale => {
    if (style.log) {
      const log = isBinary(axisUnit(style)) ? 2 : 10;
      const bound = (value?: number) => (value !== undefined && value > 0 ? value : undefined);
      const range: Plot.Range.Function = (_, min, max) => {
        const [low, high] = Plot.rangeLog(bound(min) ?? 1, bound(max) ?? 10, log, true);
        return [bound(style.min) ?? low, bound(style.max) ?? high];
      };
      return { distr: 3, log, range };
    }
    const range: Plot.Range.Function = (_, min, max) => {
      if (style.stack === "percent") return [min < 0 ? -1 : 0, min < 0 && max <= 0 ? 0 : 1];
      const low = style.min ?? 1.05 * Math.min(0, min ?? 0, ...included(key));
      const highest = Math.max(0, max ?? 1, ...included(key));
      const high = style.max ?? highest + 0.05 * (highest - low);
      return [low, high > low ? high : low + 1];
    };
    return { range };
  };
  return Object.fromEntries(scaleStyles(styles).map(([key, style]) => [key, scaleOf(key, style)]));
}

/** Returns the time axis, and a value axis for each scale. */
export function valueAxes(element: HTMLElement, styles: Style[]): Plot.Axis[] {
  const axes = scaleStyles(styles).map(([scale, style], n): Plot.Axis => {
    const unit = axisUnit(style);
    const steps = tickSteps(unit);
    const label = (value: number | null) => {
      if (value === null) return "";
      const { text } = display(value, { mappings: style.mappings });
      return text === display(value, {}).text ? formatTick(value, unit) : text;
    };
    return {
      scale,
      side: style.axis === "right" ? 1 : 3,
      values: (_, all) => all.map(label),
      size: (_, all) => Math.max(MIN_AXIS_WIDTH, ...(all ?? []).map((text) => 12 + CHARACTER_WIDTH * text.length)),
      ...(steps && !style.log && { incrs: steps }),
      ...(style.axis_label && { label: style.axis_label, labelSize: 16, labelFont: "12px system-ui, sans-serif" }),
      ...(n > 0 && { grid: { show: false } }),
    };
  });
  return plotAxes(element, ...axes);
}
