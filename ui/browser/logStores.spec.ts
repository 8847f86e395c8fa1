// A rule on a log store, from its form to the lines of its incident.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "@playwright/test";
import { test } from "./nodes";
import { pageProblems } from "./problems";

const LINE = "<b>coupon</b> failed";

test("a log rule is previewed and saved, and its incident shows the lines as text", async ({ start, page }) => {
  const responses: Record<string, object> = {
    stats_query: { data: { resultType: "vector", result: [{ metric: { app: "cart" }, value: [1, "7"] }] } },
    stats_query_range: { data: { resultType: "matrix", result: [] } },
    query: { _time: new Date().toISOString(), _msg: LINE },
  };
  const store = createServer((request, response) => {
    response.end(JSON.stringify(responses[request.url?.split("/").pop() ?? ""]));
  });
  await once(store.listen(0, "127.0.0.1").unref(), "listening");
  const url = `http://127.0.0.1:${(store.address() as AddressInfo).port}`;
  const [node] = await start(1, {
    history: { log_stores: [{ name: "main", type: "vlogs", url }] },
    alerts: { evaluation_interval: "1s" },
  });

  await page.goto(`${node.url}/ui/rules/edit`);
  await page.getByLabel("Data source").selectOption("main");
  await page.getByLabel("Name", { exact: true }).fill("Errors");
  await page.getByRole("textbox", { name: "Query" }).fill("error | stats by (app) count()");
  await page.getByLabel("Must last for", { exact: true }).fill("0s");
  await expect(page.getByText("1 alert now")).toBeVisible();
  await page.getByRole("button", { name: "Save" }).click();
  await expect.poll(() => node.request("GET", "/api/v1/incidents")).toHaveLength(1);

  await page.goto(`${node.url}/ui/incidents/1`);
  await expect(page.getByText(LINE)).toBeVisible();
  await expect(page.getByRole("figure")).toBeVisible();
  expect(await pageProblems(page)).toEqual([]);

  store.close().closeAllConnections();
  await page.getByLabel("Lines to show").selectOption("start");
  await expect(page.getByText("Cannot read the log store main")).toBeVisible();
});
