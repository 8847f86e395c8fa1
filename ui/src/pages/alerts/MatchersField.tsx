import { useMemo } from "react";
import { INFRASTRUCTURE } from "../../api/client";
import { useObjects } from "../../api/objects";
import type { Labels, Resource } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { count, number } from "../../base/format";
import { buildUrl } from "../../base/url";
import { useDebounced } from "../../base/useDebounced";
import { Combobox, type ComboboxProps } from "../../components/Combobox";
import { groupLabels, RULE_GROUPS, type RuleGroup, rulesOf } from "../rules/model";
import { compileMatchers, equalityMatchers, formatMatcher, labelName, MATCHER_SYNTAX, parseMatchers } from "./matchers";

/** Only this many resources are compared, so that a form opens quickly in a large fleet. */
const SAMPLE_SIZE = 2000;
const FIELDS = ["resource_id", "resource_type", "namespace", "cluster_id", "region", "labels"] as const;
const SAMPLE_URL = buildUrl(`${INFRASTRUCTURE}/resources`, {
  fields: FIELDS.join(","),
  limit: `${SAMPLE_SIZE}`,
  consistency: "stale",
});
const NOUNS = ["resource", "rule", "firing alert"] as const;
/** The labels that people route and silence by most often, which are suggested first. */
const USUAL_LABELS = /^(team|severity|alertname)=/;

type SampledResource = Pick<Resource, (typeof FIELDS)[number]>;

/** A source of alerts, with the labels of each alert that it can raise. */
interface Source {
  noun: (typeof NOUNS)[number];
  alerts: Labels[];
}

function resourceSource(resource: SampledResource): Source {
  const alerts = ["critical", "warning"].map((severity) => ({
    alertname: "BellwetherHealth",
    severity,
    health_status: severity.toUpperCase(),
    resource_id: resource.resource_id,
    resource_type: resource.resource_type,
    instance: resource.resource_id,
    namespace: resource.namespace ?? "",
    cluster_id: resource.cluster_id ?? "",
    region: resource.region ?? "",
    ...Object.fromEntries(Object.entries(resource.labels).map(([key, value]) => [labelName(key), value])),
  }));
  return { noun: "resource", alerts };
}

const ruleSources = (group: RuleGroup): Source[] =>
  rulesOf(group).flatMap(({ alert, labels }) =>
    alert ? { noun: "rule", alerts: [{ ...groupLabels(group), ...labels, alertname: alert }] } : [],
  );

function suggestions(sources: Source[]): string[] {
  const matchers = sources.flatMap(({ alerts }) => alerts.flatMap(equalityMatchers));
  const texts = matchers.filter(({ value }) => value && !value.includes("{{")).map(formatMatcher);
  const sorted = [...new Set(texts)].sort();
  return [...sorted.filter((text) => USUAL_LABELS.test(text)), ...sorted.filter((text) => !USUAL_LABELS.test(text))];
}

function describeMatches(matching: Source[], isSample: boolean) {
  const caveat = isSample ? ` Only the first ${number(SAMPLE_SIZE)} resources were compared.` : "";
  if (matching.length === 0)
    return <span className="caution">No resource, rule or firing alert has these labels.{caveat}</span>;
  const amounts = NOUNS.flatMap((noun) => {
    const amount = matching.filter((source) => source.noun === noun).length;
    return amount > 0 ? count(amount, noun) : [];
  });
  return `Matches ${amounts.join(", ")}.${caveat}`;
}

/**
 * Matchers for alerts, with suggestions and a warning if nothing matches. Unlike a `SelectorField`, it accepts regular
 * expressions, and knows the labels of rules and those that only alerts have, such as `severity`.
 */
export function MatchersField({ hint, ...field }: Omit<ComboboxProps, "options">) {
  const resources = useQuery<SampledResource[]>(SAMPLE_URL, Infinity);
  const groups = useObjects<RuleGroup>(RULE_GROUPS, Infinity);
  const alerts = useQuery<{ labels: Labels }[]>("/api/v2/alerts", Infinity);
  const sources = useMemo(
    () => [
      ...(resources.data ?? []).map(resourceSource),
      ...(groups.data ?? []).flatMap(ruleSources),
      ...(alerts.data ?? []).map(({ labels }): Source => ({ noun: "firing alert", alerts: [labels] })),
    ],
    [resources.data, groups.data, alerts.data],
  );
  const options = useMemo(() => suggestions(sources), [sources]);
  const matchers = parseMatchers(useDebounced(field.value));

  const feedback = () => {
    if (!matchers) return MATCHER_SYNTAX;
    const failure = resources.failure ?? groups.failure ?? alerts.failure;
    if (failure) return `Cannot tell what these labels match: ${failure.message}`;
    if (matchers.length === 0 || !resources.data || !groups.data || !alerts.data) return hint;
    const matches = compileMatchers(matchers);
    if (!matches) return "The browser cannot test this regular expression. It is checked when you save.";
    const matching = sources.filter((source) => source.alerts.some(matches));
    return describeMatches(matching, resources.data.length >= SAMPLE_SIZE);
  };
  return <Combobox isList options={options} hint={feedback()} {...field} />;
}
