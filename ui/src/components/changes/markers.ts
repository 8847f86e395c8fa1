// Chooses the changes that a chart marks.

import type { ChangeRecord } from "../../api/schemas";

export type Labels = Record<string, string>;

/** Labels by which a scraped series names what it measures. */
const NAME_LABELS = ["instance", "job", "name", "namespace", "pod", "service"];

/** A change is marked unless the labels of the series show that it concerns something else. */
export function concerns(
  { resource_id: id, labels }: Pick<ChangeRecord, "resource_id" | "labels">,
  series: Labels,
): boolean {
  if (id === null) {
    // A resource's series have all its labels. Others may have lost them in an aggregation.
    const agrees = ([key, value]: [string, string]) =>
      (series[key.replace(/\W/g, "_")] ?? (series.resource_id ? "" : value)) === value;
    return Object.entries(labels).every(agrees);
  }
  const [, ...parts] = id.split(":");
  if (series.resource_id) return series.resource_id === id || series.resource_id.startsWith(`pod:${parts.join(":")}-`);
  const name = parts.at(-1) ?? id;
  const names = NAME_LABELS.flatMap((label) => series[label] ?? []);
  const isOwn = (value: string) =>
    parts.includes(value) || value.startsWith(`${name}-`) || value.startsWith(`${name}:`);
  return names.length === 0 || names.some(isOwn);
}
