// Built-in dashboards. A dashboard saved under the same name overrides its template.

import type { Style } from "../../components/chart/style";
import type { DashboardModel, Panel } from "./model";

const of = (metric: string) => `bellwether_resource_${metric}`;
const HEALTH = of("health");
const APPLICATIONS = 'resource_type=~"SERVICE|ENDPOINT|DATABASE|LOAD_BALANCER"';
const having = (health: string, more = "") => `count(${HEALTH}{health_status="${health}"${more && `,${more}`}})`;
/** Returns 0 if resources exist but none matches, and no data if there are no resources at all. */
const countOrZero = (health: string, more = "") => `${having(health, more)} or 0 * count(${HEALTH})`;
/** Selects the top eight over the whole time range. Plain `topk` would pick different series at each step. */
const topSeries = (metric: string, plain = `${of(metric)}{item=""}`) =>
  `max by (resource_id) (${plain}) and on (resource_id) topk(8, max by (resource_id) (max_over_time(${plain}[$__range] @ end())))`;

function panel(kind: Panel["kind"], width: number) {
  return (title: string, expr: string, unit = "", legend = ""): Panel => ({
    title,
    kind,
    width,
    unit,
    queries: [{ expr, legend }],
  });
}
const [stat, line, table] = [panel("stat", 3), panel("line", 6), panel("table", 6)];

const STACKED: Style = { stack: "normal", fill: 40 };
const PERCENT: Style = { min: 0, max: 100 };
const USAGE: Style = {
  thresholds: [{ color: "green" }, { value: 85, color: "orange" }, { value: 95, color: "red" }],
};

const styled = (base: Panel, style: Style, more?: Partial<Panel>): Panel => ({ ...base, style, ...more });
const at = (x: number, y: number, w: number, h: number, base: Panel): Panel => ({ ...base, position: { x, y, w, h } });
const gauge = (title: string, expr: string) => styled(panel("gauge", 3)(title, expr, "percent"), USAGE);

/** A number of resources, which has a colour unless it is 0. */
const counter = (title: string, expr: string, color: string) =>
  styled(stat(title, expr), { thresholds: [{ value: 1, color }] }, { stat: { sparkline: true } });

const states = (more = "") => [
  counter("Healthy", countOrZero("HEALTHY", more), "green"),
  counter("Warning", countOrZero("WARNING", more), "yellow"),
  counter("Critical", countOrZero("CRITICAL", more), "red"),
  counter("Unknown", countOrZero("UNKNOWN", more), "purple"),
];

/** A table with one row for each resource. Each column is a title, a metric's selector and a style. */
function joined(title: string, heading: string, columns: [string, string, Style][]): Panel {
  return {
    title,
    kind: "table",
    width: 12,
    queries: columns.map(([legend, selector]) => ({ expr: `max by (resource_id) (${selector})`, legend })),
    table: { sort: columns[0]?.[0], descending: true },
    overrides: [
      { name: "resource_id", style: { name: heading } },
      ...columns.map(([name, , style]) => ({ name, style })),
    ],
  };
}

const ofType = (type: string) => (metric: string) => `${of(metric)}{resource_type="${type}",item=""}`;
const ofHosts = ofType("HOST");
const ofNodes = ofType("KUBERNETES_NODE");
const ofNamespaces = ofType("NAMESPACE");
const PODS = 'resource_type="KUBERNETES_POD"';
const USAGE_COLUMN: Style = { ...USAGE, unit: "percent" };
const WITH_VALUES: Partial<Panel> = { legend: { values: ["mean", "max"] } };

/** The panels that hosts and the nodes of Kubernetes have in common, from the row `y`. */
function machines(noun: string, select: (metric: string) => string, y: number): Panel[] {
  const chart = (title: string, metric: string) =>
    styled(line(title, topSeries(metric, select(metric)), "percent"), { ...PERCENT, fill: 10 }, WITH_VALUES);
  const columns: [string, string, Style][] = [
    ["CPU", select("cpu_usage_percent"), USAGE_COLUMN],
    ["Memory", select("memory_usage_percent"), USAGE_COLUMN],
    ["Fullest disk", select("disk_usage_percent"), USAGE_COLUMN],
    ["Network", select("network_io_bytes_per_sec"), { unit: "Bps" }],
  ];
  return [
    at(0, y, 12, 9, chart(`CPU of the busiest ${noun.toLowerCase()}s`, "cpu_usage_percent")),
    at(12, y, 12, 9, chart(`Memory of the fullest ${noun.toLowerCase()}s`, "memory_usage_percent")),
    at(0, y + 9, 24, 8, joined(`${noun}s`, noun, columns)),
  ];
}

const byNamespace = (title: string, metric: string, unit: string) =>
  styled(line(title, `max by (resource_id) (${ofNamespaces(metric)})`, unit), STACKED, WITH_VALUES);

