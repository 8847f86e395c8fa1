// What the node answers, as far as the pages read it. `/openapi.json` has all of it.

/** The worst first. */
export const HEALTHS = ["CRITICAL", "WARNING", "UNKNOWN", "MAINTENANCE", "HEALTHY"] as const;
export type Health = (typeof HEALTHS)[number];
export type Counts = Record<Health, number>;
export type Labels = Record<string, string>;

export const noCounts = (): Counts => ({ CRITICAL: 0, WARNING: 0, UNKNOWN: 0, MAINTENANCE: 0, HEALTHY: 0 });
export const total = (counts: Counts): number => HEALTHS.reduce((sum, health) => sum + counts[health], 0);

export interface Brief {
  resource_id: string;
  health_status: Health;
}

export interface Cause {
  health_status: Health;
  subject: string;
  resource_type: string | null;
  resources: number;
  followers: number;
  reason: string;
  since: string;
  place: string | null;
  team: string | null;
  acknowledged_by: string | null;
  notified: string[];
  incidents: number[];
}

export interface Situation {
  cluster: string;
  counts: Counts;
  problems: number;
  unowned: number;
  worst: Health;
  alerts_known: boolean;
  causes: Cause[];
  cells: { region: string; resource_type: string; counts: Counts; resources: Brief[] }[];
  changes: (Brief & { at: string; reason: string })[];
  coverage: number | null;
  nodes: { name: string; api: string; answers: boolean | null }[];
}

/** What lists show of a resource. */
export interface Listed extends Brief {
  resource_type: string;
  name: string;
  namespace: string | null;
  cluster_id: string | null;
  region: string | null;
  labels: Labels;
  reason: string;
  health_since: string;
  depends_on: string[];
}

export interface Threshold {
  warning?: number | null;
  critical?: number | null;
  direction?: "above" | "below";
  hysteresis?: number;
  for?: string;
}

export interface Resource extends Listed {
  description: string | null;
  last_updated: string;
  sequence: number;
  generation: number;
  revision: number;
  managed_by: string;
  interval: string;
  check: Record<string, unknown>;
  thresholds: Record<string, Threshold>;
  problems: { pointer: string; detail: string }[];
  suppressed_by?: { resource_id: string };
  pending?: { health_status: Health; at: string; reason: string }[];
  stale_since?: string;
}

export interface Span extends Brief {
  from: string;
  to: string;
  reason: string;
  duration_seconds: number;
}

export interface Uptime {
  uptime_percent: number | null;
  coverage_percent: number | null;
  seconds: Counts;
}

export interface Timeline extends Uptime {
  timeline: Span[];
}

export interface Coverage {
  expected: number;
  ok: number;
  failed: number;
  missed: Record<string, number>;
  uptime_ratio: number;
}

export interface Incident {
  id: number;
  state: "open" | "acknowledged" | "resolved";
  cause: string;
  title: string;
  severity: string;
  started_at: string;
  ended_at: string | null;
  firing: number;
  alerts: { fingerprint: string; labels: Labels; fired_at: string }[];
  impact: number;
  affected: string[];
  acknowledged_by: string | null;
  runbook: string | null;
  notified: string[];
  timeline: { at: string; text: string; times: number }[];
  similar: number[];
}

export interface Window {
  name: string;
  selector: string | null;
  resource_ids: string[];
  starts_at: string;
  ends_at: string;
  reason: string;
  covers: number;
}

export interface Caller {
  id: string | null;
  name: string;
  role: "viewer" | "reporter" | "operator" | "admin";
  selector: string;
}
