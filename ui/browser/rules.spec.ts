// Listing, previewing and editing rules, and the charts of their incidents.

import { expect } from "@playwright/test";
import { type Node, test } from "./nodes";
import { pageProblems } from "./problems";

/** Sends one sample per minute, up to now. */
async function send(node: Node, name: string, series: object[], values: number[]): Promise<void> {
  const start = Date.now() - values.length * 60_000;
  const dataPoints = series.flatMap((labels) => {
    const attributes = Object.entries(labels).map(([key, stringValue]) => ({ key, value: { stringValue } }));
    return values.map((asDouble, minute) => ({
      attributes,
      asDouble,
      timeUnixNano: `${start + minute * 60_000}000000`,
    }));
  });
  const metrics = [{ name, gauge: { dataPoints } }];
  await node.request("POST", "/api/v1/otlp/v1/metrics", { resourceMetrics: [{ scopeMetrics: [{ metrics }] }] });
}

const minutes = (amount: number, value: number): number[] => Array(amount).fill(value);

test("an admin's preview reads the series of the rule's team, and an edit keeps the rest", async ({ start, page }) => {
  const [node] = await start(1, { history: { late: "1d" } });
  const twoPeaks = [minutes(60, 1), minutes(20, 9), minutes(10, 1), minutes(3, 9), minutes(60, 1)].flat();
  await send(node, "backlog", [{ team: "shop" }, { team: "payroll" }], twoPeaks);
  const path = "/api/v1/rule-groups/queues";
  const rule = { alert: "Backlog", expr: "backlog > 5", for: "5m", annotations: { dashboard: "queues" } };
  const other = { record: "backlog:sum", expr: "sum(backlog)" };
  await node.request("PUT", path, { scope: "team=shop", limit: 9, rules: [rule, other] });
  const shows = (text: string) => expect(page.getByText(text, { exact: true })).toBeVisible();
  const query = page.getByRole("textbox", { name: "Query" });
  const save = () => page.getByRole("button", { name: "Save" }).click();

  await page.goto(`${node.url}/ui/rules`);
  await page.getByRole("link", { name: "Backlog", exact: true }).click();
  await shows("Would have fired 1 time");
  await shows("15 min");
  await expect(page.getByText("There is data for only 2 h")).toBeVisible();
  await expect(page.getByText("No one would have been notified")).toBeVisible();
  await page.getByLabel("Must last for", { exact: true }).fill("1m");
  await shows("Would have fired 2 times");
  await page.getByLabel("Keep firing for", { exact: true }).fill("15m");
  await shows("Would have fired 1 time");
  await query.fill("backlogg > 50");
  await shows("No data, so it is unknown whether it would have fired");
  await expect(page.getByText("No series matches")).toContainText("backlogg");
  await query.fill("backlog > 50");
  await shows("Would not have fired");
  await save();
  await expect
    .poll(() => node.request("GET", path))
    .toMatchObject({
      scope: "team=shop",
      limit: 9,
      rules: [{ ...rule, expr: "backlog > 50", for: "1m", keep_firing_for: "15m" }, other],
    });

  await page.getByRole("button", { name: "More actions for rule backlog:sum" }).click();
  await page.getByRole("menuitem", { name: "Delete" }).click();
  await page.getByRole("button", { name: "Delete", exact: true }).click();
  await expect
    .poll(() => node.request("GET", path))
    .toMatchObject({ scope: "team=shop", rules: [{ alert: "Backlog" }] });

  await page.getByRole("link", { name: "Backlog", exact: true }).click();
  await expect(query).toBeVisible();
  await node.request("PUT", path, { rules: [other, rule] });
  await save();
  await expect(page.getByText("Someone else changed")).toBeVisible();

  await page.goto(`${node.url}/ui/rules/edit?expr=${encodeURIComponent("backlog > 7")}`);
  await shows("Would have fired 2 times");
  await page.getByLabel("Name", { exact: true }).fill("Long queue");
  await save();
  expect(await node.request("GET", "/api/v1/rule-groups/Long-queue")).toMatchObject({
    rules: [{ alert: "Long queue", expr: "backlog > 7" }],
  });
});

test("a file's rules are read-only, and an incident finds its series among many", async ({ start, page }) => {
  const rules = [
    { alert: "Hot", expr: "temperature > 30", labels: { severity: "critical" } },
    { record: "clash", expr: "temperature", labels: { rack: "all" } },
  ];
  const [node] = await start(1, {
    history: { late: "1d" },
    alerts: { rule_groups: [{ name: "racks", interval: "1s", rules }] },
  });
  const racks = Array.from({ length: 120 }, (_, index) => ({ rack: `a${index}` }));
  await send(node, "temperature", racks, [20]);
  await send(node, "temperature", [{ rack: "z$1" }], [...minutes(30, 22), 41]);

  await page.goto(`${node.url}/ui/rules`);
  await expect(page.getByRole("row", { name: "Hot" })).toContainText("Firing");
  await expect(page.getByRole("row", { name: "clash" })).toContainText(/Error.*same labelset/);
  await expect(page.getByRole("button", { name: /^Edit/ })).toHaveCount(0);
  expect(await pageProblems(page)).toEqual([]);
  await page.getByRole("combobox", { name: "State" }).selectOption("Error");
  await expect(page.getByRole("row", { name: "Hot" })).toBeHidden();

  await page.goto(`${node.url}/ui/incidents/1`);
  await expect(page.getByRole("figure")).toContainText(/z\$1.*41.*30/);
  await expect(page.getByRole("heading", { name: "Suspects" })).toBeHidden();
  await page.getByRole("link", { name: "Rule Hot" }).click();
  await expect(page.getByText("This rule is read-only here")).toContainText("node.yaml");
});
