// The parts of a uPlot chart that time series and heatmaps share.

import Plot from "uplot";
import "uplot/dist/uPlot.min.css";
import type { TimeRange } from "../api/promql";

const two = (value: number) => String(value).padStart(2, "0");

function tick(seconds: number, step: number): string {
  const date = new Date(seconds * 1000);
  const time = `${two(date.getHours())}:${two(date.getMinutes())}`;
  if (step < 60) return `${time}:${two(date.getSeconds())}`;
  return step >= 86_400 || time === "00:00"
    ? date.toLocaleDateString("en-GB", { day: "numeric", month: "short" })
    : time;
}

/** Omits tick labels that the right edge would clip. */
const times: Plot.Axis.Values = (plot, all, _, __, step) =>
  all.map((at) => (plot.valToPos(at, "x") > plot.bbox.width / devicePixelRatio - 24 ? "" : tick(at, step)));

/** Resolves a CSS colour for a canvas, which understands neither variables nor `light-dark()`. */
export function resolveColour(element: HTMLElement, css: string): string {
  element.style.color = css;
  return getComputedStyle(element).color;
}

/** Returns the time axis, and vertical axes with the given ticks. */
export function plotAxes(element: HTMLElement, ...vertical: Plot.Axis[]): Plot.Axis[] {
  const style: Plot.Axis = {
    stroke: resolveColour(element, "var(--muted)"),
    grid: { stroke: resolveColour(element, "var(--line)"), width: 1 },
    ticks: { show: false },
  };
  return [
    { ...style, size: 26, space: (plot) => (plot.width < 400 ? 50 : 70), values: times },
    ...vertical.map((axis) => ({ ...style, size: 72, ...axis })),
  ];
}

/** Passes the range that was dragged across to `zoom`, unless it is so short that a click was meant. */
export function zoomToSelection(plot: Plot, zoom?: (period: TimeRange) => void): void {
  const { left, width } = plot.select;
  const from = plot.posToVal(left, "x") * 1000;
  const to = plot.posToVal(left + width, "x") * 1000;
  if (width > 8 && to - from > 5000) zoom?.({ from, to });
  plot.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
}

/** Shares the cursor's time with the other charts on the screen. Only the chart that is dragged across zooms. */
function sharedCursor(element: HTMLElement): Plot.Cursor {
  const isOnScreen = () => {
    const { top, bottom } = element.getBoundingClientRect();
    return bottom > 0 && top < innerHeight;
  };
  return {
    drag: { setScale: false },
    // Another chart's time may lie outside of this one.
    move: (plot, left, top) => (left > plot.bbox.width / devicePixelRatio + 1 ? [-10, -10] : [left, top]),
    sync: {
      key: "page",
      filters: { pub: (type) => type === "mousemove", sub: (_type, _source, left) => left < 0 || isOnScreen() },
    },
  };
}

export type PlotOptions = Omit<Plot.Options, "width" | "height">;

/** Creates a plot that follows the size of its element until it is destroyed. */
export function mountPlot(element: HTMLElement, options: PlotOptions, data: Plot.AlignedData): Plot {
  const size = () => ({ width: element.clientWidth, height: element.clientHeight });
  const resized = new ResizeObserver(() => plot.setSize(size()));
  const shared: Omit<PlotOptions, "series"> = {
    padding: [8, 0, 0, 0],
    legend: { show: false },
    plugins: [{ hooks: { destroy: () => resized.disconnect() } }],
  };
  const cursor = { ...sharedCursor(element), ...options.cursor };
  const plot: Plot = new Plot({ ...shared, ...size(), ...options, cursor }, data, element);
  resized.observe(element);
  return plot;
}
