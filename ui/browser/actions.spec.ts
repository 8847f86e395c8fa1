// Requesting, approving and stopping actions, with each role.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "@playwright/test";
import { test } from "./nodes";
import { pageProblems } from "./problems";

const OUTPUT = "restarted <img src=x>";
let calls = 0;
const target = createServer((_, response) => {
  calls += 1;
  response.end(OUTPUT);
});
test.beforeAll(() => once(target.listen(0, "127.0.0.1"), "listening"));
test.afterAll(() => void target.close());

test("an action is requested on an incident, approved by another person, and stopped", async ({ start, page }) => {
  const webhook = { url: `http://127.0.0.1:${(target.address() as AddressInfo).port}/restart` };
  const restart = { name: "restart", description: "Restart the shop", selector: "team=shop", mode: "approve" };
  const [node] = await start(1, { auth: {}, actions: [{ ...restart, verify: "0s", webhook }] });
  node.token = node.newToken("--role", "admin", "root");
  await node.declare("service:shop", { labels: { team: "shop" } });
  await node.report("service:shop", "critical", "out of memory");
  const [dialog, button] = [
    page.getByRole("dialog"),
    (name: string) => page.getByRole("button", { name, exact: true }),
  ];
  const visit = async (path: string, role: string, name: string) => {
    await page.context().clearCookies();
    await page.goto(`${node.url}/ui${path}`);
    await page.getByLabel("Token").fill(node.newToken("--role", role, name));
    await button("Sign in with token").click();
    await expect(button(name)).toBeVisible();
  };

  await visit("/resources/service:shop", "operator", "ann");
  await expect(button("Run restart")).toBeVisible();
  await page.getByRole("link", { name: /^Incident \d/ }).click();
  await expect(page.getByRole("heading", { name: "Timeline" })).toBeVisible();
  await button("Run restart").click();
  await expect(dialog).toContainText(/restart.*service:shop.*another person approves/);
  expect(await pageProblems(page)).toEqual([]);
  await dialog.getByRole("button", { name: "Run restart" }).click();
  await button("Approve").click();
  await button("Approve run 1").click();
  await expect(dialog.getByRole("status")).toContainText("another person");

  await visit("/resources/service:shop", "viewer", "wall");
  await expect(page.getByRole("cell", { name: "Awaiting approval", exact: true })).toBeVisible();
  await expect(page.getByRole("button", { name: /^(Run|Approve|Reject)/ })).toHaveCount(0);
  expect(calls).toBe(0);

  await visit("/", "operator", "bob");
  await page.getByRole("link", { name: "Alerts", exact: true }).click();
  await page.getByRole("link", { name: "Actions", exact: true }).click();
  await button("Approve").first().click();
  await button("Approve run 1").click();
  await button("Output").click();
  await expect(dialog).toContainText(OUTPUT);
  await expect(dialog).toContainText("Approved by bob");
  expect([calls, await pageProblems(page)]).toEqual([1, []]);
  await button("Close").click();
  await button("Stop all").click();
  await button("Stop all actions").click();
  await expect(page.getByText("stopped by bob")).toBeVisible();
  await expect(button("Resume")).toBeHidden();

  await page.setViewportSize({ width: 360, height: 740 });
  await visit("/actions", "admin", "eve");
  await button("Resume").click();
  await button("Resume actions").click();
  await expect(button("Stop all")).toBeVisible();
  expect(await pageProblems(page)).toEqual([]);
});
