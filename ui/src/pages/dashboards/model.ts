import { write } from "../../api/client";
import { encodeSegment } from "../../base/url";

/** The node's limit for one panel. */
export const MAX_QUERIES = 20;

export interface PanelQuery {
  expr: string;
  legend?: string;
}

export interface Panel {
  title: string;
  /** A `row` groups the panels up to the next row. */
  kind: "line" | "heatmap" | "stat" | "table" | "text" | "row";
  /** Width in columns of a 12-column grid. */
  width: number;
  unit?: string;
  text?: string;
  queries: PanelQuery[];
  collapsed?: boolean;
  /** Name of the variable for whose selected values the panel or row is repeated. */
  repeat?: string;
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
