import type { ConfigObject, Kind } from "../../api/objects";
import type { ReceiverField, ReceiverKind } from "../../api/schemas";
import { capitalize } from "../../base/format";
import { type Matcher, parseMatchers } from "../alerts/matchers";

export const RECEIVERS: Kind = { plural: "receivers", noun: "receiver", listsState: true, isSensitive: true };

/** A receiver as it is read, with `***` in place of credentials. */
export interface ReceiverSettings extends ConfigObject {
  matchers?: string | string[] | null;
  contacts?: boolean | string | null;
  [list: `${string}_configs`]: Integration["settings"][] | null | undefined;
}

/** The item at `index` of the list `KIND_configs`. */
export interface Integration {
  kind: string;
  index: number;
  settings: Record<string, unknown>;
}

/** The key of the recipient, for each kind that can carry contact methods. */
export const RECIPIENT_KEYS: Record<string, string> = {
  email: "to",
  ntfy: "topic",
  pushover: "user_key",
  telegram: "chat_id",
  twilio: "to",
};

/** Returns the keys that a choice of `contacts` changes. With `only`, the node rejects matchers. */
export function withContacts(choice: string): object {
  if (choice === "only") return { contacts: choice, matchers: undefined };
  return { contacts: choice === "false" ? false : undefined };
}

export const receiverMatchers = (saved: ReceiverSettings["matchers"]): Matcher[] =>
  [saved ?? []].flat().flatMap((text) => parseMatchers(text) ?? []);

export function integrationsOf(receiver: ReceiverSettings): Integration[] {
  const kinds = Object.keys(receiver).flatMap((key) => key.match(/^(\w+)_configs$/)?.[1] ?? []);
  return kinds.flatMap((kind) =>
    (receiver[`${kind}_configs`] ?? []).map((settings, index) => ({ kind, index, settings })),
  );
}

/** Returns the lists that change when an integration is added, or takes the place of `replaced`. */
export function withIntegration(
  receiver: ReceiverSettings | undefined,
  kind: string,
  settings: object,
  replaced?: Integration,
): object {
  const listOf = (name: string): object[] => receiver?.[`${name}_configs`] ?? [];
  if (replaced?.kind === kind) return { [`${kind}_configs`]: listOf(kind).with(replaced.index, settings) };
  const added = { [`${kind}_configs`]: [...listOf(kind), settings] };
  if (!replaced) return added;
  const remaining = listOf(replaced.kind).toSpliced(replaced.index, 1);
  return { ...added, [`${replaced.kind}_configs`]: remaining.length > 0 ? remaining : undefined };
}

/** Returns the text that a field shows for an integration's settings; empty if its key is not set. */
export function savedText(settings: object | undefined, { key, input }: ReceiverField): string {
  let value: unknown = settings;
  for (const part of key.split(".")) value = (value as Record<string, unknown> | undefined)?.[part];
  if (value === undefined || value === null) return "";
  return input === "json" ? JSON.stringify(value) : String(value);
}

const KIND_NAMES: Record<string, string> = {
  googlechat: "Google Chat",
  incidentio: "incident.io",
  msteamsv2: "Microsoft Teams",
  ntfy: "ntfy",
  pagerduty: "PagerDuty",
  rocketchat: "Rocket.Chat",
  servicenow: "ServiceNow",
  victorops: "VictorOps",
};

export const kindName = (kind: string) => KIND_NAMES[kind] ?? capitalize(kind);

export const fieldLabel = (key: string) =>
  capitalize(
    key
      .replace(/_config\b/g, "")
      .replace(/[._]/g, " ")
      .replace(/^http http/, "http"),
  ).replace(/\b(url|api|id|tls|http2?|html)\b/gi, (word) => word.toUpperCase());

/** Builds an item of `KIND_configs`. It keeps the saved keys that have no input, such as `url_secret`. */
export function integration(
  kind: ReceiverKind,
  value: (key: string) => string,
  saved: Integration["settings"] = {},
): object {
  const settings = structuredClone(saved);
  for (const { key, input } of kind.fields.filter((field) => value(field.key) !== savedText(saved, field).trim())) {
    const path = key.split(".");
    let parent = settings;
    for (const part of path.slice(0, -1)) {
      parent[part] ??= {};
      parent = parent[part] as typeof settings;
    }
    const name = path.at(-1) ?? key;
    if (!value(key)) {
      delete parent[name];
      continue;
    }
    delete parent[`${name}_secret`];
    try {
      parent[name] = input === "json" || input === "boolean" ? JSON.parse(value(key)) : value(key);
    } catch {
      throw new Error(`${fieldLabel(key)}: enter valid JSON.`);
    }
  }
  return settings;
}

/** Replaces the JSON pointers in the node's error with the labels of the inputs. */
export const withLabels = (message: string) =>
  message
    .replace(/\/\w+_configs\/\d+\/([\w/]+):/g, (_, path) => `${fieldLabel(path.replaceAll("/", "."))}:`)
    .replace("/matchers:", "Labels:")
    .replace("/contacts:", "Use for:")
    .replace("{name}:", "Name:")
    .replace(/^./, (first) => first.toUpperCase());
