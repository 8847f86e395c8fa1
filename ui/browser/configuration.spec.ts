// The life cycle that all objects share, and objects that a file owns.

import { expect } from "@playwright/test";
import { test } from "./nodes";
import { pageProblems } from "./problems";

test("an admin edits and exports the API's objects, and only views those of a file", async ({ start, page }) => {
  const [node] = await start(1, {
    status_pages: [{ name: "fixed", selector: "public=yes" }],
    dashboards: [{ name: "fixed", title: "Fixed" }],
  });
  const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const dialog = page.getByRole("dialog");
  const job = "/api/v1/scrape-jobs/own";
  await page.goto(`${node.url}/ui/status-pages`);
  await click("View status page fixed");
  await expect(dialog).toContainText(/read-only.*node\.yaml/);
  await page.goto(`${node.url}/ui/dashboards/fixed`);
  await expect(page.getByText("node.yaml").first()).toBeVisible();
  await expect(page.getByRole("button", { name: "Edit" })).toHaveCount(0);

  await page.goto(`${node.url}/ui/scrape-jobs`);
  await click("Add scrape job");
  await dialog.getByLabel("Name").fill("own");
  await dialog.getByLabel("Targets").fill(new URL(node.url).host);
  await click("Save");
  await expect(page.getByRole("cell", { name: `${node.url}/metrics` })).toBeVisible();
  await click("More actions for scrape job own");
  await page.getByRole("menuitem", { name: "Edit as YAML" }).click();
  await dialog.getByLabel("Settings").fill("scrape_interval: soon");
  await click("Save");
  await expect(dialog.getByRole("status")).toContainText("/scrape_interval: ");
  expect(await pageProblems(page)).toEqual([]);
  await node.request("PUT", job, { ...(await node.request("GET", job)), sample_limit: 12345 });
  await click("Save");
  await expect(dialog).toContainText("Someone else changed");

  await page.reload();
  await click("Edit scrape job own");
  await dialog.getByLabel("Interval").selectOption("5m");
  await click("Save");
  await expect(dialog).toBeHidden();
  expect(await node.request("GET", job)).toMatchObject({ scrape_interval: "5m", sample_limit: 12345 });

  await page.goto(`${node.url}/ui/configuration`);
  await expect(page.getByText("Runs this version", { exact: true })).toBeVisible();
  await click("Export as a file");
  await expect(dialog.getByLabel("YAML")).toHaveValue(/sample_limit: 12345/);
  await Promise.all([page.waitForEvent("download"), click("Download")]);
});

test("suggestions, menus and dialogs work by keyboard", async ({ start, page }) => {
  const [node] = await start();
  await node.declare("service:cart", { labels: { team: "shop" } });
  const keys = page.keyboard;
  await page.goto(`${node.url}/ui/secrets`);
  await page.getByRole("button", { name: "Add secret" }).press("Enter");
  await expect(page.getByLabel("Name")).toBeFocused();
  for (const text of ["token", "key-of-the-test", "", node.url]) {
    await keys.type(text);
    await keys.press("Tab");
  }
  const suggestion = page.getByRole("option", { name: "team=shop" });
  await keys.type("sh");
  await expect(suggestion).toBeVisible();
  await keys.press("Escape");
  await expect(suggestion).toBeHidden();
  await keys.type("o");
  await expect(suggestion).toBeVisible();
  expect(await pageProblems(page)).toEqual([]);
  await keys.press("ArrowDown");
  await expect(suggestion).toHaveAttribute("data-active-item");
  await keys.press("Enter");
  await expect(page.getByText("Matches 1 resource")).toBeVisible();
  await keys.press("Enter");
  await expect(page.getByRole("row", { name: /token/ })).toContainText("team=shop");

  await page.getByRole("button", { name: "More actions for secret token" }).press("ArrowUp");
  await expect(page.getByRole("menuitem", { name: "Delete" })).toBeFocused();
  await keys.press("Enter");
  await expect(page.getByRole("button", { name: "Close" })).toBeFocused();
  await keys.press("Tab");
  await keys.press("Enter");
  await expect(page.getByText("No secrets yet")).toBeVisible();
});

test("a specialised view appears once it has data", async ({ start, page }) => {
  const [node] = await start();
  await page.goto(`${node.url}/ui/resources`);
  const tabs = page.getByRole("navigation", { name: "Resources" }).getByRole("link");
  await expect(tabs).toHaveText(["All resources", "Maintenance"]);
  await node.declare("service:cart");
  await node.declare("switch:core", { type: "NETWORK_DEVICE", depends_on: ["service:cart"] });
  await expect(tabs).toHaveText(["All resources", "Maintenance", "Topology", "Network"]);
});
