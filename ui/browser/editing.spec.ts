// Sign-in, role-based access, and editing of thresholds and dashboards.

import { readdirSync, readFileSync } from "node:fs";
import { expect, type Page } from "@playwright/test";
import { expandVariables } from "../src/api/promql";
import { interpolateQuery } from "../src/pages/dashboards/interpolate";
import type { DashboardModel } from "../src/pages/dashboards/model";
import { TEMPLATES } from "../src/pages/dashboards/templates";
import { test } from "./shop";

const GRAFANA = "../deploy/grafana/dashboards";

async function signIn(page: Page, token: string): Promise<void> {
  await page.getByLabel("Token").fill(token);
  await page.getByRole("button", { name: "Sign in with token" }).click();
}

test("users sign in with a token and see only the controls their role allows", async ({ start, page }) => {
  const [node] = await start(1, { auth: {} });
  node.token = node.newToken("--role", "admin", "root");
  for (const team of ["shop", "office"]) await node.declare(`service:${team}`, { labels: { team } });
  await page.goto(`${node.url}/ui/resources/service:shop`);
  await signIn(page, "bw_wrong");
  await expect(page.getByText("copy it again")).toBeVisible();
  await signIn(page, node.newToken("--role", "viewer", "wall"));
  await expect(page.getByRole("button", { name: "wall" })).toBeVisible();
  await expect(page.getByRole("region", { name: "Summary" })).toContainText("Healthy");
  await expect(page.getByRole("button", { name: "Mute" })).toBeHidden();
  expect(await page.evaluate("document.cookie + JSON.stringify(localStorage)")).not.toContain("bw_");

  await page.goto(`${node.url}/ui/cluster`);
  await expect(page.getByRole("button", { name: "wall" })).toBeVisible();
  await expect(page.getByText("Event sinks", { exact: true })).toBeVisible();
  await expect(page.getByText("API usage")).toBeHidden();
  await page.getByRole("button", { name: "wall" }).click();
  await page.getByRole("button", { name: "Sign out" }).click();
  await signIn(page, node.token);
  await page.getByLabel("Group API usage").selectOption("caller");
  await expect(page.getByRole("row", { name: /^wall token \d+ \d/ })).toBeVisible();

  await page.goto(`${node.url}/ui/resources/service:shop`);
  await page.getByRole("button", { name: "root" }).click();
  await page.getByRole("button", { name: "Sign out" }).click();
  await signIn(page, node.newToken("--role", "operator", "--selector", "team=shop", "shop"));
  await expect(page.getByRole("button", { name: "Mute" })).toBeVisible();
  await expect(page.getByRole("link", { name: "Cluster" })).toBeHidden();
  await page.getByRole("link", { name: "Overview" }).click();
  await expect(page.getByRole("link", { name: "1 resource" })).toBeVisible();

  const tokens = await node.request("GET", "/api/v1/tokens");
  await node.request("DELETE", `/api/v1/tokens/${tokens.find(({ name }: { name: string }) => name === "shop").id}`);
  await expect(page).toHaveTitle("Sign in · Bellwether");
});

test("a threshold change can be previewed, saved and undone", async ({ shop, page }) => {
  const thresholds = async () => (await shop.request("GET", "/api/v1/infrastructure/resources/host:odd")).thresholds;
  const before = await thresholds();
  await page.goto(`${shop.url}/ui/resources/host:odd`);
  await page.getByRole("button", { name: "Thresholds for cpu_usage_percent" }).click();
  await page.getByRole("spinbutton", { name: "Warning" }).fill("60");
  await expect(page.getByText(/Would have fired 1 time in the last 7 days/).first()).toBeVisible();
  await page.getByRole("button", { name: "Save" }).click();
  await expect.poll(thresholds).toMatchObject({ cpu_usage_percent: { warning: 60 } });
  await page.getByRole("button", { name: "Undo" }).click();
  await expect.poll(thresholds).toEqual(before);
});

test("a template can be edited and reset, and a Grafana dashboard imported", async ({ shop, page }) => {
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const panel = (name: string) => page.locator(".card", { has: page.getByRole("heading", { name, exact: true }) });
  await page.goto(`${shop.url}/ui/dashboards/system-overview`);
  await expect(panel("Critical").locator(".stat")).toHaveText("3");
  await press("Edit");
  await press("Add panel");
  await page.getByRole("dialog").getByLabel("Title").fill("Constant");
  await page.getByLabel("Visualization").selectOption("stat");
  await page.getByLabel("PromQL").fill("vector(42");
  await press("Apply");
  // Both the preview and the form report the syntax error.
  await expect(page.getByRole("dialog").getByRole("status")).toHaveCount(2);
  await page.getByLabel("PromQL").fill("vector(42)");
  await expect(page.getByRole("region", { name: "Preview" }).locator(".stat")).toHaveText("42");
  await press("Apply");
  await press("Save");
  await expect(page.getByText("Dashboard saved.")).toBeVisible();
  await page.reload();
  await expect(panel("Constant").locator(".stat")).toHaveText("42");
  await press("Edit");
  await press("Reset to template");
  await expect(panel("Critical")).toBeVisible();
  await expect(panel("Constant")).toBeHidden();

  await page.getByRole("navigation").getByRole("link", { name: "Dashboards" }).click();
  await press("Import dashboard");
  await page.getByLabel("Dashboard JSON file").setInputFiles(`${GRAFANA}/fleet.json`);
  await expect(page.getByText(/has \d+ panels/)).toBeVisible();
  await press("Import");
  await expect(panel("Critical").locator(".stat")).toHaveText("3");
});

test("the node accepts every query in the templates and Grafana dashboards", async ({ shop }) => {
  const convert = (name: string): Promise<DashboardModel> =>
    shop.request("POST", "/api/v1/dashboard/convert", JSON.parse(readFileSync(`${GRAFANA}/${name}`, "utf8")));
  const files: DashboardModel[] = [];
  for (const name of readdirSync(GRAFANA)) files.push(await convert(name));
  expect(files.flatMap(({ panels }) => panels.flatMap(({ notes = [] }) => notes))).toEqual([]);
  const boards = [...Object.values(TEMPLATES), ...files];
  expect(boards).toHaveLength(11);
  // Some metrics exist only after the first check has run.
  const checked = {
    type: "ENDPOINT",
    name: "self",
    interval: "1s",
    timeout: "1s",
    check: { http: { url: `${shop.url}/livez` } },
  };
  await shop.request("PUT", "/api/v1/infrastructure/resources/endpoint:self", checked);
  await expect.poll(() => shop.request("GET", "/metrics")).toContain("bellwether_checks_total");
  const [own, to] = [await shop.request("GET", "/metrics"), Date.now()];
  const selection = { values: ["a", "b"], text: "", isLiteral: true };
  const expressions = boards.flatMap(({ panels, variables = [] }: DashboardModel) => {
    const scope = new Map(variables.map(({ name }) => [name, selection]));
    return panels.flatMap(({ queries }) => queries).map(({ expr }) => interpolateQuery(expr, scope));
  });
  for (const expr of expressions) {
    const query = expandVariables(expr, { from: to - 600_000, to }, 15);
    const parameters = new URLSearchParams({ query, start: `${to / 1000 - 600}`, end: `${to / 1000}`, step: "15" });
    expect((await shop.request("GET", `/api/v1/query_range?${parameters}`)).status).toBe("success");
    for (const [name] of query.matchAll(/\b(?:bellwether_(?!resource_)|process_)\w+/g)) {
      expect(own).toContain(`# TYPE ${name.replace(/_(total|bucket)$/, "")} `);
    }
  }
});
