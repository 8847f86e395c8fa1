// Joins the results of several queries into the rows and columns of a table.

import type { Labels } from "../../api/types";
import { type Appearance, applyStyle, type Style } from "../../components/chart/style";
import type { TableOptions } from "./model";

/** A join on labels that do not identify the series multiplies the rows. */
export const MAX_ROWS = 1000;

export interface QueryValues {
  id: string;
  legend?: string;
  series: { labels: Labels; value: number | undefined }[];
}

export interface Row {
  labels: Labels;
  /** By the index of the query. */
  values: Record<number, number | undefined>;
}

export interface Column {
  name: string;
  originalName: string;
  style: Style;
  isValue: boolean;
  cell: (row: Row) => string | number | undefined;
}

function labelNames(all: { labels: Labels }[]): string[] {
  const names = new Set(all.flatMap(({ labels }) => Object.keys(labels)));
  return [...names].filter((name) => name !== "__name__").sort();
}

function sharedLabels(queries: QueryValues[]): string[] {
  const [first = [], ...others] = queries.filter(({ series }) => series[0]).map(({ series }) => labelNames(series));
  return first.filter((name) => others.every((names) => names.includes(name)));
}

/** Returns the full outer join, or more than `MAX_ROWS` of its rows. */
export function joinRows(queries: QueryValues[], { join }: TableOptions): Row[] {
  const on = join?.length ? join : sharedLabels(queries);
  const keyOf = ({ labels }: Row) => JSON.stringify(on.map((name) => labels[name] ?? ""));
  let rows: Row[] = [];
  for (const [index, { series }] of queries.entries()) {
    const added = series.map(({ labels, value }): Row => ({ labels, values: { [index]: value } }));
    const addedKeys = added.map(keyOf);
    const known = new Set(rows.map(keyOf));
    const extended = rows.flatMap((row) => {
      const key = keyOf(row);
      const merged = added
        .filter((_, n) => addedKeys[n] === key)
        .map((other) => ({ labels: { ...other.labels, ...row.labels }, values: { ...row.values, ...other.values } }));
      return merged.length > 0 ? merged : [row];
    });
    rows = [...extended, ...added.filter((row) => !known.has(keyOf(row)))].slice(0, MAX_ROWS + 1);
  }
  return rows;
}

export const isNamed = (column: Column, name?: string): boolean => name === column.name || name === column.originalName;

/** Returns all columns in their order, including the hidden ones, by which rows can still be sorted. */
export function columnsOf(queries: QueryValues[], { order = [] }: TableOptions, appearance: Appearance): Column[] {
  const labels = labelNames(queries.flatMap(({ series }) => series)).map((name) => ({
    ...applyStyle({ name }, { overrides: appearance.overrides }),
    originalName: name,
    isValue: false,
    cell: (row: Row) => row.labels[name],
  }));
  const values = queries.map(({ id, legend }, index) => {
    const numbered = queries.length > 1 ? `Value #${id}` : "Value";
    const name = legend && !legend.includes("{{") ? legend : numbered;
    const cell = (row: Row) => row.values[index];
    return { ...applyStyle({ name, query: id }, appearance), originalName: name, isValue: true, cell };
  });
  const rank = (column: Column) => {
    const index = order.findIndex((name) => isNamed(column, name));
    return index < 0 ? order.length : index;
  };
  return [...labels, ...values].sort((a, b) => rank(a) - rank(b));
}

const collator = new Intl.Collator("en", { numeric: true });

/** Rows without a value come last in both directions. */
export function sortRows(rows: Row[], { cell }: Column, isDescending: boolean): Row[] {
  const isMissing = (row: Row) => cell(row) === undefined || Number.isNaN(cell(row));
  const compare = (a: unknown, b: unknown) =>
    typeof a === "number" && typeof b === "number" ? a - b : collator.compare(`${a}`, `${b}`);
  const present = rows.filter((row) => !isMissing(row));
  present.sort((a, b) => (isDescending ? -1 : 1) * compare(cell(a), cell(b)));
  return [...present, ...rows.filter(isMissing)];
}
