// Built-in dashboards. A dashboard saved under the same name overrides its template.

import type { DashboardModel, Panel } from "./model";

const of = (metric: string) => `bellwether_resource_${metric}`;
const HEALTH = of("health");
const APPLICATIONS = 'resource_type=~"SERVICE|ENDPOINT|DATABASE|LOAD_BALANCER"';
const having = (health: string, more = "") => `count(${HEALTH}{health_status="${health}"${more && `,${more}`}})`;
/** Returns 0 if resources exist but none matches, and no data if there are no resources at all. */
const countOrZero = (health: string, more = "") => `${having(health, more)} or 0 * count(${HEALTH})`;
/** Selects the top eight over the whole time range. Plain `topk` would pick different series at each step. */
const topSeries = (metric: string) => {
  const plain = `${of(metric)}{item=""}`;
  return `max by (resource_id) (${plain}) and on (resource_id) topk(8, max by (resource_id) (max_over_time(${plain}[$__range] @ end())))`;
};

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

const states = (more = "") => [
  stat("Healthy", countOrZero("HEALTHY", more)),
  stat("Warning", countOrZero("WARNING", more)),
  stat("Critical", countOrZero("CRITICAL", more)),
  stat("Unknown", countOrZero("UNKNOWN", more)),
];

export const TEMPLATES: Record<string, DashboardModel & { about: string }> = {
  "system-overview": {
    title: "System overview",
    about: "Resources by health and type, with average CPU and memory usage",
    panels: [
      ...states(),
      line(
        "Unhealthy resources",
        `count by (health_status) (${HEALTH}{health_status!="HEALTHY"})`,
        "",
        "{{health_status}}",
      ),
      table("Resources by type", `count by (resource_type) (${HEALTH})`, "", "{{resource_type}}"),
      line("Average CPU usage", `avg by (resource_type) (${of("cpu_usage_percent")})`, "percent", "{{resource_type}}"),
      line(
        "Average memory usage",
        `avg by (resource_type) (${of("memory_usage_percent")})`,
        "percent",
        "{{resource_type}}",
      ),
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
      line(
        "Warning or critical, by type",
        `count by (resource_type) (${HEALTH}{health_status=~"WARNING|CRITICAL"})`,
        "",
        "{{resource_type}}",
      ),
      line("HTTP error rate (4xx and 5xx)", `100 * avg(${of("status_code")} >= bool 400)`, "percent", "errors"),
      line("Packet loss", topSeries("loss_percent"), "percent"),
    ],
  },
};
