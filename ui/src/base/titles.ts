// Readable titles of metrics. Checks, plugins and pushes may report any name, so most titles are derived from it.

import type { DetailsTable } from "../api/schemas";

const TITLES = new Map(
  Object.entries({
    duration_ms: "Response time",
    resolve_ms: "DNS lookup",
    connect_ms: "TCP handshake",
    tls_ms: "TLS handshake",
    first_byte_ms: "Time to first byte",
    body_bytes: "Response size",
    certificate_expiry_days: "Days until the certificate expires",
    domain_expiry_days: "Days until the domain expires",
    loss_percent: "Packet loss",
    rtt_avg_ms: "Round-trip time",
    rtt_max_ms: "Maximum round-trip time",
    load1: "Load over 1 minute",
    load5: "Load over 5 minutes",
    load15: "Load over 15 minutes",
    network_io_bytes_per_sec: "Network traffic",
    disk_io_bytes_per_sec: "Disk throughput",
    inodes_usage_percent: "Inode usage",
    cpu_iowait_percent: "CPU waiting for I/O",
    connections_percent: "Connection usage",
    maxmemory_percent: "Usage of maxmemory",
  }),
);

/** Returns the title of a metric without an item. It omits the units that the chart's axis shows. */
export function readableName(metric: string, kind?: string): string {
  if (metric === "duration_ms" && (kind === "exec" || kind === "push")) return "Run time";
  const words = metric
    .replace(/(?<=.)_(percent|bytes_per_sec|bytes|ms|seconds)$/, "")
    .replace(/_per_sec$/, "_per_second")
    .replaceAll("_", " ")
    .replace(/\b(api|bgp|cpu|dns|ecc|gpu|http|id|ntp|oom|raid|smart|tcp|tls|usd)\b/g, (word) => word.toUpperCase());
  return TITLES.get(metric) ?? words.charAt(0).toUpperCase() + words.slice(1);
}

/** Returns the title of a fault, such as "Disk usage of /var". */
export function faultTitle(code: string, subject?: string | null): string {
  const title = code === "check" ? "Failed check" : metricTitle(code);
  return subject ? `${title} of ${subject}` : title;
}

/** True for a metric whose item is a path, in which underscores replace the slashes. */
export const hasPathItem = (metric: string): boolean => /^[^:]*:_/.test(metric);

/**
 * Returns a metric's title with the real name of its item, such as "Disk usage of /var" for
 * `disk_usage_percent:_var`. The name is the first cell of the only row whose column `metric` has that item.
 */
export function metricTitle(metric: string, tables: DetailsTable[] = [], kind?: string): string {
  const colon = metric.indexOf(":");
  if (colon < 0) return readableName(metric, kind);
  const names = tables.flatMap(({ columns, rows }) => {
    const column = columns.findIndex(({ name }) => name === "metric");
    return rows.filter((row) => String(row[column]).replace(/^[^:]*/, "") === metric.slice(colon)).map((row) => row[0]);
  });
  const title = readableName(metric.slice(0, colon), kind);
  const item = metric.slice(colon + 1);
  if (names.length === 1) return `${title} of ${String(names[0])}`;
  if (!hasPathItem(metric)) return `${title}: ${item}`;
  // Only the first underscore is certain to be a slash.
  const path = item.slice(1);
  return path.includes("_") ? `${title}: ${path.replaceAll("_", " ")}` : `${title} of /${path}`;
}
