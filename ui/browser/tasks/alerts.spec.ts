// The everyday tasks around alerts: receivers, routing, rules, silences, acknowledging and on-call.

import { expect } from "@playwright/test";
import type { Incident } from "../../src/api/types";
import type { Node } from "../nodes";
import { pageProblems } from "../problems";
import { test } from "./fixture";

const SCOPE = "team=shop";

/** The paths of a task's objects, in the order of creation. They would otherwise notify for later tasks. */
const created: string[] = [];
test.afterEach(async ({ cluster }, { status }) => {
  const paths = created.splice(0).reverse();
  // After a failure, some may not exist, and the next task gets a new cluster.
  if (status === "passed") for (const path of paths) await cluster.node.request("DELETE", `/api/v1/${path}`);
});

async function addReceiver(node: Node, name: string, origin: string, settings: object = { scope: SCOPE }) {
  await node.request("PUT", `/api/v1/receivers/${name}`, {
    ...settings,
    webhook_configs: [{ url: `${origin}/${name}` }],
  });
  created.push(`receivers/${name}`);
}

async function addService(node: Node, id: string, settings: object) {
  await node.declare(id, { labels: { team: "shop" }, ...settings });
  created.push(`infrastructure/resources/${id}`);
}

async function incidentAbout(node: Node, title: string): Promise<number | undefined> {
  const find = async () => {
    const incidents: Incident[] = await node.request("GET", "/api/v1/incidents?open=true");
    return incidents.find((incident) => incident.title.includes(title))?.id;
  };
  await expect.poll(find).toBeDefined();
  return find();
}

const sentTo = (requests: { path: string; body: string }[], receiver: string): string =>
  requests.flatMap(({ path, body }) => (path === `/${receiver}` ? body : [])).join("\n");

test("add a receiver", async ({ operator, page, cluster: { node }, mock }) => {
  await operator.open("Alerts", "Receivers");
  await operator.click("Add receiver");
  await operator.fill("Name", "shop-hook");
  await operator.fill("URL", `${mock.url}/shop-hook`);
  expect(await pageProblems(page)).toEqual([]);
  await operator.click("Save");
  created.push("receivers/shop-hook");
  await expect(page.getByRole("dialog")).toBeHidden();
  await operator.click("Send test to shop-hook");
  await expect(page.getByText("Sent a test message to shop-hook.")).toBeVisible();
  expect(sentTo(mock.requests, "shop-hook")).toContain("firing");
  expect(await node.request("GET", "/api/v1/receivers/shop-hook")).toMatchObject({ scope: SCOPE });
});

test("route a team", async ({ admin, page, cluster: { node }, mock }) => {
  await addReceiver(node, "billing-chat", mock.url, {});
  await addService(node, "service:invoices", { name: "Invoices", labels: { team: "billing" } });
  await addService(node, "service:wishlist", { name: "Wishlist" });

  await admin.open("Alerts", "Receivers");
  await admin.click("Edit receiver billing-chat");
  const labels = page.getByRole("combobox", { name: "Labels" });
  await admin.fill(labels, "team=bill");
  await expect(labels).toHaveAccessibleDescription(/No resource, rule or firing alert has these labels/);
  await admin.click("team=billing");
  await expect(labels).toHaveAccessibleDescription("Matches 1 resource.");
  expect(await pageProblems(page)).toEqual([]);
  await admin.click("Save");
  await expect(page.getByRole("dialog")).toBeHidden();

  await node.report("service:wishlist", "critical", "down");
  await incidentAbout(node, "Wishlist");
  await node.report("service:invoices", "critical", "down");
  // The path of the URL is a credential, which the browser never had.
  await expect.poll(() => sentTo(mock.requests, "billing-chat")).toContain("Invoices is CRITICAL");
  expect(sentTo(mock.requests, "billing-chat")).not.toContain("Wishlist");
});

test("write a rule", async ({ operator, page, cluster: { node }, mock }) => {
  const expr = "bellwether_resource_unpacked_orders > 100";
  await addReceiver(node, "packing-chat", mock.url);
  // A group with a short interval saves waiting a minute for the first evaluation.
  const other = { record: "packing:one", expr: "vector(1)" };
  await node.request("PUT", "/api/v1/rule-groups/packing", { scope: SCOPE, interval: "1s", rules: [other] });
  created.push("rule-groups/packing");
  await addService(node, "service:packing", { name: "Packing line" });
  await node.report("service:packing", "ok", undefined, { unpacked_orders: 250 });
  await expect
    .poll(() => node.request("GET", `/api/v1/query?query=${encodeURIComponent(expr)}`))
    .toHaveProperty("data.result.length", 1);

  await operator.open("Alerts", "Rules");
  await operator.click("Add rule");
  await operator.fill("Name", "PackingBacklog");
  await operator.fill(page.getByRole("textbox", { name: "Query" }), expr);
  await expect(page.getByText("the condition never held for long enough")).toBeVisible();
  await operator.fill("Must last for", "0s");
  await operator.fill("Group", "packing");
  await expect(page.getByText("Would have fired 1 time")).toBeVisible();
  await expect(page.getByText("Would have notified")).toContainText("packing-chat");
  await expect(page.getByRole("figure")).toContainText(/Packing line.*250.*100/);
  expect(await pageProblems(page)).toEqual([]);
  await operator.click("Save");

  await expect(page.getByRole("row", { name: "PackingBacklog" })).toContainText("Firing");
  await expect.poll(() => sentTo(mock.requests, "packing-chat")).toContain("PackingBacklog");
  expect(await node.request("GET", "/api/v1/rule-groups/packing")).toMatchObject({
    interval: "1s",
    rules: [other, { alert: "PackingBacklog", expr }],
  });

  await page.goto(new URL(`incidents/${await incidentAbout(node, "PackingBacklog")}`, page.url()).href);
  await expect(page.getByRole("figure")).toContainText(/Packing line.*250.*100/);
  await expect(page.getByRole("heading", { level: 2 })).toHaveText([
    "What is broken?",
    "What changed before?",
    "Who is affected?",
    "Notes",
    "Timeline",
  ]);
  expect(await pageProblems(page)).toEqual([]);
});

