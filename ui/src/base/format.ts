// Formatting and parsing of numbers, times and names.

const integerFormat = new Intl.NumberFormat("en");
const rounded = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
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

function scaled(value: number, step: number, names: string[]): string {
  const power = Math.max(0, Math.min(names.length - 1, Math.floor(Math.log(Math.abs(value)) / Math.log(step))));
  return `${rounded.format(value / step ** power)}${names[power]}`;
}

const BYTES = [" B", " KiB", " MiB", " GiB", " TiB", " PiB"];

/** Formats a metric value. Units use Grafana's identifiers. */
export function formatValue(value: number | null | undefined, unit = ""): string {
  if (value === null || value === undefined || !Number.isFinite(value)) return "–";
  switch (unit) {
    case "percent":
      return `${rounded.format(value)} %`;
    case "percentunit":
      return formatValue(value * 100, "percent");
    case "bytes":
    case "decbytes":
      return scaled(value, 1024, BYTES);
    case "Bps":
    case "binBps":
      return `${scaled(value, 1024, BYTES)}/s`;
    case "ms":
      return formatValue(value / 1000, "s");
    case "s":
      if (Math.abs(value) < 1) return `${rounded.format(value * 1000)} ms`;
      return value < 600 ? `${rounded.format(value)} s` : formatDuration(value * 1000);
    case "ops":
    case "reqps":
    case "iops":
    case "pps":
    case "eps":
      return `${formatValue(value)}/s`;
    case "bps":
      return scaled(value, 1000, [" bit/s", " kbit/s", " Mbit/s", " Gbit/s", " Tbit/s"]);
    case "hertz":
      return scaled(value, 1000, [" Hz", " kHz", " MHz", " GHz"]);
    case "celsius":
      return `${rounded.format(value)} °C`;
    default:
      if (Number.isInteger(value) && Math.abs(value) < 100_000) return number(value);
      return scaled(value, 1000, ["", " k", " M", " G", " T"]);
  }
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

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1).toLowerCase();
