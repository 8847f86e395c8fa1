import { expect } from "@playwright/test";
import { pageProblems } from "../problems";
import { test } from "./fixture";

const EXPR = "bellwether_resource_open_carts";
const DASHBOARD = "/api/v1/dashboards/team-shop-sales";

test("chart a metric", async ({ cluster: { node }, operator, page }) => {
  await node.declare("service:carts", { name: "Warenkörbe", labels: { team: "shop" } });
  await node.report("service:carts", "ok", undefined, { open_carts: 42 });

  await operator.open("Metrics", "Explore");
  await operator.fill("PromQL", EXPR);
  // A chart ends at a multiple of its step, so the sample must be one step old to appear at once.
  const stored = `/api/v1/query?query=${EXPR} offset 15s`;
  await expect.poll(async () => (await node.request("GET", stored)).data.result, { timeout: 60_000 }).toHaveLength(1);
  await operator.click("Add to dashboard");
  await operator.fill("Title", "Open carts");
  await operator.fill("Dashboard title", "Sales");
  await expect(page.getByRole("region", { name: "Preview" })).toContainText("Warenkörbe42");
  expect(await pageProblems(page)).toEqual([]);
  await operator.click("Add");

  await expect(page.getByRole("heading", { name: "Sales", level: 1 })).toBeVisible();
  await expect(page.getByRole("figure")).toContainText("Warenkörbe42");
  expect(await node.request("GET", DASHBOARD)).toMatchObject({
    scope: "team=shop",
    panels: [{ title: "Open carts", kind: "line", queries: [{ expr: EXPR }] }],
  });
});
