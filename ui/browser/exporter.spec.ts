// The check form turns the URL of an exporter into a scrape job.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "@playwright/test";
import { test } from "./nodes";
import { pageProblems } from "./problems";

test("the URL of an exporter becomes a scrape job with its profile", async ({ start, page }) => {
  const exporter = createServer((_, response) => response.end("nginx_up 1\n")).unref();
  await once(exporter.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(exporter.address() as AddressInfo).port}/metrics`;
  const [node] = await start(1, { targets: { allow: ["127.0.0.1"] } });
  const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
  await page.goto(`${node.url}/ui/resources`);
  await page.getByRole("link", { name: "Add check" }).first().click();
  await page.getByLabel("URL or address").fill(url);
  await page.getByLabel("Scrape this exporter").uncheck();
  await expect(page.getByText("Expected result")).toBeVisible();
  await page.getByLabel("Scrape this exporter").check();
  await page.getByLabel("Name", { exact: true }).fill("proxy");
  await click("Test");
  await expect(page.getByText("Recognized nginx")).toBeVisible();
  expect(await pageProblems(page)).toEqual([]);
  await click("Save");
  await expect(page.getByRole("cell", { name: url })).toBeVisible();

  await click("Edit scrape job proxy");
  await page.getByLabel("Or these resources").fill("role=proxy");
  await page.getByLabel("Their port").fill("9113");
  await click("Save");
  await expect(page.getByRole("dialog")).toBeHidden();
  expect(await node.request("GET", "/api/v1/scrape-jobs/proxy")).toMatchObject({
    profile: "nginx",
    resource_sd_configs: [{ selector: "role=proxy", port: 9113 }],
  });
  exporter.close();
});
