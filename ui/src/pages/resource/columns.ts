// Layout and formatting of the tables in a check's details, whose columns are only known at run time.

import type { DetailsTable } from "../../api/schemas";
import { formatValue } from "../../base/format";

/** A column with a longer text wraps, and takes the remaining width. */
const MAX_SHORT_TEXT = 32;

/** Returns a column's layout, from its values. */
export function columnKind({ rows }: DetailsTable, index: number): "number" | "wide" | undefined {
  const cells = rows.map((row) => row[index]);
  if (cells.some((cell) => typeof cell === "string" && cell.length > MAX_SHORT_TEXT)) return "wide";
  return cells.every((cell) => typeof cell !== "string") ? "number" : undefined;
}

/** Formats a cell. A number without a unit may be an id, such as a process id, so it is neither scaled nor grouped. */
export function formatCell(cell: unknown, unit: string): string {
  if (typeof cell !== "number") return String(cell ?? "") || "–";
  return unit ? formatValue(cell, unit === "%" ? "percent" : unit) : String(Math.round(cell * 100) / 100);
}
