// Objects on the configuration page, and objects that a file owns.

import { expect } from "@playwright/test";
import { test } from "./nodes";
import { pageProblems } from "./problems";

test("an admin edits and exports the API's objects, and only views those of a file", async ({ start, page }) => {
  const [node] = await start(1, {
    alerts: { objectives: [{ name: "fixed", target_percent: 99 }] },
    dashboards: [{ name: "fixed", title: "Fixed" }],
  });
  const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const dialog = page.getByRole("dialog");
  await page.goto(`${node.url}/ui/cluster`);
  await page.getByRole("link", { name: "Configuration" }).click();
  await expect(page.getByText("Runs this version", { exact: true })).toBeVisible();
  await expect(page.getByRole("row", { name: /fixed/ })).toHaveText(/Configuration.*node\.yaml.*View…$/);

  await click("Add rule group…");
  await dialog.getByLabel("Name").fill("shop");
  await click("Save");
  await click("Edit rule group shop");
  const group = { rules: [{ record: "one", expr: "vector(1)" }] };
  await dialog.getByLabel("Settings").fill(JSON.stringify({ ...group, interval: "soon" }));
  await click("Save");
  await expect(dialog.getByRole("status")).toContainText("/interval: ");
  expect(await pageProblems(page)).toEqual([]);
  await node.request("PUT", "/api/v1/rule-groups/shop", group);
  await click("Save");
  await expect(dialog).toContainText("Someone else changed");
  await click("Close");

  await click("Add secret…");
  await dialog.getByLabel("Name").fill("token");
  await dialog.getByLabel("Value").fill("key-of-the-test");
  await dialog.getByLabel("Origins").fill(node.url);
  await click("Save");
  await expect(page.getByRole("row", { name: /token/ })).toContainText("API");
  expect(await pageProblems(page)).toEqual([]);
  if (process.env.SCREENSHOT) await page.screenshot({ path: process.env.SCREENSHOT, fullPage: true });

  await click("Export as a file…");
  await expect(dialog.getByLabel("YAML")).toHaveValue(/vector\(1\)/);
  await Promise.all([page.waitForEvent("download"), click("Download")]);
  await click("Close");
  await click("Delete rule group shop");
  await click("Delete");
  await expect(page.getByText("No rule groups.")).toBeVisible();

  await page.goto(`${node.url}/ui/dashboards/fixed`);
  await expect(page.getByText("This dashboard is read-only")).toContainText("node.yaml");
  await expect(page.getByRole("button", { name: "Edit" })).toHaveCount(0);
});