test("silence an alert", async ({ operator, page, cluster: { node } }) => {
  await addService(node, "service:vouchers", { name: "Gift vouchers" });
  await node.report("service:vouchers", "critical", "down");
  await incidentAbout(node, "Gift vouchers");
  const silencedBy = async () =>
    (await node.request("GET", "/api/v2/alerts?filter=resource_id=service:vouchers"))[0].status.silencedBy;

  await operator.open("Alerts", "Silences");
  await operator.click("Add silence");
  await operator.fill("Labels", "vouch");
  await operator.click("resource_id=service:vouchers");
  await operator.fill("Duration", "3d");
  await operator.fill("Reason", "Waiting for the supplier");
  await expect(page.getByRole("dialog").getByRole("table")).toContainText(/Mutes 1 firing alert.*Gift vouchers/);
  expect(await pageProblems(page)).toEqual([]);
  await operator.click("Mute");

  await expect.poll(silencedBy).toHaveLength(1);
  const path = `/api/v2/silence/${await silencedBy()}`;
  const { startsAt, endsAt, createdBy } = await node.request("GET", path);
  expect((Date.parse(endsAt) - Date.parse(startsAt)) / 86_400_000).toBeCloseTo(3);
  expect(createdBy).toBe("sam");

  await test.step("it can be edited and ended", async () => {
    await page.getByRole("button", { name: /^Edit silence .*vouchers/ }).click();
    await page.getByLabel("Reason").fill("Ticket 7");
    await page.getByRole("button", { name: "Save" }).click();
    await expect.poll(() => node.request("GET", path)).toMatchObject({ comment: "Ticket 7", startsAt, endsAt });
    await page.getByRole("button", { name: /^End silence .*vouchers/ }).click();
    await expect.poll(silencedBy).toEqual([]);
  });
});

test.describe(() => {
  test.use({ viewport: { width: 360, height: 640 }, hasTouch: true });

  test("acknowledge on a phone", async ({ operator, page, cluster: { node, url } }) => {
    await addService(node, "service:till", { name: "Kasse Köln", thresholds: { queue_length: { critical: 20 } } });
    await node.report("service:till", "ok", undefined, { queue_length: 35 });
    const id = await incidentAbout(node, "Kasse Köln");

    // The link in a notification.
    await operator.step(() => page.goto(`${url}/ui/incidents/${id}`));
    await expect(page.getByRole("figure")).toContainText(/queue_length.*35.*20/);
    await expect(page.getByText("Kasse Köln is CRITICAL").first()).toBeInViewport({ ratio: 1 });
    await expect(page.getByRole("button", { name: "Acknowledge" })).toBeInViewport({ ratio: 1 });
    await expect(page.getByRole("region", { name: "Responders" })).toBeInViewport({ ratio: 1 });
    expect(await pageProblems(page)).toEqual([]);
    await operator.click("Acknowledge");
    await expect(page.getByText("Acknowledged by sam").first()).toBeInViewport();
    await expect.poll(() => node.request("GET", `/api/v1/incidents/${id}`)).toMatchObject({ acknowledged_by: "sam" });
  });
});

test("override who is on call", async ({ operator, page, cluster: { node, nodes }, mock }) => {
  await addReceiver(node, "shop-ann", mock.url);
  await addReceiver(node, "shop-bob", mock.url, { scope: SCOPE, matchers: ["owner=bob"] });
  await node.request("PUT", "/api/v1/schedules/shop-duty", {
    scope: SCOPE,
    starts: "2020-01-06 09:00",
    rotation: ["shop-ann"],
  });
  created.push("schedules/shop-duty");

  await operator.open("Alerts", "On-call");
  await operator.click("Add override to shop-duty");
  await operator.choose("Stand-in", "shop-bob");
  expect(await pageProblems(page)).toEqual([]);
  await operator.click("Save");
  await expect(page.getByRole("main")).toContainText(/On call now\s*shop-bob/);
  // Each node loads the override by itself, and any of them may be the one that notifies.
  for (const member of nodes) {
    await expect
      .poll(() => member.request("GET", "/api/v1/on-call"))
      .toContainEqual(expect.objectContaining({ schedule: "shop-duty", receiver: "shop-bob" }));
  }

  await addService(node, "service:returns", { name: "Returns desk" });
  await node.report("service:returns", "critical", "down");
  await expect.poll(() => sentTo(mock.requests, "shop-bob")).toContain("Returns desk");
  expect(sentTo(mock.requests, "shop-ann")).not.toContain("Returns desk");
});
