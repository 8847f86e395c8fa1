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

/** Returns the time axis, and a vertical axis with the given ticks. */
export function plotAxes(element: HTMLElement, vertical: Plot.Axis): Plot.Axis[] {
  const style: Plot.Axis = {
    stroke: resolveColour(element, "var(--muted)"),
    grid: { stroke: resolveColour(element, "var(--line)"), width: 1 },
    ticks: { show: false },
  };
  return [
    { ...style, size: 26, space: (plot) => (plot.width < 400 ? 50 : 70), values: times },
    { ...style, size: 72, ...vertical },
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

/** Creates a plot that follows the width of its element until it is destroyed. */
export function mountPlot(element: HTMLElement, options: Omit<Plot.Options, "width">, data: Plot.AlignedData): Plot {
  const resized = new ResizeObserver(() => plot.setSize({ width: element.clientWidth, height: options.height }));
  const shared: Omit<Plot.Options, "height" | "series"> = {
    width: element.clientWidth,
    padding: [8, 0, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { setScale: false } },
    plugins: [{ hooks: { destroy: () => resized.disconnect() } }],
  };
  const plot: Plot = new Plot({ ...shared, ...options }, data, element);
  resized.observe(element);
  return plot;
}
