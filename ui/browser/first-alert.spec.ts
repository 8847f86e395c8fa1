// The path from an empty node to an acknowledged alert. Set SCREENSHOTS to a directory to save an image of each step.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect } from "@playwright/test";
import { test } from "./nodes";
import { pageProblems } from "./problems";

test("the first steps lead from an empty node to an acknowledged alert", async ({ start, page }) => {
  const messages: unknown[] = [];
  let siteStatus = 200;
  const server = createServer(async (request, response) => {
    if (request.url === "/hook") messages.push(JSON.parse(await text(request)));
    else response.statusCode = siteStatus;
    response.end();
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const [node] = await start(1, { cluster: { shards: 1 }, defaults: { interval: "2s", timeout: "2s" } });

  const totals = { clicks: 0, fields: 0, inspectionMs: 0 };
  const click = (role: "button" | "link", name: string) => {
    totals.clicks++;
    return page.getByRole(role, { name, exact: true }).first().click();
  };
  const fill = (label: string | RegExp, value: string) => {
    totals.fields++;
    return page.getByLabel(label, { exact: true }).fill(value);
  };
  const inspect = async (step: string) => {
    const [began, directory] = [performance.now(), process.env.SCREENSHOTS];
    for (const width of [360, 1440]) {
      await page.setViewportSize({ width, height: 900 });
      // Charts follow a resize only in a later frame.
      await expect.poll(() => pageProblems(page), `${step} at ${width} px`).toEqual([]);
      if (directory) await page.screenshot({ path: join(directory, `${step}-${width}.png`), fullPage: true });
    }
    totals.inspectionMs += performance.now() - began;
  };
  const nextStep = page.locator('[aria-current="step"]');

  const began = performance.now();
  await page.goto(node.url);
  await expect(nextStep).toContainText("Add a check");
  await inspect("1-empty");
  await click("link", "Add a check");
  await fill("URL or address", origin);
  await fill("Name", "shop");
  await click("button", "Test");
  await expect(page.locator(".test-result")).toContainText("Healthy");
  await inspect("2-check");
  await click("button", "Save");
  await expect(page.getByRole("region", { name: "Summary" })).toContainText("Healthy");
  await inspect("3-resource");

  await click("link", "Overview");
  await expect(nextStep).toContainText("Add a receiver");
  await click("link", "Add a receiver");
  await click("button", "Add receiver");
  await fill(/^URL$/i, `${origin}/hook`);
  await click("button", "Save");
  await click("button", "Send test to webhook");
  await expect(page.getByRole("row", { name: /webhook/ })).toContainText(/Sent .* ago/);
  expect(messages).toHaveLength(1);
  await inspect("4-receiver");

  await click("link", "Overview");
  siteStatus = 503;
  await expect
    .poll(() => messages[1])
    .toMatchObject({ status: "firing", commonLabels: { resource_id: "endpoint:shop" } });
  await click("button", "Acknowledge shop");
  await fill(/^Your name/, "operator");
  await click("button", "Continue");
  await expect(page.getByText("Acknowledged by operator")).toBeVisible();
  await expect(nextStep).toHaveCount(0);
  await inspect("5-acknowledged");

  const seconds = Math.round((performance.now() - began - totals.inspectionMs) / 1000);
  console.log(`first alert: ${totals.clicks} clicks, ${totals.fields} fields, ${seconds} seconds at a 2 s interval`);
  server.close();
});
