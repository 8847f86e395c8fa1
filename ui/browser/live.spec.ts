// Live updates during failures: resource outages, leader changes, quorum loss, and loss of the serving node.

import { expect, type Page } from "@playwright/test";
import { createClient } from "graphql-ws";
import WebSocket from "ws";
import { type Node, test } from "./nodes";

const headline = (page: Page) => page.getByRole("heading", { level: 1 });

test("an outage appears live in more tabs than the browser's connection limit", async ({ start, page, context }) => {
  const [node] = await start();
  await node.declare("service:shop");
  const tabs = [page, ...(await Promise.all(Array.from({ length: 7 }, () => context.newPage())))];
  for (const tab of tabs) {
    await tab.goto(node.url);
    await expect(headline(tab)).toHaveText("All systems operational");
  }
  await node.report("service:shop", "critical", "connection refused");
  for (const tab of tabs) await expect(tab).toHaveTitle(/^1 problem, unacknowledged/);
  await expect(page.getByRole("region", { name: "Problems" })).toContainText("connection refused");
  await node.report("service:shop", "ok");
  await expect(headline(page)).toHaveText("All systems operational");
});

test("browser clock skew does not affect durations", async ({ start, page }) => {
  const [node] = await start();
  await node.declare("service:shop");
  await node.report("service:shop", "critical");
  // Disable the shared worker, as on Android, because Playwright cannot set a worker's clock.
  await page.addInitScript("delete window.SharedWorker");
  await page.clock.setSystemTime(Date.now() + 5 * 3_600_000);
  await page.goto(node.url);
  await expect(page.getByRole("region", { name: "Problems" }).locator("time")).toHaveText(/^\d+ s$/);
});

test("no update is missed when leaders and the serving node are killed", async ({ start, page }) => {
  const [own, ...others] = await start(3);
  const ids = Array.from({ length: 12 }, (_, n) => `service:s${n}`);
  for (const id of ids) await own.declare(id);
  await page.goto(`${own.url}/ui/resources?resource_type=SERVICE`);
  await expect(page.getByText("12 resources")).toBeVisible();
  await page.evaluate("window.isSamePage = true");
  const rounds = Number(process.env.BELLWETHER_ROUNDS ?? 2);
  test.setTimeout(120_000 + rounds * 60_000);
  for (let round = 0; round < rounds; round++) {
    const { nodes } = await own.request("GET", "/api/v1/cluster");
    const leads = (node: Node) => nodes.find(({ api }: { api: string }) => api === node.url).leads;
    const leader = others.toSorted((a, b) => leads(b) - leads(a))[0] as Node;
    const [victim, survivor] = round % 2 === 0 ? [leader, own] : [own, leader];
    await victim.kill();
    const [outcome, health] = round % 2 === 0 ? ["critical", "Critical"] : ["warning", "Warning"];
    for (const id of ids) await survivor.report(id, outcome, `round ${round}`);
    victim.start();
    const rows = page.getByRole("row").filter({ hasText: `round ${round}` });
    await expect(rows.getByRole("img", { name: health })).toHaveCount(ids.length);
    await victim.request("GET", "/readyz");
  }
  expect(await page.evaluate("window.isSamePage")).toBe(true);
});

