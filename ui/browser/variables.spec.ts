// Variables and rows of an imported Grafana dashboard.

import { expect } from "@playwright/test";
import { test } from "./nodes";

const stat = (title: string, expr: string, more = {}) => ({
  type: "stat",
  title,
  targets: [{ expr, instant: true }],
  ...more,
});
const BOARD = {
  title: "Queues",
  templating: {
    list: [
      { type: "query", name: "site", label: "Site", query: "label_values(queue_depth, site)", sort: 1 },
      {
        ...{ type: "query", name: "queue", label: "Queue", multi: true, includeAll: true },
        query: { query: 'label_values(queue_depth{site="$site"}, queue)' },
      },
      { type: "textbox", name: "factor", query: "1" },
    ],
  },
  panels: [
    stat("Total", 'sum(queue_depth{site="$site",queue=~"$queue"}) * $factor'),
    {
      ...{ type: "row", title: "Details", collapsed: true },
      panels: [stat("Queue $queue", 'max(queue_depth{site="$site",queue="$queue"})', { repeat: "queue" })],
    },
  ],
};
/** Site, queue and depth. Without escaping, `a.b` would also match `a+b`. */
const SERIES = [
  ["east", "a.b", 1],
  ["east", "a+b", 10],
  ["east", "c", 100],
  ["west", "d", 7],
] as const;

test("an imported dashboard keeps its variables and rows", async ({ start, page }) => {
  const [node] = await start();
  const dataPoints = SERIES.map(([site, queue, asDouble]) => ({
    ...{ asDouble, timeUnixNano: `${Date.now() - 10_000}000000` },
    attributes: Object.entries({ site, queue }).map(([key, stringValue]) => ({ key, value: { stringValue } })),
  }));
  const metrics = [{ name: "queue_depth", gauge: { dataPoints } }];
  await node.request("POST", "/api/v1/otlp/v1/metrics", { resourceMetrics: [{ scopeMetrics: [{ metrics }] }] });
  await expect
    .poll(async () => (await node.request("GET", "/api/v1/query?query=queue_depth")).data.result)
    .toHaveLength(SERIES.length);
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const value = (name: string) =>
    page.locator(".card", { has: page.getByRole("heading", { name, exact: true }) }).locator(".stat");
  const requests: string[] = [];
  page.on("request", (request) => requests.push(request.url()));

  await page.goto(`${node.url}/ui/dashboards`);
  await press("Import dashboard");
  const file = { name: "queues.json", mimeType: "application/json", buffer: Buffer.from(JSON.stringify(BOARD)) };
  await page.getByLabel("Dashboard JSON file").setInputFiles(file);
  await expect(page.getByText("has 2 panels")).toBeVisible();
  await press("Import");
  await expect(value("Total")).toHaveText("111");
  await press("Queue All");
  await page.getByRole("checkbox", { name: "a.b" }).check();
  await expect(value("Total")).toHaveText("1");
  await page.getByRole("checkbox", { name: "c", exact: true }).check();
  await page.keyboard.press("Escape");
  await page.getByLabel("factor").fill("2");
  await page.keyboard.press("Enter");
  await expect(value("Total")).toHaveText("202");
  await page.reload();
  await expect(value("Total")).toHaveText("202");

  expect(requests.filter((url) => url.includes("query=max"))).toEqual([]);
  await press("Details");
  await expect(value("Queue a.b")).toHaveText("1");
  await expect(value("Queue c")).toHaveText("100");
  await page.getByLabel("Site").selectOption("west");
  await expect(value("Total")).toHaveText("14");
  await expect(value("Queue d")).toHaveText("7");
  await page.goBack();
  await expect(value("Total")).toHaveText("202");
});
