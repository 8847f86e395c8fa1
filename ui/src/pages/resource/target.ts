// Describes a check in one line. Only the keys named here are shown, so headers and request bodies never are.

type Keys = Record<string, unknown>;

const ACTIONS: Record<string, string> = {
  tcp: "TCP connection to",
  icmp: "Ping",
  path: "Network path to",
  tls: "TLS certificate of",
  grpc: "gRPC health of",
  websocket: "WebSocket",
  ntp: "NTP server",
  domain: "Registration of",
  exec: "Command",
  systemd: "systemd unit",
  log: "Log",
  process: "Process",
  ports: "Open ports of",
  postgres: "PostgreSQL at",
  mysql: "MySQL at",
  redis: "Redis at",
  host: "CPU, memory, disks and network of",
  agent: "Connection of the agent",
  http_steps: "HTTP requests, starting with",
};
const TARGET_KEYS =
  "url address host unit name executable command path server socket targets files journal syslog node".split(" ");
const EXPECTATIONS = {
  status: "status",
  body_contains: "a body with",
  body_regex: "a body that matches",
  json_path: "JSON at",
  equals: "equal to",
  match: "no line that matches",
  expect: "",
};

const text = (value: unknown): string =>
  [value ?? []]
    .flat()
    .map((one) => (typeof one === "object" ? JSON.stringify(one) : String(one)))
    .join(", ");

function action(kind: string, keys: Keys): string {
  if (kind === "http") return text(keys.method) || "GET";
  if (kind === "dns") return `DNS ${text(keys.type) || "A"} record of`;
  return ACTIONS[kind] ?? `Discovery with ${kind}`;
}

/** Returns nothing for a discovered resource, which has no check of its own. */
export function describeCheck(check: object, interval: string, agent?: string | null) {
  const [kind, settings] = Object.entries(check)[0] ?? ["source"];
  const keys: Keys = settings ?? {};
  if (kind === "source") return undefined;
  if (kind === "push") {
    const notes = [text(keys.time_zone), keys.grace ? `grace ${text(keys.grace)}` : ""].filter(Boolean);
    const when = keys.schedule ? "on the schedule" : "at least every";
    return { action: `Expects a report ${when}`, target: text(keys.schedule ?? keys.ttl), notes };
  }
  const first: Keys = (Array.isArray(keys.steps) && keys.steps[0]) || keys;
  const target = TARGET_KEYS.map((key) => text(first[key])).find(Boolean) ?? agent ?? "";
  const all: Keys = kind === "http" ? { status: "200-299", ...keys } : keys;
  const expected = Object.entries(EXPECTATIONS)
    .filter(([key]) => text(all[key]))
    .map(([key, words]) => (key === "status" ? `${words} ${text(all[key])}` : `${words} “${text(all[key])}”`.trim()));
  const assertions = [keys.assert ?? []].flat().length;
  if (assertions > 0) expected.push(assertions === 1 ? "1 assertion" : `${assertions} assertions`);
  const servers = kind === "dns" && text(keys.server ?? keys.servers);
  const notes = [servers && `from ${servers}`, `every ${interval}`, expected[0] && `expects ${expected.join(", ")}`];
  return { action: action(kind, keys), target, notes: notes.filter(Boolean) };
}
