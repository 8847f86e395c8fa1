// Benchmark with 100,000 resources, 100 health changes per second and 1,000 connected browsers. It prints measurements
// and enforces no limits.

import { readFileSync } from "node:fs";
import { get } from "node:http";
import { expect, type Page } from "@playwright/test";
import { type Node, pushResource, test } from "./nodes";

const [RESOURCES, BROWSERS, BATCH] = [Number(process.env.RESOURCES ?? 100_000), 1000, 2000];
const MINUTES = Number(process.env.MINUTES ?? 5);
const OBSERVATIONS = "/api/v1/infrastructure/observations";
const id = (n: number) => (n % 50 === 0 ? `host:h${n / 50}` : `pod:app${n % 200}:p${n}`);
const wait = (millis: number) => new Promise((done) => setTimeout(done, millis));
const percentile = (all: number[], share: number) =>
  Math.round(all.toSorted((a, b) => a - b)[Math.ceil(share * all.length) - 1] ?? 0);

async function fill(node: Node): Promise<void> {
  for (let first = 0; first < RESOURCES; first += BATCH) {
    const numbers = Array.from({ length: BATCH }, (_, n) => first + n);
    const declared = numbers.map((n) => ({
      ...pushResource(id(n)),
      ...{
        id: id(n),
        region: `region-${Math.floor(n / 50) % 4}`,
        labels: { app: `app${n % 200}`, team: `team${n % 20}` },
      },
      ...(n % 50 === 0
        ? { type: "HOST" }
        : { type: "CONTAINER", namespace: `ns${n % 40}`, depends_on: [id(n - (n % 50))] }),
    }));
    await node.request("PUT", "/api/v1/infrastructure/resources", declared);
    for (const half of [numbers.slice(0, BATCH / 2), numbers.slice(BATCH / 2)]) {
      await node.request(
        "POST",
        OBSERVATIONS,
        half.map((n) => ({ resource_id: id(n), outcome: "ok" })),
      );
    }
  }
}

/** Degrades 50 resources and recovers 50 others every second, until the returned function is called. */
function churn(node: Node): () => Promise<void> {
  let isOn = true;
  const running = (async () => {
    for (let round = 0; isOn; round++) {
      const some = (turn: number, outcome: string) =>
        Array.from({ length: 50 }, (_, n) => ({ resource_id: id(1 + 50 * n + (turn % 40)), outcome, message: "slow" }));
      await Promise.all([
        wait(1000),
        node.request("POST", OBSERVATIONS, [...some(round + 1, "warning"), ...some(round, "ok")]),
      ]);
    }
  })();
  return () => {
    isOn = false;
    return running;
  };
}

/** Returns the longest input-to-paint latency that the browser reports. The minimum it can report is 16 ms. */
async function interaction(page: Page, act: () => Promise<unknown>): Promise<number> {
  await page.evaluate(`window.longest = 16; window.observer ??= new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) if (entry.interactionId) longest = Math.max(longest, entry.duration);
  }); observer.observe({ type: "event", durationThreshold: 16 })`);
  await act();
  await wait(700);
  return page.evaluate("longest");
}

function cpuSeconds(node: Node): number {
  const fields = readFileSync(`/proc/${node.process?.pid}/stat`, "utf8").split(" ");
  return (Number(fields[13]) + Number(fields[14])) / 100;
}

async function browsers(node: Node): Promise<void> {
  const [waits, sent] = [[] as number[], new Map<string, number>()];
  let [bytes, open] = [0, 0];
  const streams = Array.from({ length: BROWSERS }, (_, n) => {
    const seen = new Set<string>();
    return get(`${node.url}/api/v1/dashboard/situation/watch`, { agent: false }, (response) => {
      open += 1;
      response.on("error", () => {});
      // One client in a hundred never reads, to simulate stalled browsers.
      if (n % 100 === 0) return;
      response.on("data", (chunk: Buffer) => {
        bytes += chunk.length;
        const mark = chunk.toString("latin1").match(/fault-[a-z]/)?.[0];
        if (mark && !seen.has(mark) && seen.add(mark)) waits.push(Date.now() - (sent.get(mark) ?? 0));
      });
    });
  });
  await expect.poll(() => open).toBe(BROWSERS);
  const [began, cpu, before] = [Date.now(), cpuSeconds(node), bytes];
  for (const letter of "abcdefghij") {
    sent.set(`fault-${letter}`, Date.now());
    await node.report(id(RESOURCES - 51), "critical", `fault-${letter}`);
    await wait(3300);
    await node.report(id(RESOURCES - 51), "ok");
  }
  const seconds = (Date.now() - began) / 1000;
  console.log(`${BROWSERS} browsers: ${waits.length} of ${10 * (BROWSERS - BROWSERS / 100)} faults seen,`);
  console.log(
    `  p50 ${percentile(waits, 0.5)} ms, p99 ${percentile(waits, 0.99)} ms, ${Math.round((bytes - before) / seconds / BROWSERS)} B/s each,`,
  );
  console.log(`  node: ${((cpuSeconds(node) - cpu) / seconds).toFixed(2)} cores`);
  for (const stream of streams) stream.destroy();
}

