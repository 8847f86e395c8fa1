import { expect, test } from "vitest";
import { decodeText, importDashboard } from "./grafana";
import { TEMPLATES } from "./templates";

const file = {
  title: "Küche",
  __inputs: [{ name: "VAR_JOB", value: "node" }],
  templating: {
    list: [
      { name: "source", type: "datasource" },
      { name: "job", type: "constant", query: "$\u007bVAR_JOB}", hide: 2 },
      { name: "host", type: "query", query: { query: "label_values(host)" }, includeAll: true, allValue: ".+" },
      { name: "disk", type: "custom", query: "sda,sdb", multi: true, current: { value: ["sda", "sdb"] } },
      { name: "step", type: "interval", query: "1m", auto: true, current: { value: "$__auto_interval_step" } },
      { name: "filters", type: "adhoc" },
    ],
  },
  panels: [
    {
      ...{ type: "timeseries", title: "Reads", gridPos: { w: 8 }, fieldConfig: { defaults: { unit: "Bps" } } },
      targets: [
        { expr: 'rate(read{job="$job",host="[[host]]",disk!="$disk"}[$__rate_interval])', legendFormat: "__auto" },
        { expr: "up", hide: true },
      ],
    },
    {
      type: "row",
      collapsed: true,
      panels: [{ type: "gauge", title: "Up", targets: [{ expr: "up" }] }, { type: "geomap", title: "Map" }, null],
    },
  ],
};

test("supported panels are imported, and skipped ones are reported", () => {
  const { board, notes } = importDashboard(JSON.stringify({ dashboard: file }));
  const expr = 'rate(read{job="$job",host="[[host]]",disk!="$disk"}[$__rate_interval])';
  expect(board.panels).toMatchObject([
    { kind: "line", width: 4, unit: "Bps", queries: [{ expr, legend: "" }] },
    { kind: "row", collapsed: true },
    { kind: "stat" },
  ]);
  expect(notes.join(" ")).toMatch(/“Map” was skipped.*geomap.*filters was skipped.*adhoc/);
});

test("heatmaps keep the unit of their buckets, and those of plain values become lines", () => {
  const heatmap = { type: "heatmap", targets: [{ expr: "latency_bucket" }] };
  const panels = [
    { ...heatmap, options: { calculate: false, yAxis: { unit: "s" } }, fieldConfig: { defaults: { unit: "ops" } } },
    { ...heatmap, dataFormat: "tsbuckets", yAxis: { format: "bytes" } },
    { ...heatmap, title: "Load", options: { calculate: true } },
  ];
  const { board, notes } = importDashboard(JSON.stringify({ panels }));
  expect(board.panels).toMatchObject([
    { kind: "heatmap", unit: "s" },
    { kind: "heatmap", unit: "bytes" },
    { kind: "line" },
  ]);
  expect(notes).toEqual([expect.stringContaining("“Load” is shown as lines")]);
  expect(importDashboard(JSON.stringify(board)).board).toEqual(board);
});

test("variables are kept", () => {
  expect(importDashboard(JSON.stringify(file)).board.variables).toMatchObject([
    { name: "job", kind: "constant", query: "node", hidden: true },
    { name: "host", query: "label_values(host)", include_all: true, all_value: ".+" },
    { name: "disk", multi: true, selected: ["sda", "sdb"] },
    { name: "step", query: "auto,1m", selected: ["auto"] },
  ]);
});

test("the settings of auto, and variables with only saved values, are kept", () => {
  const options = [{ text: "All", value: "*" }, { text: "Both", value: "a,b" }, { value: 5 }];
  const list = [
    { name: "a", type: "interval", query: "1h", auto: true, auto_count: 12, auto_min: "2h" },
    { name: "b", type: "custom", includeAll: true, options },
    { name: "c", type: "interval", auto: true, options: [{ value: "$__auto_interval" }, { value: "2m" }] },
    { name: "d", type: "constant", current: { value: "eu" } },
  ];
  const { variables = [] } = importDashboard(JSON.stringify({ panels: [], templating: { list } })).board;
  expect(variables.map(({ query }) => query)).toEqual(["auto/12/7200s,1h", "Both : a\\,b,5", "auto,2m", "eu"]);
});

test("panels are ordered by position, and saved copies of repeated panels are dropped", () => {
  const panel = (title: string, y: number, more = {}) => ({ type: "text", title, gridPos: { y }, ...more });
  const panels = [panel("c", 9, { repeat: "host" }), panel("copy", 9, { repeatPanelId: 1 }), panel("a", 0)];
  const rows = [{ title: "old row", collapse: true, panels: [panel("d", 0)] }];
  expect(importDashboard(JSON.stringify({ panels, rows })).board.panels).toMatchObject([
    { title: "a" },
    { title: "c", repeat: "host" },
    { title: "old row", collapsed: true },
    { title: "d" },
  ]);
});

test("an exported dashboard is imported unchanged", () => {
  const { board } = importDashboard(JSON.stringify(file));
  expect(importDashboard(JSON.stringify(board)).board).toEqual(board);
  for (const { title, panels } of Object.values(TEMPLATES)) {
    expect(importDashboard(JSON.stringify({ title, panels })).board).toMatchObject({ title, panels });
  }
});

test("common encodings are decoded, and invalid files are rejected with a reason", () => {
  const json = JSON.stringify(file);
  const wide = Buffer.from(`\ufeff${json}`, "utf16le");
  const saved = [
    Buffer.from(`\ufeff${json}`),
    Buffer.from(json, "latin1"),
    wide,
    wide.subarray(2),
    Buffer.from(wide).swap16(),
  ];
  for (const bytes of saved) expect(importDashboard(decodeText(bytes)).board.title).toBe("Küche");
  expect(() => importDashboard("title: x")).toThrow("The file is not valid JSON");
  for (const other of ["null", "[]", '{"spec": {"elements": {}}}'])
    expect(() => importDashboard(other)).toThrow("classic model");
});
