// Rule groups as they are stored, and the form's view of one rule.
//
// Invariant: saving a rule keeps the other rules of its group, and every key that the form does not show.

import { type ConfigObject, type Kind, settingsOf } from "../../api/objects";
import type { Labels } from "../../api/types";
import { fixedLabels, scopeMatchers } from "../alerts/matchers";

export const RULE_GROUPS: Kind = { plural: "rule-groups", noun: "rule group" };

/** YAML makes numbers and booleans of some texts, and the node accepts them. */
type StoredTexts = Record<string, unknown>;
type StoredRule = StoredTexts & { labels?: StoredTexts | null; annotations?: StoredTexts | null };

export interface RuleGroup extends ConfigObject {
  rules?: StoredRule[] | null;
  labels?: StoredTexts | null;
  interval?: string | number;
  type?: string;
  log_store?: string;
}

/** Returns the type of the log store that a group queries, unless its rules are in PromQL. */
export const logType = ({ type }: Partial<RuleGroup>): string | undefined => (type === "prometheus" ? undefined : type);

/** A rule in Prometheus's format. It has either `alert` or `record`. */
export type Rule = {
  alert?: string;
  record?: string;
  expr: string;
  for?: string;
  keep_firing_for?: string;
  labels?: Labels;
  annotations?: Labels;
};

export interface LabelRow {
  name: string;
  value: string;
}

export interface Draft {
  isAlert: boolean;
  name: string;
  expr: string;
  pendingFor: string;
  keepFiringFor: string;
  severity: string;
  labels: LabelRow[];
  annotations: Labels;
}

const asText = (value: unknown): string | undefined => value?.toString();

const asTexts = (all?: StoredTexts | null): Labels =>
  Object.fromEntries(Object.entries(all ?? {}).map(([name, value]) => [name, asText(value) ?? ""]));

/** Also converts the short form, which has `name`, `query`, `duration` and `severity`. */
function decodeRule({ name, query, duration, severity, ...rule }: StoredRule): Rule {
  return {
    ...rule,
    alert: asText(rule.alert ?? name),
    record: asText(rule.record),
    expr: asText(rule.expr ?? query) ?? "",
    for: asText(rule.for ?? duration),
    keep_firing_for: asText(rule.keep_firing_for),
    labels: asTexts(severity ? { severity, ...rule.labels } : rule.labels),
    annotations: asTexts(rule.annotations),
  };
}

export const rulesOf = (group: RuleGroup): Rule[] => (group.rules ?? []).map(decodeRule);

export const ruleName = ({ alert, record }: Rule): string => alert ?? record ?? "";

/** Returns the labels that a group and its team add to each rule. */
export const groupLabels = ({ scope, labels }: Partial<RuleGroup>): Labels => ({
  ...fixedLabels(scopeMatchers(scope) ?? []),
  ...asTexts(labels),
});

export function toDraft(rule: Rule): Draft {
  const isAlert = rule.record === undefined;
  const labels = Object.entries(rule.labels ?? {}).map(([name, value]) => ({ name, value }));
  const severity = labels.find(({ name }) => isAlert && name === "severity");
  return {
    isAlert,
    name: ruleName(rule),
    expr: rule.expr,
    pendingFor: rule.for ?? "",
    keepFiringFor: rule.keep_firing_for ?? "",
    severity: severity?.value ?? "",
    labels: labels.filter((label) => label !== severity),
    annotations: rule.annotations ?? {},
  };
}

const unlessEmpty = (entries: [string, string][]): Labels | undefined =>
  entries.length > 0 ? Object.fromEntries(entries) : undefined;

/** Returns every key that the form edits. Those that are undefined replace a saved value, and are not sent. */
export function toRule(draft: Draft): Rule {
  const { isAlert } = draft;
  const ifAlert = <T>(value: T) => (isAlert && value) || undefined;
  const severity = ifAlert(draft.severity) ? [{ name: "severity", value: draft.severity }] : [];
  const labels = [...severity, ...draft.labels].filter(({ name }) => name.trim());
  return {
    alert: ifAlert(draft.name.trim()),
    record: isAlert ? undefined : draft.name.trim(),
    expr: draft.expr,
    for: ifAlert(draft.pendingFor.trim()),
    keep_firing_for: ifAlert(draft.keepFiringFor.trim()),
    labels: unlessEmpty(labels.map(({ name, value }) => [name.trim(), value])),
    annotations: ifAlert(unlessEmpty(Object.entries(draft.annotations).filter(([, text]) => text))),
  };
}

/** Returns the settings of a group in which the rule replaces the one at `index`, or else comes last. */
export function withRule(group: RuleGroup | undefined, rule: Rule, index?: number): object {
  const stored = group?.rules ?? [];
  const rules =
    index === undefined ? [...stored, rule] : stored.with(index, { ...decodeRule(stored[index] ?? {}), ...rule });
  return { ...(group && settingsOf(group)), rules };
}
