import { write } from "../../api/client";
import { encodeSegment } from "../../base/url";
import type { LinkTemplate } from "../../components/chart/exemplars";
import type { LegendOptions } from "../../components/chart/Legend";
import type { Reducer } from "../../components/chart/reduce";
import type { Appearance } from "../../components/chart/style";

/** The node's limit for one panel. */
export const MAX_QUERIES = 20;

export interface PanelQuery {
  expr: string;
  legend?: string;
  id?: string;
  instant?: boolean;
  min_step?: string;
  exemplars?: boolean;
}

/** A place on the grid of 24 columns. */
export interface Position {
  x: number;
  y: number;
  w: number;
  h: number;
}

export interface TableOptions {
  join?: string[];
  order?: string[];
  sort?: string;
  descending?: boolean;
}

/** The API's schema `DashboardPanel` describes the fields. */
export interface Panel extends Appearance {
  title: string;
  /** A `row` groups the panels up to the next row. */
  kind: "line" | "heatmap" | "stat" | "gauge" | "bargauge" | "table" | "text" | "row";
  /** Width in twelfths, for a panel without a position. */
  width: number;
  unit?: string;
  text?: string;
  queries: PanelQuery[];
  collapsed?: boolean;
  /** Name of the variable for whose selected values the panel or row is repeated. */
  repeat?: string;
  description?: string;
  position?: Position;
  notes?: string[];
  legend?: LegendOptions;
  reduce?: Reducer;
  stat?: { show?: "value" | "name" | "value_and_name" | "none"; background?: boolean; sparkline?: boolean };
  table?: TableOptions;
  links?: LinkTemplate[];
}

/** The API's schema `DashboardVariable` describes the fields. */
export interface Variable {
  name: string;
  kind: "query" | "custom" | "interval" | "constant" | "textbox";
  label?: string;
  query?: string;
  regex?: string;
  sort?: number;
  multi?: boolean;
  include_all?: boolean;
  all_value?: string;
  hidden?: boolean;
  selected?: string[];
}

export interface DashboardModel {
  title: string;
  panels: Panel[];
  variables?: Variable[];
  scope?: string;
}

/** The ETag of a dashboard that has never been saved. */
export const UNSAVED_ETAG = '"none"';

export const pathOf = (name: string): string => `/api/v1/dashboards/${encodeSegment(name)}`;

/** Saves the dashboard only if the stored version still has this ETag. */
export const save = (name: string, board: DashboardModel, tag: string) =>
  write("PUT", pathOf(name), board, { "if-match": tag });

/** Derives a URL slug from the title, adding a number if the slug is taken. */
export function uniqueSlug(title: string, taken: string[]): string {
  const words = title
    .normalize("NFKD")
    .replace(/\p{M}/gu, "")
    .toLowerCase()
    .match(/[a-z0-9]+/g);
  const name = words?.join("-").slice(0, 60) ?? "dashboard";
  const candidates = [name, ...taken.map((_, index) => `${name}-${index + 2}`)];
  return candidates.find((one) => !taken.includes(one)) ?? name;
}
