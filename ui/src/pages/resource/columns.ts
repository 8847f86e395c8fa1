// Layout and formatting of the tables in a check's details, whose columns are only known at run time.

import type { DetailsColumn, DetailsTable } from "../../api/schemas";
import { formatReading, formatTimestamp, number } from "../../base/format";

/** A column with a longer text wraps, and takes the remaining width. */
const MAX_SHORT_TEXT = 32;
/** The columns of counts. Any other plain number may be an id, such as a process id, and is not grouped. */
const COUNT_COLUMN = /(rows|calls|keys)$/;

/** Returns true if a column contains SQL or commands. */
export const isCode = (name = ""): boolean => /(statement|query|command)$/.test(name);

/** Returns a column's layout. */
export function columnKind({ columns, rows }: DetailsTable, index: number): "number" | "wide" | undefined {
  const texts = rows.map((row) => row[index]).filter((cell) => typeof cell === "string");
  if (isCode(columns[index]?.name) || texts.some((text) => text.length > MAX_SHORT_TEXT)) return "wide";
  return texts.length === 0 ? "number" : undefined;
}

export function formatCell(cell: unknown, { name, unit }: DetailsColumn): string {
  if (name === "time" && typeof cell === "string" && Date.parse(cell)) return formatTimestamp(cell);
  if (typeof cell !== "number") return String(cell ?? "") || "–";
  if (unit) return formatReading(cell, unit === "%" ? "percent" : unit);
  return COUNT_COLUMN.test(name) ? number(cell) : String(Math.round(cell * 100) / 100);
}
