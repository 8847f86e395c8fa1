// The life cycle of a check.

import { expect } from "@playwright/test";
import { pageProblems } from "../problems";
import { test } from "./fixture";
import { addCheck, expectHealth, openCheck, pathOf, RESOURCES, removeChecksOf } from "./shopChecks";

test.afterEach(({ cluster, mock }) => removeChecksOf(cluster.node, mock.url));

test("add a check", async ({ operator, page, cluster: { node }, mock }) => {
  await operator.click("Add check");
  await operator.fill("URL or address", `${mock.url}/front`);
  await operator.fill("Name", "Shop front");
  await expect(page.getByRole("group", { name: "Alerting" })).toContainText(/Would notify|No one would be notified/);
  expect(await pageProblems(page)).toEqual([]);
  await operator.click("Save");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("Shop front");
  await expectHealth(node, "Shop front", "HEALTHY");
  expect(mock.requests[0]?.path).toBe("/front");
});

test("edit a check", async ({ operator, page, cluster: { node }, mock }) => {
  const before = await addCheck(node, "Basket", mock.url, {
    check: { http: { url: mock.url, headers: { "X-Api-Key": "hidden" }, body_regex: "o.", status: [200, "300-302"] } },
    labels: { team: "shop", note: "a, b" },
    thresholds: { duration_ms: { critical: 9000, hysteresis: 5 } },
    description: "Folded away",
  });
  await openCheck(operator, "Basket");
  await operator.click("Edit");
  await operator.choose("Method", "POST");
  expect(await pageProblems(page)).toEqual([]);
  await operator.click("Save");
  await expect(page.getByText("Saved Basket.")).toBeVisible();
  const { check, labels, thresholds, description } = before;
  expect(await node.request("GET", pathOf("Basket"))).toMatchObject({
    check: { http: { ...check.http, method: "POST" } },
    labels,
    thresholds,
    description,
  });
  mock.requests.length = 0;
  await expect.poll(() => mock.requests[1]?.headers["x-api-key"]).toBe("hidden");
});

test("clone a check", async ({ operator, page, cluster: { node }, mock }) => {
  await addCheck(node, "catalogue", `${mock.url}/en`, { failures: 7 });
  await openCheck(operator, "catalogue");
  await operator.click("More actions");
  await operator.click("Clone");
  await operator.fill("URL", `${mock.url}/de`);
  const saving = page.waitForRequest((request) => request.method() === "PUT");
  await operator.click("Save");
  expect(new URL((await saving).url()).searchParams.get("clone_of")).toMatch(/:catalogue$/);
  expect(await node.request("GET", pathOf("catalogue-copy"))).toMatchObject({
    check: { http: { url: `${mock.url}/de` } },
    failures: 7,
  });
  expect(await node.request("GET", pathOf("catalogue"))).toMatchObject({ check: { http: { url: `${mock.url}/en` } } });
});

test("pause a check", async ({ operator, page, cluster: { node, url }, mock }) => {
  await addCheck(node, "Wish list", mock.url);
  await openCheck(operator, "Wish list");
  await operator.click("Pause");
  await expectHealth(node, "Wish list", "MAINTENANCE");
  await expect(page.getByRole("region", { name: "Summary" })).toContainText("Paused");

  await page.goto(`${url}/ui/maintenance`);
  await expect(page.getByRole("row", { name: "Wish list" })).toContainText("Paused");
  await page.getByRole("button", { name: "Resume Wish list" }).click();
  await expectHealth(node, "Wish list", "HEALTHY");
});

test("delete a check", async ({ operator, page, cluster: { node }, mock }) => {
  await addCheck(node, "Old blog", mock.url);
  await openCheck(operator, "Old blog");
  await operator.click("More actions");
  await operator.click("Delete");
  await expect(page.getByRole("dialog", { name: "Delete Old blog?" })).toBeVisible();
  await operator.click("Delete");
  await expect(page.getByText("Deleted Old blog.")).toBeVisible();
  expect(await node.request("GET", `${RESOURCES}?name=Old blog`)).toEqual([]);
});

test("add a check with a password", async ({ operator, page, cluster: { node }, mock }) => {
  await operator.click("Add check");
  await operator.fill("URL or address", `${mock.url}/admin`);
  await operator.fill("Name", "Back office");
  await operator.choose("Authentication", "Username and password");
  await operator.fill("Username", "mon");
  await operator.fill("Password", "p@ss: 1");
  expect(await pageProblems(page)).toEqual([]);
  await operator.click("Save");
  await expect.poll(() => mock.requests[0]?.headers.authorization).toBe(`Basic ${btoa("mon:p@ss: 1")}`);
  const { check } = await node.request("GET", pathOf("Back office"));
  const secret = await node.request("GET", `/api/v1/secrets/${check.http.basic_auth.password_secret}`);
  expect(secret).toMatchObject({ origins: [mock.url], scope: "team=shop" });
});

test("start maintenance", async ({ operator, page, cluster: { node }, mock }) => {
  await addCheck(node, "Warehouse API", mock.url);
  await operator.open("Resources", "Maintenance");
  await operator.click("Add maintenance");
  await operator.fill(page.getByRole("combobox", { name: "Resources" }), "warehouse");
  await operator.click("Warehouse API (endpoint:warehouse-api)");
  await operator.fill("Reason", "Stocktaking");
  expect(await pageProblems(page)).toEqual([]);
  await operator.click("Mute");
  await expectHealth(node, "Warehouse API", "MAINTENANCE");
  const row = page.getByRole("row", { name: "Stocktaking" });
  await expect(row).toContainText("Warehouse API");
  await row.getByRole("button", { name: "End now" }).click();
  await expectHealth(node, "Warehouse API", "HEALTHY");
});
