// API types under the names that the dashboard uses. `npm run generate` writes ./schemas.d.ts.

import type * as Api from "./schemas";

export type {
  AdjustmentPreview,
  Caller,
  Coverage,
  DiscoveredDependencies,
  DiscoveredDependency,
  HealthCounts as Counts,
  HealthSpan as Span,
  Incident,
  InfrastructureResource as Resource,
  Machine,
  MachineList,
  MachineView,
  Maintenance as MaintenanceWindow,
  Port,
  ResourceLimit as Limit,
  SituationCause as Cause,
  SituationFacts as Situation,
  SituationMark as ResourceHealth,
  Threshold,
} from "./schemas";

export type Health = Api.Schemas["Health"];
export type MachineFault = Api.Machine["faults"][number];
export type Labels = Api.InfrastructureResource["labels"];

// The OpenAPI document types `seconds` as a map, but every health status is always present.
export type Uptime = Api.Uptime & { seconds: Api.HealthCounts };
export type Timeline = Api.UptimeTimeline & Uptime;
export type Summary = Omit<Api.UptimeSummary, "by_type" | "by_infrastructure_type"> & {
  by_type: Record<string, Uptime>;
  by_infrastructure_type?: Record<string, Uptime>;
};

/** The fields of a resource that lists request with `fields=`. */
export type ListedResource = Pick<
  Api.InfrastructureResource,
  | "resource_id"
  | "resource_type"
  | "name"
  | "namespace"
  | "cluster_id"
  | "region"
  | "labels"
  | "health_status"
  | "health_since"
  | "reason"
  | "reason_code"
  | "depends_on"
  | "depends_on_any"
>;

/** Ordered by severity, worst first. */
export const HEALTH_STATUSES = ["CRITICAL", "WARNING", "UNKNOWN", "MAINTENANCE", "HEALTHY"] as const satisfies Health[];

export const zeroCounts = (): Api.HealthCounts => ({ CRITICAL: 0, WARNING: 0, UNKNOWN: 0, MAINTENANCE: 0, HEALTHY: 0 });
export const total = (counts: Api.HealthCounts): number =>
  HEALTH_STATUSES.reduce((sum, health) => sum + counts[health], 0);
