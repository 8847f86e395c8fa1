// Adding and editing an on-call schedule.

import { expect } from "@playwright/test";
import { test } from "./nodes";
import { pageProblems } from "./problems";

test("a schedule is added in a form, which keeps the keys that were added as YAML", async ({ start, page }) => {
  const [node] = await start(1, { alerts: { receivers: [{ name: "ann" }, { name: "bob" }] } });
  const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const field = (label: string) => page.getByLabel(label, { exact: true });
  const saved = () => node.request("GET", "/api/v1/schedules/duty");

  await page.goto(`${node.url}/ui/alerts/on-call`);
  await click("Add schedule");
  await field("Name").fill("duty");
  await field("Turn 1").selectOption("bob");
  await click("Add turn");
  await field("Turn 2").selectOption("ann");
  await field("Time zone").fill("Asia/Tokyo");
  await field("First turn starts").fill("2020-01-06T08:30");
  expect(await pageProblems(page)).toEqual([]);
  await click("Save");
  const settings = { rotation: ["bob", "ann"], starts: "2020-01-06 08:30", time_zone: "Asia/Tokyo" };
  expect(await saved()).toMatchObject({ ...settings, shift: "7d" });

  const withHours = { ...settings, time_intervals: [{ weekdays: ["monday:friday"] }] };
  await click("More actions for schedule duty");
  await page.getByRole("menuitem", { name: "Edit as YAML" }).click();
  await field("Settings (YAML)").fill(JSON.stringify(withHours));
  await click("Save");
  await expect.poll(saved).toMatchObject(withHours);
  await page.reload();
  await click("Edit schedule duty");
  await field("Shift length").selectOption("1 day");
  await click("Save");
  await expect.poll(saved).toMatchObject({ ...withHours, shift: "1d" });
});
