// Forecasts, anomalies, causes, impact and blind spots, computed by a real node from old samples.

import { expect, type Page } from "@playwright/test";
import { addFleet, CONFIG } from "./fleet";
import { type Node, test } from "./nodes";
import { pageProblems } from "./problems";

const ANALYSIS = "/api/v1/analysis";
const POLL = { timeout: 60_000, intervals: [250] };

const card = (page: Page, name: string) =>
  page.locator(".card", { has: page.getByRole("heading", { name, exact: true }) });

/** Checks the page on a dark phone screen, where data is most likely to overflow. */
async function expectAccessible(page: Page): Promise<void> {
  await page.emulateMedia({ colorScheme: "dark" });
  await page.setViewportSize({ width: 360, height: 900 });
  // Charts follow the new width a frame later.
  await page.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))");
  expect.soft(await pageProblems(page), page.url()).toEqual([]);
  await page.setViewportSize({ width: 1440, height: 900 });
}

async function openReport(page: Page, name: string): Promise<void> {
  await page.getByRole("link", { name: "Reports", exact: true }).click();
  await page.getByRole("navigation", { name: "Reports" }).getByRole("link", { name }).click();
}

async function pollText(node: Node, path: string, pattern: RegExp): Promise<void> {
  await expect.poll(async () => JSON.stringify(await node.request("GET", path)), POLL).toMatch(pattern);
}

test("history becomes forecasts, recommendations, bands, anomalies and suspects", async ({ start, page }) => {
  const [node] = await start(1, CONFIG);
  await addFleet(node);
  // Fail now, because the incident of a resource with dependencies opens only after 15 s.
  await node.report("service:cart", "critical", "timeout");

  await test.step("the Capacity page lists the most urgent first", async () => {
    await pollText(
      node,
      `${ANALYSIS}/forecasts`,
      /"pending":0.*connections.*full in.*host:n1.*full in.*host:new.*eu-1a/,
    );
    await pollText(node, `${ANALYSIS}/recommendations`, /nas.*kubectl/);
    await page.goto(`${node.url}/ui/`);
    await openReport(page, "Capacity");
    const rows = card(page, "What runs out first").getByRole("row");
    await expect(rows.nth(1)).toHaveText(/^orders.*full in \d+ days \(80 %: \d+ to \d+\)/);
    await expect(rows.nth(2)).toHaveText(/^n1.*Disk usage of \/var.*full in.*82.* %\+\d/);
    await expect(page.getByRole("link", { name: /^new\b/ })).toBeHidden();
    await page.getByText(/not growing, \d+ without enough data/).click();
    await expect(page.getByRole("row", { name: /^new\b/ })).toContainText("not enough data");
    await expect(page.getByRole("row", { name: "prod 3 Memory" })).toContainText("without eu-1adoes not fit");
    await expect(card(page, "Recommendations").locator("pre")).toContainText("kubectl");
    await expect(card(page, "Signs of coming failure")).toContainText("sdb");
    await expectAccessible(page);
    await page.getByLabel("Kind of capacity").selectOption("disk");
    await expect(rows.nth(1)).toContainText("n1");
    await page.getByLabel("Growth scenario").selectOption("30%");
    await expect(rows.filter({ hasText: /^n1.*\/var/ })).toContainText("full now");
  });

  await test.step("a chart has its anomaly and its usual range, which is loaded once", async () => {
    await pollText(node, `${ANALYSIS}/anomalies`, /service:shop/);
    await openReport(page, "Anomalies");
    const anomaly = page.getByRole("row", { name: /shop.*Spike/ }).first();
    await expect(anomaly).toContainText("Duration");
    await expectAccessible(page);
    let baselines = 0;
    page.on("request", (request) => request.url().includes("/baseline") && baselines++);
    await anomaly.getByRole("link").click();
    await expect(page.getByRole("figure")).toHaveText(/usual range.*\d anomal/);
    const reloaded = page.waitForResponse(/dashboard\/metrics/);
    await node.report("service:shop", "warning", "slow", { duration_ms: 120 });
    await reloaded;
    await node.report("service:shop", "ok", undefined, { duration_ms: 120 });
    await expectAccessible(page);
    expect(baselines).toBe(1);
  });

  await test.step("Explore adds a forecast to a single series", async () => {
    await page.goto(`${node.url}/ui/explore?t=1d&expr=sum(bellwether_resource_duration_ms)`);
    await page.getByLabel("Baseline").selectOption("6h");
    await expect(page.getByRole("figure")).toHaveText(/forecast.*usual range.*80 % interval/);
  });

  await test.step("the doctor and the scorecard", async () => {
    await openReport(page, "Doctor");
    await expect(page.getByRole("region", { name: "Summary" })).toHaveText(/Score\d+ of 100/);
    await expect(card(page, "Blind spots")).toHaveText(/Fix:.*bellwether backup/s);
    await expectAccessible(page);
    await page.getByRole("link", { name: "Scorecard" }).click();
    await expect(page.getByRole("row", { name: "disk" })).toBeVisible();
    await expectAccessible(page);
  });

  await test.step("an incident names the dependency that slowed down", async () => {
    await pollText(node, "/api/v1/incidents", /service:cart is CRITICAL/);
    const incidents: { id: number; title: string }[] = await node.request("GET", "/api/v1/incidents");
    const id = incidents.find(({ title }) => title.includes("service:cart is CRITICAL"))?.id;
    await pollText(node, `${ANALYSIS}/causes?incident=${id}`, /query_ms/);
    await page.goto(`${node.url}/ui/incidents/${id}`);
    await expect(card(page, "What changed before?").getByRole("listitem").first()).toHaveText(/^orders.*query_ms/);
    await expectAccessible(page);
    await page.goto(`${node.url}/ui/resources/service:shop?t=30d`);
    await page.getByRole("link", { name: "What changed?" }).click();
    await expect(card(page, "What changed?")).toHaveText(/For shop.*last 7 days.*Recorded changes/);
  });
});

