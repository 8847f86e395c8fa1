// A profile of the node's own metrics: its limits, its resource and its dashboard.

import { expect } from "@playwright/test";
import { test } from "./nodes";
import { pageProblems } from "./problems";

const RULE = { name: "size", expr: "scrape_samples_scraped", warning: "> $samples" };
const PROFILE = {
  name: "page",
  match: ["up"],
  limits: { samples: 1e9 },
  resources: [{ kind: "page", discover: "up", rules: [{ ...RULE, reason: "it is long", remedy: "Drop series." }] }],
  dashboard: { title: "Page", panels: [{ title: "Samples", kind: "stat", queries: [{ expr: RULE.expr }] }] },
};

test("a lowered limit shows the remedy on the resource, which links to its dashboard", async ({ start, page }) => {
  const [node] = await start(1, { profiles: [PROFILE] });
  const { host } = new URL(node.url);
  const job = { profile: "page", scrape_interval: "1s", static_configs: [{ targets: [host] }] };
  await node.request("PUT", "/api/v1/scrape-jobs/own", job);
  await page.goto(`${node.url}/ui/profiles`);
  await expect(page.getByRole("cell", { name: "HAProxy", exact: true })).toBeVisible();
  await page.getByRole("button", { name: "Add profile" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Name").fill("strict");
  await dialog.getByLabel("Profile to adjust").selectOption("page");
  await dialog.getByLabel("samples").fill("1");
  expect(await pageProblems(page)).toEqual([]);
  await dialog.getByRole("button", { name: "Save" }).click();
  await expect(page.getByText("Adjusts page, samples 1")).toBeVisible();

  const id = `page:page:own:${host}`;
  await expect(async () => {
    const resource = await node.request("GET", `/api/v1/infrastructure/resources/${id}`);
    expect(resource).toMatchObject({ health_status: "WARNING" });
  }).toPass();
  await page.goto(`${node.url}/ui/resources/${id}`);
  await expect(page.getByText("is long. Drop series").first()).toBeVisible();
  await page.getByRole("link", { name: "Page dashboard" }).click();
  await expect(page.getByRole("heading", { name: "Samples" })).toBeVisible();
});
