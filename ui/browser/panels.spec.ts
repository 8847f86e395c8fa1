// The styles of panels, and their form.

import { expect } from "@playwright/test";
import { test } from "./nodes";

const STYLE = { stack: "normal", fill: 40, axis_label: "Load" };
const OVERRIDES = [{ query: "B", style: { name: "system" } }];
const QUERIES = [{ expr: "vector(60)", legend: "user" }, { expr: "vector(40)" }];
const PANELS = [
  {
    ...{ title: "CPU", kind: "line", unit: "percent", position: { x: 0, y: 0, w: 16, h: 8 } },
    ...{ style: STYLE, overrides: OVERRIDES, queries: QUERIES, notes: ["The time shift is not applied."] },
  },
  { title: "Both", kind: "table", position: { x: 16, y: 0, w: 8, h: 8 }, table: {}, queries: QUERIES },
];

test("a styled panel is drawn, and its form preserves the options that it does not show", async ({ start, page }) => {
  const [node] = await start();
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  await node.request("PUT", "/api/v1/dashboards/styled", { title: "Styled", panels: PANELS });
  await page.goto(`${node.url}/ui/dashboards/styled`);
  await expect(page.locator("figcaption")).toHaveText("user60 %system40 %");
  await expect(page.getByRole("cell")).toHaveText(["60", "40"]);
  await press("CPU differs from the original");
  await expect(page.getByRole("dialog")).toContainText("The time shift is not applied.");
  await press("Close");

  await press("Edit");
  await press("Edit panel CPU");
  await page.getByLabel("Stacking").selectOption("percent");
  await press("Apply");
  await press("Save");
  await expect
    .poll(async () => (await node.request("GET", "/api/v1/dashboards/styled")).panels[0])
    .toMatchObject({ style: { ...STYLE, stack: "percent" }, overrides: OVERRIDES });
});