test("planned downtime shows the impact, and saves without it", async ({ start, page }) => {
  const [node] = await start();
  await node.declare("database:orders");
  await node.declare("service:shop", { depends_on: ["database:orders"] });
  await page.goto(`${node.url}/ui/resources/database:orders`);
  await expect(card(page, "If this were down")).toContainText("1 other resource would be down.");
  await page.getByRole("button", { name: "Mute" }).click();
  await page.getByRole("radio", { name: "Yes" }).check();
  await expect(page.getByRole("dialog").getByRole("row", { name: "service:shop" })).toContainText("depends on");
  await expectAccessible(page);
  await page.keyboard.press("Escape");

  await page.route("**/analysis/impact?*", (route) => route.abort());
  await page.getByRole("button", { name: "Mute" }).click();
  await page.getByRole("radio", { name: "Yes" }).check();
  await expect(page.getByRole("dialog")).toContainText("The impact is unavailable");
  await page.getByRole("dialog").getByRole("button", { name: "Mute" }).click();
  await expect(page.getByText("Maintenance started for database:orders")).toBeVisible();
});

test("the threshold dialog and the editor set and preserve forecast and adaptive rules", async ({ start, page }) => {
  const [node] = await start();
  const thresholds = async () => (await node.request("GET", "/api/v1/infrastructure/resources/job")).thresholds;
  const save = () => page.getByRole("button", { name: /^Save/ }).click();
  await node.declare("job", { thresholds: { spool_percent: { exhausted_within: "3d" } } });
  await node.report("job", "ok", undefined, { spool_percent: 40, duration_ms: 80 });
  await pollText(node, "/api/v1/dashboard/metrics/job", /spool_percent/);
  await page.goto(`${node.url}/ui/resources/job`);
  await page.getByRole("button", { name: "Thresholds for duration_ms" }).click();
  await page.getByLabel("Adaptive floor").fill("20");
  await save();
  await expect(page.getByRole("dialog")).toContainText("fixed outer limit");
  await page.getByRole("spinbutton", { name: /^Critical/ }).fill("900");
  await page.getByLabel("Must last for").fill("10m");
  await save();
  await expect.poll(thresholds).toHaveProperty("duration_ms.adaptive.floor", 20);

  await page.reload();
  await page.getByRole("button", { name: "Thresholds for spool_percent" }).click();
  await expect(page.getByLabel("Exhausted within")).toHaveValue("3d");
  await page.getByLabel("Exhausted within").fill("5d");
  await save();
  await expect.poll(thresholds).toHaveProperty("spool_percent.exhausted_within", "5d");

  await page.goto(`${node.url}/ui/resources/job/edit`);
  await page.getByText("Thresholds and more conditions").click();
  await page.getByLabel("Floor").first().fill("30");
  await save();
  await expect.poll(thresholds).toMatchObject({
    duration_ms: { critical: 900, for: "10m", adaptive: { floor: 30 } },
    spool_percent: { exhausted_within: "5d" },
  });
});

test("a disabled analysis is explained, and a selector hides the views that it forbids", async ({ start, page }) => {
  const [node] = await start(1, { auth: {}, analysis: { enabled: false } });
  node.token = node.newToken("--role", "admin", "root");
  await node.declare("service:shop", { labels: { team: "shop" } });
  await node.report("service:shop", "ok", undefined, { duration_ms: 80 });
  const forbidden: string[] = [];
  page.on("response", (response) => response.status() === 403 && forbidden.push(response.url()));
  await page.goto(`${node.url}/ui/capacity`);
  await page.getByLabel("Token").fill(node.newToken("--role", "viewer", "--selector", "team=shop", "shop"));
  await page.getByRole("button", { name: "Sign in with token" }).click();
  await expect(page.getByText("The analysis is disabled")).toBeVisible();
  await expect(page.getByRole("navigation", { name: "Reports" })).toHaveText(
    /AnomaliesChangesDoctorNot in force(?!Scorecard)/,
  );
  await page.goto(`${node.url}/ui/analysis/scorecard`);
  await expect(page.getByText("a token that has no selector")).toBeVisible();
  await page.goto(`${node.url}/ui/resources/service:shop`);
  await expect(page.getByRole("img", { name: "Run time over time" })).toBeVisible();
  await expect(page.locator(".inline-warning")).toHaveCount(0);
  await expect(page.getByRole("link", { name: "What changed?" })).toBeVisible();
  expect(forbidden).toEqual([]);
});
