import { expect, test } from "vitest";
import { arrange } from "./grid";
import { columnsOf, joinRows, MAX_ROWS, type QueryValues, sortRows } from "./join";
import type { Panel } from "./model";
import { gaugeScale, queryId, requestsOf, withNewQuery, withoutQuery } from "./queries";

const PANEL: Panel = { title: "", kind: "stat", width: 6, queries: [{ expr: "a" }, { expr: "b" }] };

test("panels move up, and the copies of a repeated one push later panels down", () => {
  const placed = arrange([
    { position: { x: 0, y: 60, w: 24, h: 2 }, copies: ["last"] },
    { position: { x: 0, y: 50, w: 12, h: 4 }, copies: ["a", "b", "c"] },
  ]);
  expect(placed.map(({ copy, x, y }) => `${copy} ${x} ${y}`)).toEqual(["a 0 0", "b 12 0", "c 0 4", "last 0 8"]);
});

const query = (id: string, ...series: [Record<string, string>, number][]): QueryValues => ({
  id,
  series: series.map(([labels, value]) => ({ labels, value })),
});

test("a table joins on shared labels, and loses no series", () => {
  const queries = [
    query("A", [{ __name__: "cpu", pod: "a" }, 1], [{ __name__: "cpu", pod: "b" }, 2]),
    query("B", [{ pod: "a", disk: "x" }, 10], [{ pod: "a", disk: "y" }, 20], [{ pod: "c", disk: "x" }, 30]),
    query("C"),
  ];
  const overrides = [{ query: "A", style: { name: "CPU" } }];
  const columns = columnsOf(queries, { order: ["pod", "CPU"] }, { style: { unit: "s" }, overrides });
  expect(columns.map(({ name }) => name)).toEqual(["pod", "CPU", "disk", "Value #B", "Value #C"]);
  expect(columns.map(({ style }) => style.unit)).toEqual([undefined, "s", undefined, "s", "s"]);
  const rows = columns.slice(1, 2).flatMap((cpu) => sortRows(joinRows(queries, {}), cpu, true));
  const cells = rows.map((row) => columns.map(({ cell }) => cell(row)).join());
  expect(cells).toEqual(["b,2,,,", "a,1,x,10,", "a,1,y,20,", "c,,x,30,"]);
});

test("a join that multiplies rows is bounded", () => {
  const many = { id: "", series: Array.from({ length: 100 }, (_, n) => ({ labels: { n: `${n}` }, value: n })) };
  expect(joinRows([many, many, many], { join: ["job"] })).toHaveLength(MAX_ROWS + 1);
});

test("a reducer needs the whole range, except of an instant query", () => {
  const queries = [
    { expr: "a", min_step: "$step" },
    { expr: "b", instant: true },
  ];
  const scope = new Map([["step", { values: ["2m"], text: "2m", isLiteral: true }]]);
  expect(requestsOf({ ...PANEL, queries, reduce: "max" }, scope)).toMatchObject([
    { id: "A", points: 240, minStep: 120 },
    { id: "B", points: 1, minStep: 0 },
  ]);
});

test("removing and adding queries does not redirect an override", () => {
  const left = withoutQuery({ ...PANEL, overrides: [{ query: "B", style: {} }] }, 0);
  expect(withNewQuery(left).map(queryId)).toEqual(["B", "C"]);
  expect(withoutQuery(PANEL, 0)).toEqual([{ expr: "b" }]);
});

test("a gauge ends at its maximum, at 100 % or at the highest value", () => {
  const styles = [{ min: 10, max: 20 }, { unit: "percent" }, {}];
  expect(styles.map((style) => gaugeScale(style, [25, 50])(25))).toEqual([1, 0.25, 0.5]);
});
