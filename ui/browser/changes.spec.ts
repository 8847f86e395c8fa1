// Recording, marking and deleting a change.

import { expect } from "@playwright/test";
import { test } from "./nodes";
import { pageProblems } from "./problems";

const TITLE = "Deploy <b>shop</b> 1.4.2";

test("a recorded change is marked on the charts of its resources, and can be deleted", async ({ start, page }) => {
  const [node] = await start();
  await node.declare("service:shop", { labels: { team: "shop" } });
  const observation = { outcome: "ok", metrics: { queue_length: 3 } };
  await node.request("POST", "/api/v1/infrastructure/resources/service:shop/observations", observation);
  await node.request("POST", "/api/v1/changes", { title: "Deploy bank", selector: "team=bank" });

  await page.goto(`${node.url}/ui/analysis/changes`);
  await page.getByRole("button", { name: "Record change" }).click();
  await page.getByLabel("Resources with these labels").first().fill("team=shop");
  await page.getByLabel("Title").fill(TITLE);
  await page.getByLabel("Title").press("Enter");
  await expect(page.getByRole("button", { name: `Delete ${TITLE}` })).toBeVisible();

  await page.goto(`${node.url}/ui/resources/service:shop`);
  const chart = page.locator(".chart").first();
  await expect(chart).toContainText(TITLE);
  await expect(chart.locator(".change-marker")).toHaveCount(1);
  expect(await pageProblems(page)).toEqual([]);

  await chart.getByRole("link", { name: "1 change" }).click();
  await page.getByRole("button", { name: `Delete ${TITLE}` }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await expect(page.getByText("None recorded.")).toBeVisible();
});
