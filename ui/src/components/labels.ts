// Labels as text: `team=shop, note="a, b"`.

import type { Labels } from "../api/types";

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"`;
const PAIR = String.raw`\s*(${QUOTED}|[^\s,="]+)\s*=\s*(${QUOTED}|[^,="]*?)\s*(?:,|$)`;

export const LABELS_SYNTAX = "Write labels as key=value with commas between them, such as team=shop, env=prod.";

const quote = (text: string): string => (/[\s,="]/.test(text) ? JSON.stringify(text) : text);
const unquote = (text: string): string => (text.startsWith('"') ? JSON.parse(text) : text);

export const formatLabels = (labels: Labels): string =>
  Object.entries(labels)
    .map(([key, value]) => `${quote(key)}=${quote(value)}`)
    .join(", ");

/** Returns undefined if the text is invalid. */
export function parseLabels(text: string): Labels | undefined {
  const pair = new RegExp(PAIR, "y");
  const labels = new Map<string, string>();
  while (pair.lastIndex < text.trimEnd().length) {
    const [, key, value = ""] = pair.exec(text) ?? [];
    if (!key) return undefined;
    try {
      labels.set(unquote(key), unquote(value));
    } catch {
      return undefined;
    }
  }
  return Object.fromEntries(labels);
}
