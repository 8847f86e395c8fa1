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

test("common panels are kept, and the rest is named", () => {
  const { board, notes } = importDashboard(JSON.stringify({ dashboard: file }));
  const expr = 'rate(read{job="node",host=~".*",disk!~"(sda|sdb)"}[$__rate_interval])';
  expect(board.panels).toMatchObject([
    { kind: "line", width: 4, unit: "Bps", queries: [{ expr, legend: "" }] },
    { kind: "stat" },
  ]);
  expect(notes.join(" ")).toMatch(/“Map” was skipped.*geomap.*job is replaced with node/);
});

test("what is exported here is imported as it was", () => {
  for (const { title, panels } of Object.values(TEMPLATES)) {
    expect(importDashboard(JSON.stringify({ title, panels })).board).toMatchObject({ title, panels });
  }
});

test("a file is read as editors save it, or the message says why not", () => {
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
