// From a noisy fault in the incident statistics to its adjustment.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "@playwright/test";
import { test } from "./nodes";
import { pageProblems } from "./problems";

test("the statistics of a week list a fault's pages, and open its adjustment", async ({ start, page }) => {
  const server = createServer((request, response) => request.resume().on("end", () => response.end()));
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const webhook_configs = [{ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/` }];
  const alerts = { route: { receiver: "ops", group_wait: "1s" }, receivers: [{ name: "ops", webhook_configs }] };
  const [node] = await start(1, { alerts });
  const thresholds = { disk_usage_percent: { critical: 95, for: "0s" } };
  await node.declare("service:mail", { thresholds, labels: { team: "shop" } });
  await node.report("service:mail", "ok", undefined, { disk_usage_percent: 97 });
  const noisy = { kind: "fault", name: "disk_usage_percent", resource_id: "service:mail", pages: 1 };
  await expect
    .poll(async () => (await node.request("GET", "/api/v1/incidents/statistics?since=7d")).items)
    .toMatchObject([{ team: "shop", noisiest_alerts: [noisy] }]);

  await page.goto(`${node.url}/ui/alerts/statistics`);
  await page.getByLabel("Time range").selectOption("Last 7 days");
  const row = page.getByRole("row", { name: "Disk usage on service:mail" });
  await expect(row.locator('[data-name="Pages"]')).toHaveText("1");
  expect(await pageProblems(page)).toEqual([]);
  await row.getByRole("button", { name: "Adjust" }).click();
  await expect(page.getByLabel("Critical above")).toHaveValue("95");
});
