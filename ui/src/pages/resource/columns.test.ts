import { expect, test } from "vitest";
import { metricTitle } from "../../base/titles";
import { columnKind, formatCell } from "./columns";

test("cells are formatted by unit, and columns are laid out by their contents", () => {
  const units = { total: "ms", size: "bytes", used: "%", pid: "", rows: "", lag: "s", database: "", statement: "" };
  const columns = Object.entries(units).map(([name, unit]) => ({ name, unit }));
  const row = [1260, 5 * 2 ** 30, 41.26, 123456, 123456, null, "shop", "BEGIN"];
  const formatted = columns.map((column, n) => formatCell(row[n], column));
  expect(formatted).toEqual(["1.26 s", "5 GiB", "41.3 %", "123456", "123,456", "–", "shop", "BEGIN"]);
  expect(formatCell(0.0000324, { name: "used", unit: "%" })).toBe("< 0.01 %");
  const table = { name: "", title: "", columns, rows: [row, row.map(() => null)] };
  expect([3, 6, 7].map((n) => columnKind(table, n))).toEqual(["number", undefined, "wide"]);
  expect(columnKind({ ...table, rows: [["x".repeat(100)]] }, 0)).toBe("wide");
});

test("a metric of a file system is titled with its mount point, unless that is ambiguous", () => {
  const columns = ["mount_point", "metric"].map((name) => ({ name, unit: "" }));
  const rows = ["/", "/a/b", "/a_b"].map((point) => [point, `disk_usage_percent:${point.replaceAll("/", "_")}`]);
  const title = (metric: string) => metricTitle(metric, [{ name: "", title: "", columns, rows }]);
  expect(title("inodes_usage_percent:_")).toBe("Inode usage of /");
  expect(metricTitle("disk_usage_percent:_srv")).toBe("Disk usage of /srv");
  expect(["disk_usage_percent:_a_b", "disk_latency_ms:sda"].map(title)).toEqual([
    "Disk usage: a b",
    "Disk latency: sda",
  ]);
});