test("a large fleet", async ({ start, page, browser, context }) => {
  test.setTimeout((MINUTES + 20) * 60_000);
  const [node] = await start(1, { cluster: { name: "home", shards: 16 } });
  await fill(node);
  await node.report(id(RESOURCES - 50), "critical", "no power");
  const stop = churn(node);
  await wait(20_000);
  const [began, cpu] = [Date.now(), cpuSeconds(node)];
  await wait(15_000);
  console.log(
    `no browsers connected: node ${((1000 * (cpuSeconds(node) - cpu)) / (Date.now() - began)).toFixed(2)} cores`,
  );

  for (const [path, shown] of [
    ["", ".causes li"],
    ["resources", "tbody tr"],
  ] as const) {
    const times = [];
    for (let round = 0; round < 5; round++) {
      const fresh = await browser.newPage();
      await fresh.addInitScript(`new MutationObserver(() => { if (document.querySelector("${shown}")) window.shown ??= performance.now() })
        .observe(document, { childList: true, subtree: true })`);
      await wait(2000);
      await fresh.goto(`${node.url}/ui/${path}`);
      times.push(
        Number(
          await (await fresh.waitForFunction(() => Reflect.get(window, "shown"), null, { polling: 200 })).jsonValue(),
        ),
      );
      await fresh.close();
    }
    console.log(
      `first view of /ui/${path}, cold: median ${percentile(times, 0.5)} ms, worst ${percentile(times, 1)} ms`,
    );
  }
  await browsers(node);

  await page.goto(`${node.url}/ui/resources`);
  await page.waitForFunction(() => !!document.querySelector("tbody tr") && !document.querySelector(".loading"), null, {
    timeout: 120_000,
    polling: 100,
  });
  console.log(`all rows loaded: ${Math.round(await page.evaluate<number>("performance.now()"))} ms`);
  const menu = (name: string) => () => page.locator("nav a", { hasText: name }).first().click();
  const acts = {
    typing: () => page.locator("[type=search]").pressSequentially("app17:p1", { delay: 200 }),
    clearing: () =>
      page
        .locator("[type=search]")
        .selectText()
        .then(() => page.keyboard.press("Delete")),
    "health filter": () => page.locator("[aria-pressed]").nth(1).dblclick({ delay: 300 }),
    selecting: () => page.locator("tbody input").first().click(),
    scrolling: () => page.locator("tbody a").first().press("End"),
    finding: () => page.keyboard.press("Control+k").then(() => page.keyboard.type("h199", { delay: 200 })),
    closing: () => page.keyboard.press("Escape"),
    topology: menu("Topology"),
    overview: menu("Overview"),
    resources: menu("Resources"),
  };
  const times = new Map(Object.keys(acts).map((name) => [name, [] as number[]]));
  for (let round = 0; round < 3; round++) {
    for (const [name, act] of Object.entries(acts)) times.get(name)?.push(await interaction(page, act));
  }
  for (const [name, all] of times) console.log(`${name}: ${all.join(", ")} ms`);

  const tools = await context.newCDPSession(page);
  for (let minute = 0; minute <= MINUTES; minute++) {
    await tools.send("HeapProfiler.collectGarbage");
    const { usedSize } = await tools.send("Runtime.getHeapUsage");
    if (minute % 5 === 0 || minute === MINUTES)
      console.log(`heap after ${minute} min: ${(usedSize / 1e6).toFixed(1)} MB, “${await page.title()}”`);
    if (minute < MINUTES) await wait(60_000);
  }
  await stop();
});
