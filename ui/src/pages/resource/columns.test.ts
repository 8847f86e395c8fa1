import { expect, test } from "vitest";
import { columnKind, formatCell } from "./columns";

test("cells are formatted by unit, and columns are laid out by their values", () => {
  const row = [1260, 5 * 2 ** 30, 41.26, 123456, null, "shop", "SELECT * FROM orders WHERE customer_id = $1"];
  const units = ["ms", "bytes", "%", "", "s", ""];
  const formatted = units.map((unit, n) => formatCell(row[n], unit));
  expect(formatted).toEqual(["1.26 s", "5 GiB", "41.3 %", "123456", "–", "shop"]);
  const table = { name: "", title: "", columns: [], rows: [row, row.map(() => null)] };
  expect([3, 5, 6].map((n) => columnKind(table, n))).toEqual(["number", undefined, "wide"]);
});
