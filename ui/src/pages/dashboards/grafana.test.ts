import { expect, test } from "vitest";
import { decodeText, importDashboard } from "./grafana";
import { TEMPLATES } from "./templates";

const file = {
  title: "Küche",
  templating: {
    list: [
      { name: "job", current: { value: "node" } },
      { name: "host", current: { value: ["$__all"] } },
      { name: "disk", current: { value: ["sda", "sdb"] } },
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
      panels: [{ type: "gauge", title: "Up", targets: [{ expr: "up" }] }, { type: "geomap", title: "Map" }, null],
    },
  ],
};

test("supported panels are imported, and skipped ones are reported", () => {
  const { board, notes } = importDashboard(JSON.stringify({ dashboard: file }));
  const expr = 'rate(read{job="node",host=~".*",disk!~"(sda|sdb)"}[$__rate_interval])';
  expect(board.panels).toMatchObject([
    { kind: "line", width: 4, unit: "Bps", queries: [{ expr, legend: "" }] },
    { kind: "stat" },
  ]);
  expect(notes.join(" ")).toMatch(/“Map” was skipped.*geomap.*job is replaced with node/);
});

test("an exported dashboard is imported unchanged", () => {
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