test("the status is unknown when the node loses quorum or is down", async ({ start, page }) => {
  const [own, ...others] = await start(3);
  await own.declare("service:shop");
  await page.goto(own.url);
  await expect(page.getByRole("link", { name: "3 of 3 nodes" })).toBeVisible();
  const colour = () =>
    page
      .locator(".named-tiles .HEALTHY")
      .first()
      .evaluate((mark) => getComputedStyle(mark).getPropertyValue("--health"));
  const green = await colour();
  const usage = () => own.request("GET", "/api/v1/cluster/usage?by=route");
  for (const node of [own, ...others]) await node.request("GET", "/livez");
  await expect.poll(usage).toMatchObject({
    items: expect.arrayContaining([expect.objectContaining({ route: "GET /livez", calls: 3 })]),
  });
  for (const node of others) await node.kill();
  expect((await usage()).missing_nodes.toSorted()).toEqual(["n2", "n3"]);
  await expect(headline(page)).toHaveText(/^Status unknown since \d\d:\d\d/);
  await expect(page.getByRole("alert")).toContainText("lost quorum");
  expect(await colour()).not.toBe(green);
  await expect(page.getByRole("alert").getByRole("link", { name: "n2" })).toHaveAttribute(
    "href",
    `${others[0]?.url}/ui/`,
  );

  for (const node of others) node.start();
  await expect(page.getByRole("alert")).toBeHidden();
  await own.kill();
  await expect(page.getByRole("alert")).toContainText("is not responding");
  await expect(page).toHaveTitle(/^Status unknown/);
  expect(await colour()).not.toBe(green);
});

test("a frozen tab catches up when it resumes", async ({ start, page, context }) => {
  const seconds = Number(process.env.BELLWETHER_AWAY_SECONDS ?? 12);
  test.setTimeout(120_000 + seconds * 1000);
  const [node] = await start();
  for (const id of ["service:gone", "service:shop"]) await node.declare(id);
  await page.goto(`${node.url}/ui/resources`);
  await expect(page.getByText("2 resources")).toBeVisible();
  const browser = await context.newCDPSession(page);
  // An automated browser treats every tab as visible and never freezes one, so fake the visibility change and pause the
  // page's scripts in the debugger.
  const hide = (value: boolean) =>
    page.evaluate((value) => {
      Object.defineProperty(document, "hidden", { value, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, value);
  await hide(true);
  await expect(page.getByText("This list may be out of date")).toBeVisible();
  await browser.send("Debugger.enable");
  await browser.send("Debugger.pause");
  await node.report("service:shop", "critical", "while the tab was hidden");
  await node.request("DELETE", "/api/v1/infrastructure/resources/service:gone");
  // A fixed sleep is intended: the tab must stay frozen for longer than the staleness limit.
  await new Promise((done) => setTimeout(done, seconds * 1000));
  await browser.send("Debugger.resume");
  await hide(false);
  await expect(page.getByText("This list may be out of date")).toBeHidden();
  await expect(page).toHaveTitle(/^1 problem/);
  await expect(page.getByRole("row")).toHaveText([/Name/, /service:shop.*while the tab was hidden/]);
});

test("a graphql-ws subscription resumes on another node after its node is killed", async ({ start }) => {
  const [first, second] = (await start(3)) as [Node, Node];
  await first.declare("service:shop");
  const response = await first.request("POST", "/graphql", { query: "{ resources { cursor } }" });
  let cursor: string = response.data.resources.cursor;
  const query = `subscription ($cursor: String) {
    watch(cursor: $cursor, filter: { resourceType: ["SERVICE"] }) { kind cursor resource { reason } } }`;
  type WatchEvent = { watch: { kind: string; cursor: string; resource: { reason: string } } };
  const collectReasons = async (node: Node, amount: number) => {
    const client = createClient({ url: `${node.url.replace("http", "ws")}/graphql`, webSocketImpl: WebSocket });
    const reasons: string[] = [];
    for await (const { data } of client.iterate<WatchEvent>({ query, variables: { cursor } })) {
      cursor = data?.watch.cursor ?? cursor;
      if (data?.watch.kind === "TRANSITION" && reasons.push(data.watch.resource.reason) === amount) break;
    }
    await client.dispose();
    return reasons;
  };
  await first.report("service:shop", "critical", "one");
  expect(await collectReasons(first, 1)).toEqual(["one"]);
  await first.kill();
  await second.report("service:shop", "warning", "two");
  await second.report("service:shop", "critical", "three");
  expect(await collectReasons(second, 2)).toEqual(["two", "three"]);
});
