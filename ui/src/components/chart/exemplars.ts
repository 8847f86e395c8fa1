// Chooses the exemplars that a chart marks, and fills in their links.

import type { Exemplar, TimeRange } from "../../api/promql";

export interface LinkTemplate {
  name: string;
  url: string;
}

const SLOTS = 60;

/** Returns the highest exemplar of each sixtieth of the period, because slow requests are those worth opening. */
export function thinOut(all: Exemplar[], { from, to }: TimeRange): Exemplar[] {
  const highest = new Map<number, Exemplar>();
  for (const one of all) {
    const slot = Math.floor((SLOTS * (one.time * 1000 - from)) / (to - from));
    if (slot >= 0 && slot < SLOTS && one.value > (highest.get(slot)?.value ?? -Number.MAX_VALUE))
      highest.set(slot, one);
  }
  return [...highest.values()].sort((a, b) => a.time - b.time);
}

/** Returns the HTTP(S) links for whose placeholders the exemplar has labels. */
export function linksOf({ labels, seriesLabels }: Exemplar, templates: LinkTemplate[]): LinkTemplate[] {
  const values = new Map(Object.entries({ ...seriesLabels, ...labels }));
  const placeholder = /\$\{([\w.]+)\}/g;
  return templates
    .filter(({ url }) => /^https?:\/\//.test(url))
    .filter(({ url }) => [...url.matchAll(placeholder)].every(([, key = ""]) => values.has(key)))
    .map(({ name, url }) => ({
      name,
      url: url.replace(placeholder, (_, key) => encodeURIComponent(values.get(key) ?? "")),
    }));
}