export const TEMPLATES: Record<string, DashboardModel & { about: string }> = {
  "system-overview": {
    title: "System overview",
    about: "Resources by health and type, with average CPU and memory usage",
    panels: [
      ...states(),
      styled(
        line(
          "Unhealthy resources",
          `count by (health_status) (${HEALTH}{health_status!="HEALTHY"})`,
          "",
          "{{health_status}}",
        ),
        { ...STACKED, draw: "steps" },
      ),
      panel("bargauge", 6)(
        "Resources by type",
        `sort_desc(count by (resource_type) (${HEALTH}))`,
        "",
        "{{resource_type}}",
      ),
      line("Average CPU usage", `avg by (resource_type) (${of("cpu_usage_percent")})`, "percent", "{{resource_type}}"),
      line(
        "Average memory usage",
        `avg by (resource_type) (${of("memory_usage_percent")})`,
        "percent",
        "{{resource_type}}",
      ),
    ],
  },
  "host-overview": {
    title: "Host overview",
    about: "CPU, memory, disk and network usage of all hosts",
    panels: [
      at(
        0,
        0,
        6,
        4,
        counter(
          "Unhealthy hosts",
          `count(${HEALTH}{resource_type="HOST",health_status=~"WARNING|CRITICAL"}) or 0 * count(${HEALTH}{resource_type="HOST"})`,
          "red",
        ),
      ),
      at(6, 0, 6, 4, gauge("Average CPU usage", `avg(${ofHosts("cpu_usage_percent")})`)),
      at(12, 0, 6, 4, gauge("Average memory usage", `avg(${ofHosts("memory_usage_percent")})`)),
      at(18, 0, 6, 4, gauge("Fullest disk", `max(${ofHosts("disk_usage_percent")})`)),
      ...machines("Host", ofHosts, 4),
    ],
  },
  "kubernetes-overview": {
    title: "Kubernetes overview",
    about: "Health of pods, and usage by namespace and node",
    panels: [
      ...states(PODS).map((one, n) => at(6 * n, 0, 6, 3, { ...one, title: `${one.title} pods` })),
      at(0, 3, 12, 9, byNamespace("CPU cores by namespace", "cpu_usage_cores", "")),
      at(12, 3, 12, 9, byNamespace("Memory by namespace", "memory_usage_bytes", "bytes")),
      at(
        0,
        12,
        24,
        8,
        joined("Namespaces", "Namespace", [
          ["CPU cores", ofNamespaces("cpu_usage_cores"), {}],
          ["CPU requests", ofNamespaces("cpu_requests_cores"), {}],
          ["Memory", ofNamespaces("memory_usage_bytes"), { unit: "bytes" }],
          ["Memory requests", ofNamespaces("memory_requests_bytes"), { unit: "bytes" }],
          ["Pods", ofNamespaces("pod_count"), {}],
        ]),
      ),
      ...machines("Node", ofNodes, 20),
    ],
  },
  "application-health": {
    title: "Application health",
    about: "Services, endpoints, databases and load balancers",
    panels: [
      ...states(APPLICATIONS),
      line(
        "Healthy resources (%)",
        `100 * (${countOrZero("HEALTHY", APPLICATIONS)}) / count(${HEALTH}{${APPLICATIONS}})`,
        "percent",
        "healthy",
      ),
      line("Ready replicas", `sum by (namespace) (${of("ready_replicas")})`, "", "{{namespace}}"),
      line("Highest response times", topSeries("duration_ms"), "ms"),
      table("Currently unhealthy", `count by (resource_id) (${HEALTH}{health_status!="HEALTHY",${APPLICATIONS}})`),
    ],
  },
  "resource-utilization": {
    title: "Resource utilization",
    about: "Top resources by CPU, memory, disk and network usage",
    panels: [
      line("CPU usage", topSeries("cpu_usage_percent"), "percent"),
      line("Memory usage", topSeries("memory_usage_percent"), "percent"),
      line("Disk usage", topSeries("disk_usage_percent"), "percent"),
      line("Network I/O", topSeries("network_io_bytes_per_sec"), "Bps"),
      table(
        "Predicted disk usage in 7 days (24-hour trend)",
        `topk(8, predict_linear(${of("disk_usage_percent")}{item=""}[1d], 7 * 86400))`,
        "percent",
      ),
      table("Top nodes by pod count", `topk(8, ${of("pod_count")}{resource_type="KUBERNETES_NODE"})`),
    ],
  },
  "performance-metrics": {
    title: "Performance metrics",
    about: "Response, connect and round-trip times",
    panels: [
      stat("Response time (p50)", `quantile(0.5, ${of("duration_ms")})`, "ms"),
      stat("Response time (p99)", `quantile(0.99, ${of("duration_ms")})`, "ms"),
      stat("Connect time (p50)", `quantile(0.5, ${of("connect_ms")})`, "ms"),
      stat("Round-trip time (p50)", `quantile(0.5, ${of("rtt_avg_ms")})`, "ms"),
      line("Time to first byte", topSeries("first_byte_ms"), "ms"),
      line("Connect time", topSeries("connect_ms"), "ms"),
      line("Round-trip time", topSeries("rtt_avg_ms"), "ms"),
      line("Load average (1 min)", topSeries("load1")),
    ],
  },
  "error-rates": {
    title: "Error rates",
    about: "Failing resources, HTTP errors and packet loss",
    panels: [
      line("Critical resources (%)", `100 * (${countOrZero("CRITICAL")}) / count(${HEALTH})`, "percent", "critical"),
      styled(
        line(
          "Warning or critical, by type",
          `count by (resource_type) (${HEALTH}{health_status=~"WARNING|CRITICAL"})`,
          "",
          "{{resource_type}}",
        ),
        { ...STACKED, draw: "steps" },
      ),
      line("HTTP error rate (4xx and 5xx)", `100 * avg(${of("status_code")} >= bool 400)`, "percent", "errors"),
      line("Packet loss", topSeries("loss_percent"), "percent"),
    ],
  },
};
