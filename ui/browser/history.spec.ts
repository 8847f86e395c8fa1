// The recent history of a real HTTP check, the web app manifest, and concurrent saves of a dashboard.

import { expect } from "@playwright/test";
import { test } from "./nodes";
import { pageProblems } from "./problems";

test("the list and a resource's page show what is checked and how it responded", async ({ start, page }) => {
  const [node] = await start(1, { targets: { allow: ["127.0.0.1/32"] } });
  const url = `${node.url}/livez`;
  const site = { type: "ENDPOINT", name: "site", interval: "1s", check: { http: { url } } };
  await node.request("PUT", "/api/v1/infrastructure/resources/endpoint:site", site);
  const history = () => node.request("GET", "/api/v1/dashboard/metrics/endpoint:site");
  await expect.poll(history).toHaveProperty("series.status_code");

  await page.goto(`${node.url}/ui/resources`);
  const row = page.getByRole("row", { name: url });
  await expect(row.getByRole("img", { name: "Health history" })).toBeVisible();
  await expect(row.locator(".latency")).toHaveText(/\d m?s$/);
  await row.getByRole("link").click();
  await expect(page.getByText(`GET ${url} · every 1s · expects status 200-299`)).toBeVisible();
  await expect(page.getByRole("img", { name: "Response time over time" })).toBeVisible();
  await expect(page.getByRole("img", { name: "200 until" })).toBeVisible();
  await page.setViewportSize({ width: 360, height: 900 });
  expect(await pageProblems(page)).toEqual([]);

  const { errors, manifest } = await (await page.context().newCDPSession(page)).send("Page.getAppManifest");
  expect([errors, manifest.startUrl]).toEqual([[], `${node.url}/ui/`]);
  const icon = await fetch(manifest.icons?.[0]?.url ?? "");
  expect(icon.headers.get("content-type")).toBe("image/png");
});

test("of simultaneous saves of a dashboard on three nodes, exactly one succeeds", async ({ start }) => {
  const [nodes, path] = [await start(3), "/api/v1/dashboards/shop"];
  for (let round = 0; round < 5; round++) {
    let statuses: number[] = [];
    // An election makes the outcome of a save unknown, so such a round is repeated.
    await expect(async () => {
      await nodes[0].request("PUT", path, { title: `Round ${round}` });
      const tag = (await fetch(nodes[0].url + path)).headers.get("etag") ?? "";
      const headers = { "content-type": "application/json", "if-match": tag };
      const saves = nodes.map(({ url }) =>
        fetch(url + path, { method: "PUT", headers, body: JSON.stringify({ title: url }) }),
      );
      statuses = (await Promise.all(saves)).map(({ status }) => status);
      expect(statuses).not.toContain(503);
    }).toPass();
    expect(statuses.toSorted()).toEqual([200, 412, 412]);
    const winner = nodes[statuses.indexOf(200)];
    expect(await winner?.request("GET", path)).toMatchObject({ title: winner?.url });
  }
});
