import { readFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { pageProblems } from "../problems";
import { test } from "./fixture";

test.use({ timezoneId: "UTC" });

test("get a monthly report", async ({ cluster: { node }, operator, page, context }) => {
  await node.declare("service:till", { name: "Kasse Köln", labels: { team: "shop" } });
  await node.declare("service:payroll", { labels: { team: "office" } });
  // A month in which the resource existed, even if another one begins during the test.
  const { health_since } = await node.request("GET", "/api/v1/infrastructure/resources/service:payroll");
  const month: string = health_since.slice(0, "YYYY-MM".length);
  await expect
    .poll(() => node.request("GET", `/api/v1/uptime/report?month=${month}&format=csv`))
    .toContain("service:payroll");

  await operator.open("Reports");
  await operator.choose("Time range", month);
  await expect(page.getByRole("region", { name: "Summary" }).getByRole("heading")).toHaveText(/^1 \w+ \d+, 00:00/);
  expect(await pageProblems(page)).toEqual([]);
  const [report] = await Promise.all([page.waitForEvent("download"), operator.click("Download report")]);
  expect(report.suggestedFilename()).toBe(`uptime-${month}.html`);
  const html = readFileSync(await report.path(), "utf8");
  expect(html).toContain(`${month}-01 00:00 UTC`);
  expect(html).toContain("Kasse Köln");
  expect(html).not.toContain("payroll");

  await test.step("the report is also available as CSV, and on paper", async () => {
    const button = (name: string) => page.getByRole("button", { name, exact: true });
    const [csv] = await Promise.all([page.waitForEvent("download"), button("Download CSV").click()]);
    expect(readFileSync(await csv.path(), "utf8")).toContain("\nservice:till,SERVICE,");

    await context.addInitScript('window.print = () => { document.title = "Printed"; }');
    const [printed] = await Promise.all([page.waitForEvent("popup"), button("Print").click()]);
    await expect(printed).toHaveTitle("Printed");
    await expect(printed.getByText(`${month}-01 00:00 UTC`).first()).toBeVisible();
  });
});
