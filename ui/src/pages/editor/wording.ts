// Plain names for the kinds of check and their keys. Those that are not listed get a name derived from their own.

export const KIND_NAMES: Record<string, string> = {
  http: "Web site or API (HTTP)",
  http_steps: "Several HTTP requests",
  tcp: "Port (TCP)",
  icmp: "Ping",
  push: "Cron job or heartbeat",
  dns: "DNS record",
  tls: "TLS certificate",
  domain: "Domain registration",
  path: "Network path (traceroute)",
  ports: "Open ports",
  grpc: "gRPC",
  websocket: "WebSocket",
  ntp: "Time server (NTP)",
  host: "Host (CPU, memory, disks)",
  systemd: "systemd unit",
  log: "Log (file, journal or syslog)",
  exec: "Command or Nagios plugin",
  postgres: "PostgreSQL",
  mysql: "MySQL",
  inventory: "Inventory (NetBox or a JSON list)",
};

/** By key, optionally with the kind or key that contains it. */
const LABELS: Record<string, string> = {
  status: "Accepted status codes",
  body: "Request body",
  body_contains: "Response contains",
  body_regex: "Response matches the pattern",
  equals: "Value at the JSON path",
  assert: "Assertions",
  not_contains: "Does not contain",
  not_equals: "Does not equal",
  not_matches: "Does not match",
  expect: "Response contains",
  send: "Text to send",
  min_days: "Days of warning before expiry",
  verify: "Verify the certificate",
  tls: "Use TLS",
  follow_redirects: "Redirects to follow",
  count: "Packets per check",
  max_loss_percent: "Maximum packet loss (%)",
  user: "Username",
  args: "Arguments",
  basic_auth: "Login",
  proxy_auth: "Proxy login",
  rules: "Health rules",
  grace: "Grace period",
  on_missed: "Health after a missed run",
  failures: "Failed checks before alerting",
  successes: "Passed checks before recovery",
  confirm: "Confirm failures from other nodes",
  stale_after: "Time without a result until unknown",
  flapping: "Flap detection",
  probe_region: "Run from the region",
  cluster_id: "Cluster",
  for: "Must last for",
  "proxy_auth.username": "Proxy username",
  "proxy_auth.password_secret": "Proxy password secret",
  "assert.body": "Response body",
  "assert.equals": "Equals",
  "assert.json": "JSON path",
  "assert.metric": "Record as a metric",
  "dns.name": "Name to look up",
  "dns.type": "Record type",
  "dns.expect": "Expected values",
  "domain.name": "Domain",
  "log.journal": "Journal units",
  "log.syslog": "Syslog devices",
  "log.match": "Alert on lines that match",
  "log.ignore": "Ignore lines that match",
  "log.recover": "Recover on lines that match",
  "log.expect": "Alert if no line matches",
  "log.min_matches": "Matches before alerting",
  "log.quote": "Quote the line in notifications",
  "ports.expect": "Ports that must be open",
  "process.name": "Process name",
  "process.min": "Minimum number of processes",
  "process.max": "Maximum number of processes",
  "push.ttl": "Reports at least every",
  "push.schedule": "Or on the cron schedule",
};

/** Turns `json_path` into "JSON path". */
export const inWords = (key: string): string =>
  key
    .replaceAll("_", " ")
    .replace(/\b(url|id|ttl|tls|starttls|json|ca|sql|usd|rdap|aws|gpu|snmp|sasl)\b/g, (word) => word.toUpperCase())
    .replace(/^./, (first) => first.toUpperCase());

/** Returns the label of the field at a JSON pointer. An item of a list has the label of the list. */
export function labelAt(pointer: string): string {
  const path = pointer.split("/").filter((segment) => !/^-?\d*$/.test(segment));
  const key = path.at(-1) ?? "";
  const known = [path.slice(-2).join("."), key].find((name) => Object.hasOwn(LABELS, name));
  return (known && LABELS[known]) || inWords(key);
}
