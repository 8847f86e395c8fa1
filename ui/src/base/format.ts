// Formatting and parsing of numbers, times and names.

import { formatValue } from "./units";

export { formatValue };

const integerFormat = new Intl.NumberFormat("en");
const cents = new Intl.NumberFormat("en", { minimumFractionDigits: 2, maximumFractionDigits: 2 });
const clock = new Intl.DateTimeFormat("en-GB", { hour: "2-digit", minute: "2-digit", timeZoneName: "short" });
const exact = new Intl.DateTimeFormat("en-GB", {
  ...{ day: "numeric", month: "short", timeZoneName: "short" },
  ...{ hour: "2-digit", minute: "2-digit", second: "2-digit" },
});

export const number = (value: number): string => integerFormat.format(value);

export const money = (amount: number, currency: string): string => `${cents.format(amount)} ${currency}`;

export function count(amount: number, one: string, many = `${one}s`): string {
  return `${number(amount)} ${amount === 1 ? one : many}`;
}

export const formatTimestamp = (at: string | number): string => exact.format(new Date(at));

/** Formats a timestamp as a time of day, and adds the date if it is 20 hours or more from now. */
export function timeOfDay(at: string | number, now: number): string {
  const date = new Date(at);
  return Math.abs(now - date.getTime()) < 20 * 3_600_000 ? clock.format(date) : exact.format(date);
}

export function formatDuration(parseDuration: number): string {
  const seconds = Math.max(0, Math.floor(parseDuration / 1000));
  const [minutes, hours] = [Math.floor(seconds / 60), Math.floor(seconds / 3600)];
  if (seconds < 60) return `${seconds} s`;
  if (minutes < 60) return `${minutes} min`;
  if (hours < 48) return minutes % 60 && hours < 10 ? `${hours} h ${minutes % 60} min` : `${hours} h`;
  return `${Math.floor(hours / 24)} d`;
}

const UNITS: Record<string, number> = { ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5, w: 7 * 864e5, y: 365 * 864e5 };

/** Parses a duration such as `1h30m` into milliseconds. Returns undefined if it is invalid. */
export function parseDuration(text: string): number | undefined {
  if (!/^(\d+(ms|s|m|h|d|w|y))+$/.test(text)) return undefined;
  const parts = [...text.matchAll(/(\d+)(ms|s|m|h|d|w|y)/g)];
  return parts.reduce((sum, [, amount, unit]) => sum + Number(amount) * (UNITS[unit ?? ""] ?? 0), 0);
}

/** Rounds down, so that 99.999 is never shown as 100 %. */
export function percent(value: number | null | undefined, digits = 2): string {
  if (value === null || value === undefined) return "unknown";
  return `${Math.floor(value * 10 ** digits + 1e-6) / 10 ** digits} %`;
}

/** Like `formatValue`, for a measurement in a table, where the digits of a tiny percentage are only noise. */
export function formatReading(value: number | null | undefined, unit = ""): string {
  return unit === "percent" && value && value > 0 && value < 0.01 ? "< 0.01 %" : formatValue(value, unit);
}

/** Infers the unit from the suffix of a metric name. */
export function unitOf(metric: string): string {
  const name = metric.split(":")[0] ?? "";
  const endings = { _percent: "percent", _bytes_per_sec: "Bps", _bytes: "bytes", _ms: "ms", _seconds: "s" };
  return Object.entries(endings).find(([ending]) => name.endsWith(ending))?.[1] ?? "";
}

/** Returns the display name of a resource type, such as "pod" for `KUBERNETES_POD`. */
export function typeName(type: string, amount = 1): string {
  const name = type === "GPU" ? type : type.replace("KUBERNETES_", "").replaceAll("_", " ").toLowerCase();
  return amount === 1 ? name : `${name}s`;
}

/** An agent has the name of its host, so a list with both would show one name twice. */
export const distinctName = (id: string, name: string): string =>
  id.startsWith("agent:") && name !== id ? `${name} (agent)` : name;

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1).toLowerCase();
