// Assigns the keys of a declaration to the parts of the form.
//
// Invariant: a key that is not named here is folded away, never omitted, so a new kind needs no change in this file.

import type { FormField } from "../../api/schemas";

const CREDENTIALS = ["basic_auth", "bearer_token_secret", "bearer_token_file"];
const COMMON_REQUEST = [
  "method",
  "user",
  "password_secret",
  "database",
  "service",
  "send",
  "type",
  "name",
  "host",
  "args",
  "templates",
  "template_field",
];
/** The keys with which a source finds its system and logs in. */
const SOURCE_ACCESS = ["targets", "discover", "community_secret", "kubeconfig_secret", "credentials_secret", "socket"];
const COMMON_EXPECTATION = [
  "status",
  "body_contains",
  "assert",
  "expect",
  "min_days",
  "min",
  "max",
  "max_loss_percent",
  "max_offset",
  "warning_loss_percent",
  "critical_loss_percent",
  "allow_stopped",
  "replicas",
];
const RARE_EXPECTATION = [
  "body_regex",
  "json_path",
  "equals",
  "rules",
  "limits",
  "max_stratum",
  "max_root_distance",
  "compare_values",
  "compare_serials",
  "warn_on_route_change",
];

export type CheckPart = "target" | "credentials" | "request" | "moreRequest" | "expected" | "moreExpected";

const LOG_PARTS: Record<string, CheckPart> = {
  files: "target",
  journal: "target",
  syslog: "target",
  node: "request",
  match: "expected",
  ignore: "expected",
  expect: "expected",
  window: "expected",
  quote: "expected",
};

export function partOf(kind: string, { name, required, is_target }: FormField): CheckPart {
  if (kind === "push") return "expected";
  if (kind === "log") return LOG_PARTS[name] ?? "moreExpected";
  if (is_target || (required && name === "name")) return "target";
  if (CREDENTIALS.includes(name)) return "credentials";
  if (required || COMMON_REQUEST.includes(name) || SOURCE_ACCESS.includes(name)) return "request";
  if (COMMON_EXPECTATION.includes(name)) return "expected";
  return RARE_EXPECTATION.includes(name) ? "moreExpected" : "moreRequest";
}

export type ResourcePart = "ownControl" | "moreRequest" | "moreExpected" | "alerting" | "moreAlerting" | "other";

const RESOURCE_PARTS: Record<string, ResourcePart> = {
  name: "ownControl",
  interval: "ownControl",
  probe_agent: "ownControl",
  labels: "ownControl",
  depends_on: "ownControl",
  depends_on_any: "ownControl",
  timeout: "moreRequest",
  probe_region: "moreRequest",
  confirm: "moreRequest",
  thresholds: "moreExpected",
  failures: "alerting",
  successes: "moreAlerting",
  stale_after: "moreAlerting",
  flapping: "moreAlerting",
};

export const resourcePartOf = ({ name }: FormField): ResourcePart => RESOURCE_PARTS[name] ?? "other";
