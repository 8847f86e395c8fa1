// The firing periods and results of the analysis that a chart draws behind its lines.

import type Plot from "uplot";
import type { TimeRange } from "../api/promql";
import type { Band } from "../api/schemas";
import type { Line } from "./lines";

export interface Overlay {
  /** The usual range. */
  bands?: Band[];
  /** Expected values with their interval. The time axis extends to the last one. */
  forecast?: Band[];
  /** Times of anomalies, in Unix seconds. */
  markers?: number[];
  /** Periods in which an alert fired, in Unix milliseconds. They may overlap. */
  firing?: TimeRange[];
}

export const OVERLAY_COLOURS = { bands: "#2f7ed833", forecast: "#d9730d2e", markers: "#c2509b", firing: "#fa42342e" };
/** A band applies until the next one, for at most this many seconds. */
const MAX_BAND_SECONDS = 3600;

/** Returns the part of each band that lies between two times in Unix seconds. */
export function bandSpans(bands: Band[], from: number, to: number): (Band & { end: number })[] {
  return bands.flatMap((band, n) => {
    const time = Math.max(band.time, from);
    const end = Math.min(bands[n + 1]?.time ?? to, band.time + MAX_BAND_SECONDS, to);
    return time < end ? [{ ...band, time, end }] : [];
  });
}

/** Returns the expected values as a line, if there are any. */
export function forecastLine({ forecast = [] }: Overlay = {}): Line[] {
  const points = forecast.map(({ time, expected }): [number, number] => [time, expected]);
  return points.length > 0 ? [{ name: "forecast", points, maxGap: Number.POSITIVE_INFINITY }] : [];
}

export function drawOverlay(
  { ctx, bbox, scales, valToPos }: Plot,
  { bands = [], forecast = [], markers = [], firing = [] }: Overlay,
) {
  const x = (time: number) => Math.round(valToPos(time, "x", true));
  const y = (value: number) => valToPos(value, "y", true);
  ctx.save();
  ctx.beginPath();
  ctx.rect(bbox.left, bbox.top, bbox.width, bbox.height);
  ctx.clip();
  // One path, so that overlapping periods are no darker. A minimum width keeps a minute visible in a week.
  ctx.fillStyle = OVERLAY_COLOURS.firing;
  ctx.beginPath();
  for (const { from, to } of firing) {
    const right = Math.min(x(to / 1000), bbox.left + bbox.width);
    const width = right - x(from / 1000);
    if (width >= 0) ctx.rect(right, bbox.top, -Math.max(width, 3 * devicePixelRatio), bbox.height);
  }
  ctx.fill();
  ctx.fillStyle = OVERLAY_COLOURS.bands;
  const bandsEnd = forecast[0]?.time ?? scales.x?.max ?? 0;
  for (const { time, end, lower, upper } of bandSpans(bands, scales.x?.min ?? 0, bandsEnd))
    ctx.fillRect(x(time), y(upper), x(end) - x(time), y(lower) - y(upper));
  ctx.fillStyle = OVERLAY_COLOURS.forecast;
  ctx.beginPath();
  for (const { time, upper } of forecast) ctx.lineTo(x(time), y(upper));
  for (const { time, lower } of forecast.toReversed()) ctx.lineTo(x(time), y(lower));
  ctx.fill();
  ctx.fillStyle = OVERLAY_COLOURS.markers;
  const size = 5 * devicePixelRatio;
  for (const at of markers.map(x)) {
    ctx.globalAlpha = 1;
    ctx.fill(new Path2D(`M${at - size} ${bbox.top}h${2 * size}l${-size} ${1.5 * size}z`));
    // Faint, because a spike runs along this line.
    ctx.globalAlpha = 0.35;
    ctx.fillRect(at, bbox.top, 1, bbox.height);
  }
  ctx.restore();
}
