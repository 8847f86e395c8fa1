import { expect, test } from "vitest";
import type { Line } from "../lines";
import { linksOf, thinOut } from "./exemplars";
import { reduce, valueAtEnd, valueNear } from "./reduce";
import { select, shownNames } from "./selection";
import { scaleKeys, stackSeries, type Values } from "./stack";
import { applyStyle, display, type Style } from "./style";

const NORMAL: Style = { stack: "normal" };
const tops = (...series: [Style, ...Values][]) => {
  const values = series.map(([, ...own]) => own);
  const styles = series.map(([style]) => style);
  return stackSeries([0, 1, 2], values, styles).map(({ top }) => top.join());
};

test("a gap in a stack stays a gap, and lowers the series above it", () => {
  expect(tops([NORMAL, 60, null, 60], [NORMAL, 40, 40, 40])).toEqual(["60,,60", "100,40,100"]);
});

test("a gap lasts until the next sample", () => {
  expect(stackSeries([0, 1, 2, 3], [[1, null, undefined, 1]], [{}])).toEqual([{ top: [1, null, null, 1] }]);
});

test("a connected series has no gap, and supports the stack there", () => {
  expect(stackSeries([0, 1, 2], [[1, null, 3]], [{ connect_gaps: true }])[0]?.top).toEqual([1, undefined, 3]);
  expect(tops([{ ...NORMAL, connect_gaps: true }, 10, null, 30], [NORMAL, 1, 1, 1])).toEqual(["10,20,30", "11,21,31"]);
});

test("a series with a longer step supports the stack between its samples", () => {
  expect(tops([NORMAL, 10, undefined, 30], [NORMAL, 1, 1, 1])).toEqual(["10,20,30", "11,21,31"]);
});

test("groups, axes and directions have their own stacks", () => {
  const others: Style[] = [{ stack_group: "b" }, { axis: "right" }, { negative: true }, { stack: "none" }, {}];
  const series = others.map((style): [Style, number] => [{ ...NORMAL, ...style }, 2]);
  expect(tops([NORMAL, 1], ...series)).toEqual(["1", "2", "2", "-2", "2", "3"]);
});

test("a percent stack ends at 1 unless it is empty", () => {
  const percent: Style = { stack: "percent" };
  expect(tops([percent, 1, 0], [percent, 3, 0])).toEqual(["0.25,0", "1,0"]);
});

test("a logarithmic axis omits what it cannot show", () => {
  expect(tops([{ log: true }, 0, -1, 5])).toEqual([",,5"]);
});

test("series with different units do not share a scale", () => {
  expect(scaleKeys([{ unit: "s" }, { unit: "bytes" }, { unit: "s" }])).toEqual(["y", "left bytes", "y"]);
});

test("overrides apply in order, and see earlier names", () => {
  const overrides = [
    { query: "B", style: { name: "{{device}} out" } },
    { regex: "(?i)OUT$", style: { negative: true } },
    { name: "sent", style: { fill: 0 } },
    { name: "sent", query: "A", style: { hidden: true } },
    { regex: "(", style: { hidden: true } },
  ];
  const subject = { name: "sent", query: "B", labels: { device: "eth0" } };
  const { name, style } = applyStyle(subject, { style: { fill: 20 }, overrides });
  expect([name, style.negative, style.fill, style.hidden]).toEqual(["eth0 out", true, 0, undefined]);
});

test("a mapping takes precedence over thresholds, which need no order", () => {
  const style: Style = {
    thresholds: [{ value: 90, color: "red" }, { color: "green" }],
    mappings: [{ value: "0", text: "Down", color: "gray" }],
    no_value: "N/A",
  };
  expect([0, 89, 90, Number.NaN].map((value) => display(value, style))).toEqual([
    { text: "Down", color: "gray" },
    { text: "89", color: "green" },
    { text: "90", color: "red" },
    { text: "N/A" },
  ]);
});

test("a series that has ended has a last value, but no current one", () => {
  const points = [4, Number.NaN, 2].map((value, n): [number, number] => [10 * n, value]);
  const line: Line = { name: "", points, maxGap: 15 };
  expect([reduce(points, "last"), reduce(points, "mean"), reduce(points, "diff")]).toEqual([2, 3, -2]);
  expect([valueAtEnd(line, 25_000), valueAtEnd(line, 100_000)]).toEqual([2, undefined]);
  expect([valueNear(line, 3), valueNear(line, 30)]).toEqual([4, undefined]);
});

test("the highest of adjacent exemplars is marked, with the links that it has labels for", () => {
  const at = (time: number, value: number) => ({ time, value, labels: { id: "a/b" }, seriesLabels: {} });
  expect(thinOut([at(1, 1), at(2, 5), at(900, 9)], { from: 0, to: 600_000 })).toEqual([at(2, 5)]);
  const links = ["id", "span"].map((name) => ({ name, url: `https://t.example/\${${name}}` }));
  expect(linksOf(at(1, 1), links)).toEqual([{ name: "id", url: "https://t.example/a%2Fb" }]);
});

test("a click in the legend isolates a series, and with a modifier toggles it", () => {
  const all = ["a", "b", "c"];
  expect(select([], all, "b", false)).toEqual(["b"]);
  expect(select(["b"], all, "b", false)).toEqual([]);
  expect(select(["b"], all, "c", true)).toEqual(["b", "c"]);
  expect(select([], all, "a", true)).toEqual(["b", "c"]);
  expect(select(["b", "c"], all, "a", true)).toEqual([]);
  expect(shownNames(["gone"], all)).toEqual(all);
});
