import type { Ownership } from "../../api/objects";
import { encodeSegment } from "../../base/url";

/** An object with its owner. Its other keys are those that it has in a file. */
export type ConfigObject = Ownership & { name: string; origins?: string[] };

export interface Kind {
  /** Its segment in the API's paths. */
  plural: string;
  noun: string;
  help: string;
  /** The initial text of a new object. Secrets have a form instead. */
  example?: object;
  /** True if the list has each object's state instead of its settings. */
  listsState?: boolean;
  /** True if it cannot have a scope, so that only admins without a selector manage it. */
  isClusterWide?: boolean;
  /** True if only those who may change an object can read its settings. */
  isSensitive?: boolean;
}

export const KINDS: Kind[] = [
  {
    plural: "rule-groups",
    noun: "rule group",
    help: "Alerting and recording rules, as in a Prometheus rule file.",
    example: { rules: [{ alert: "TargetDown", expr: "up == 0", for: "5m", labels: { severity: "warning" } }] },
  },
  {
    plural: "receivers",
    noun: "receiver",
    help: "Without matchers, it gets all alerts unless a route, schedule or escalation names it.",
    example: { webhook_configs: [{ url: "https://hooks.example/alerts" }] },
    listsState: true,
    isSensitive: true,
  },
  {
    plural: "schedules",
    noun: "schedule",
    help: "The rotation lists existing receivers, which are on call in turn.",
    example: { time_zone: "UTC", starts: "2026-01-05 09:00", shift: "7d", rotation: ["ann", "bob"] },
  },
  {
    plural: "objectives",
    noun: "objective",
    help: "An uptime target for the resources that match the selector, or a target for a PromQL ratio.",
    example: { selector: "team=shop", target_percent: 99.9, period: "30d" },
  },
  {
    plural: "scrape-jobs",
    noun: "scrape job",
    help: "An item of Prometheus's scrape_configs. The name is its job_name.",
    example: { scrape_interval: "1m", static_configs: [{ targets: ["app.example:9100"] }] },
    isClusterWide: true,
  },
  {
    plural: "status-pages",
    noun: "status page",
    help: "Anyone can see the health of the resources that match the selector, without sign-in.",
    example: { title: "Shop status", selector: "public=yes" },
    listsState: true,
  },
  {
    plural: "secrets",
    noun: "secret",
    help: "Checks, receivers and scrape jobs refer to it by name, in keys such as password_secret.",
  },
];

export const listPath = (kind: Kind): string => `/api/v1/${kind.plural}`;
export const objectPath = (kind: Kind, name: string): string => `${listPath(kind)}/${encodeSegment(name)}`;

/** Returns an object as JSON, without the keys that a read adds and without its scope, which has a field of its own. */
export function settingsText({ name, managed_by, declared_in, version, scope, ...settings }: ConfigObject): string {
  return JSON.stringify(settings, null, 2);
}
