// A `log` check, from the form to its matching lines.

import { appendFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { test } from "./shop";

test("a pasted path becomes a log check, whose page shows the matching lines as text", async ({ start, page }) => {
  const file = test.info().outputPath("shop.log");
  appendFileSync(file, "ERROR old\nINFO old\n");
  const [node] = await start(1, { allow: { files: [file] }, defaults: { interval: "1s", timeout: "1s" } });
  await page.goto(`${node.url}/ui/resources`);
  await page.getByRole("link", { name: "Add check" }).first().click();
  await page.getByLabel("URL or address").fill(file);
  await page.getByLabel("Alert on lines that match").fill("ERROR");
  await page.getByRole("button", { name: "Test", exact: true }).click();
  await expect(page.getByText("1 matching line among the last 2")).toBeVisible();
  await page.getByRole("button", { name: "Save" }).click();
  await expect(page.getByRole("region", { name: "Summary" })).toContainText("Healthy");
  appendFileSync(file, "ERROR <b>declined</b> token=abc\n");
  await expect(page.getByText("ERROR <b>declined</b> token=***")).toBeVisible();
});
