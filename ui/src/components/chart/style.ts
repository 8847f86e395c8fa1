// The appearance of a series: a panel's style, changed by the overrides that match it.

import type { Labels } from "../../api/types";
import { formatValue } from "../../base/units";

export interface Threshold {
  value?: number;
  color: string;
}

interface Mapping {
  value?: string;
  from?: number;
  to?: number;
  text?: string;
  color?: string;
}

/** The API's schema `DashboardStyle` describes the fields. */
export interface Style {
  name?: string;
  hidden?: boolean;
  hide_in_legend?: boolean;
  unit?: string;
  decimals?: number;
  min?: number;
  max?: number;
  color?: string;
  thresholds?: Threshold[];
  mappings?: Mapping[];
  no_value?: string;
  draw?: "line" | "steps" | "bars" | "points";
  fill?: number;
  line_width?: number;
  dashed?: boolean;
  connect_gaps?: boolean;
  stack?: "none" | "normal" | "percent";
  stack_group?: string;
  negative?: boolean;
  axis?: "left" | "right";
  axis_label?: string;
  log?: boolean;
}

export interface Override {
  name?: string;
  regex?: string;
  query?: string;
  style: Style;
}

export interface Appearance {
  style?: Style;
  overrides?: Override[];
}

/** A series or a table column. */
interface Subject {
  name: string;
  labels?: Labels;
  query?: string;
}

/** Returns undefined for an invalid expression. */
export function compileRegex(pattern: string): RegExp | undefined {
  try {
    return pattern.startsWith("(?i)") ? new RegExp(pattern.slice("(?i)".length), "i") : new RegExp(pattern);
  } catch {
    return undefined;
  }
}

/** Returns the style of a series or column, and the name to show. */
export function applyStyle(subject: Subject, { style = {}, overrides = [] }: Appearance) {
  const nameIn = ({ name }: Style) =>
    name?.replace(/\{\{\s*([\w.]+)\s*\}\}/g, (_, key) => subject.labels?.[key] ?? "") ?? subject.name;
  let applied = style;
  for (const { name, regex, query, style: changes } of overrides) {
    const current = nameIn(applied);
    const matches =
      (name === undefined || name === subject.name || name === current) &&
      (regex === undefined || compileRegex(regex)?.test(current)) &&
      (query === undefined || query === subject.query);
    if (matches) applied = { ...applied, ...changes };
  }
  return { name: nameIn(applied), style: applied };
}

/** Each is legible as text in both themes. */
const NAMED_COLOURS: Record<string, string> = {
  green: "light-dark(#1d7d5f, #56c29d)",
  yellow: "light-dark(#8f6a00, #f0cf5a)",
  orange: "light-dark(#b85400, #ffa04d)",
  red: "light-dark(#c01f2a, #ff7a70)",
  blue: "light-dark(#1f68c4, #74aef7)",
  purple: "light-dark(#8145cf, #bd8ff7)",
  gray: "var(--muted)",
  text: "var(--text)",
};

export const cssColour = (color: string): string => NAMED_COLOURS[color] ?? color;

/** Moves a custom colour towards that of the text, because it may have been chosen for the other theme. */
export const textColour = (color?: string): string | undefined =>
  color && (NAMED_COLOURS[color] ?? `color-mix(in srgb, ${color} 65%, var(--text))`);

const lowerBound = ({ value }: Threshold) => value ?? -Number.MAX_VALUE;

export const sortedThresholds = ({ thresholds = [] }: Style): Threshold[] =>
  thresholds.toSorted((a, b) => lowerBound(a) - lowerBound(b));

function isMapped(value: number | string, { value: exact, from, to }: Mapping): boolean {
  if (typeof value === "string") return value === exact;
  if (exact !== undefined) return exact !== "" && Number(exact) === value;
  return value >= (from ?? value) && value <= (to ?? value);
}

/** Returns the text and colour of a number, or of the text of a label. */
export function display(value: number | string | null | undefined, style: Style): { text: string; color?: string } {
  if (value === null || value === undefined || Number.isNaN(value)) return { text: style.no_value ?? "–" };
  const mapping = style.mappings?.find((one) => isMapped(value, one));
  if (typeof value === "string") return { text: mapping?.text ?? value, color: mapping?.color ?? style.color };
  const threshold = sortedThresholds(style).findLast((one) => value >= lowerBound(one));
  return {
    text: mapping?.text ?? formatValue(value, style.unit, style.decimals),
    color: mapping?.color ?? style.color ?? threshold?.color,
  };
}
