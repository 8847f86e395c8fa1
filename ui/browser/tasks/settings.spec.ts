import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { BINARY } from "../nodes";
import { pageProblems } from "../problems";
import { test } from "./fixture";

test("publish a status page", async ({ cluster, operator, page }) => {
  await cluster.node.declare("service:tills", { name: "Tills in Köln", labels: { team: "shop" } });
  await operator.open("Status pages");
  await operator.click("Add status page");
  await operator.fill("Name", "stores");
  await operator.fill("Title", "Our stores");
  await operator.fill("Add a resource", "köln");
  await operator.click(page.getByRole("option", { name: "Tills in Köln" }));
  await expect(page.getByLabel("Public name of Tills in Köln")).toBeVisible();
  expect(await pageProblems(page)).toEqual([]);
  await operator.click("Save");

  const link = await page.getByRole("link", { name: "Public page" }).getAttribute("href");
  await expect.poll(async () => (await fetch(link ?? "")).text()).toMatch(/Our stores.*Tills in Köln/s);
});

test("invite a colleague, who signs in", async ({ cluster, admin, page }) => {
  await admin.open("Settings", "Users");
  await admin.click("Invite user");
  await admin.fill("Name", "colleague");
  await admin.choose("Role", "operator");
  expect(await pageProblems(page)).toEqual([]);
  await admin.fill("Team", "team=shop");
  await admin.click("Create link");
  const link = await page.getByRole("dialog").locator("pre").innerText();

  await page.context().clearCookies();
  await admin.step(() => page.goto(link));
  await admin.fill(page.getByLabel(/^New password/), "a long password for the test");
  await admin.fill("Repeat the new password", "a long password for the test");
  await admin.click("Set password and sign in");
  await expect(page.getByRole("button", { name: "colleague" })).toBeVisible();
  const user = await cluster.node.request("GET", "/api/v1/users/colleague");
  expect(user).toMatchObject({ role: "operator", selector: "team=shop", state: "active" });
});

test("enrol an agent", async ({ cluster, admin, page }) => {
  await admin.open("Settings", "Agents");
  await admin.click("Enrol agent");
  await admin.fill("Labels", "site=depot");
  await admin.click("Create command");
  const command = await page.getByRole("dialog").locator("pre").innerText();
  expect(command).toContain("/api/v1/agent-files/install.sh");
  // The installer would change this machine, so the agent gets its flags directly.
  const flags = command.slice(command.indexOf("--server")).split(" ");
  expect(await pageProblems(page)).toEqual([]);

  const ownFlags = ["--name", "depot1", "--data-dir", join(cluster.node.directory, "agent")];
  const agent = await admin.step(async () => spawn(`${BINARY}-agent`, [...flags, ...ownFlags], { stdio: "ignore" }));
  const exited = once(agent, "exit");
  try {
    await expect(page.getByText("Enrolled: depot1")).toBeVisible();
    const host = await cluster.node.request("GET", "/api/v1/infrastructure/resources/host:depot1");
    expect(host.labels).toMatchObject({ site: "depot" });
  } finally {
    agent.kill("SIGKILL");
    await exited;
  }
});

test("create and revoke a token", async ({ cluster, admin, page }) => {
  await admin.open("Settings", "Tokens");
  await admin.click("Add token");
  await admin.fill("Name", "pipeline");
  await admin.click("Create token");
  const headers = { authorization: `Bearer ${await page.getByRole("dialog").locator("pre").innerText()}` };
  const status = async () => (await fetch(`${cluster.url}/api/v1/me`, { headers })).status;
  await expect.poll(status).toBe(200);
  await admin.click("Close");
  expect(await pageProblems(page)).toEqual([]);
  await admin.click("Revoke token pipeline");
  await admin.click("Revoke");
  await expect.poll(status).toBe(401);
});
