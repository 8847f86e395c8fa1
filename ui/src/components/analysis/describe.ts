// Texts and classifications for the results of the analysis.

import type { AnalysedSeries, CapacityForecast, DetailsTable, Impact } from "../../api/schemas";
import { count, formatReading, formatValue, number, unitOf } from "../../base/format";
import { metricTitle } from "../../base/titles";

export const DAY = 86_400_000;
/** A capacity that is this full is listed even without a trend. */
const NEARLY_FULL_PERCENT = 90;

export const labelsText = ({ labels }: AnalysedSeries): string =>
  Object.entries(labels)
    .map(([key, value]) => `${key}=${value}`)
    .join(", ");

export const seriesKey = (series: AnalysedSeries): string =>
  `${series.resource_id ?? labelsText(series)} ${series.metric}`;

/** Returns the title that a resource's metric has on its chart. A PromQL series keeps the name that queries use. */
export function seriesTitle({ resource_id, metric }: AnalysedSeries, tables?: DetailsTable[]): string {
  if (!resource_id) return metric;
  // The title of `duration_ms` depends on the kind of check, which a series does not have.
  return metricTitle(metric.replace(/^duration_ms(?=:|$)/, "duration"), tables);
}

/** Infers the unit. Kubernetes quotas and requests have it in the label `resource`, not in the metric's name. */
export const seriesUnit = ({ metric, labels }: AnalysedSeries): string =>
  unitOf(metric) || (/(memory|storage)$/.test(labels.resource ?? "") ? "bytes" : "");

export const usedPercent = ({ current, limit }: CapacityForecast): number | undefined =>
  current !== null && limit ? (100 * current) / limit : undefined;

export function usageText({ series, current, limit }: CapacityForecast): string {
  const unit = seriesUnit(series);
  const isImplied = limit === null || (unit === "percent" && limit === 100);
  return formatReading(current, unit) + (isImplied ? "" : ` of ${formatValue(limit, unit)}`);
}

/** Formats the growth. That of a percentage is in points, because "+50 %" would read as relative growth. */
export function growthText({ series, growth_per_month: growth }: CapacityForecast): string {
  const text = formatValue(growth, seriesUnit(series)).replace("%", "points");
  return (growth ?? 0) > 0 ? `+${text}` : text;
}

export const isFullWithin = ({ reaches_at }: CapacityForecast, days: number, now: number): boolean =>
  reaches_at !== null && Date.parse(reaches_at) - now <= days * DAY;

/** Returns true for a capacity that runs out, grows or is nearly full. */
export const needsAttention = (one: CapacityForecast): boolean =>
  one.reaches_at !== null || (one.growth_per_month ?? 0) > 0 || (usedPercent(one) ?? 0) >= NEARLY_FULL_PERCENT;

/** Returns a sentence such as "2 other resources would be down, 1 degraded.", or nothing if none is affected. */
export function impactText(impact: Pick<Impact, "down" | "degraded" | "unmonitored">): string | undefined {
  const effects = (["down", "degraded", "unmonitored"] as const).filter((effect) => impact[effect] > 0);
  const parts = effects.map(
    (effect, n) => `${n ? number(impact[effect]) : `${count(impact[effect], "other resource")} would be`} ${effect}`,
  );
  return parts.length > 0 ? `${parts.join(", ")}.` : undefined;
}
