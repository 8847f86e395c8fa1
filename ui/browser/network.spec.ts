// The network map and a device's ports, with simulated switches behind a real `snmp` source; and open ports.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { expect } from "@playwright/test";
import { BINARY, test as base, pushResource } from "./nodes";
import { pageProblems } from "./problems";

/** `switches` runs a command of tests/src/bin/switches.rs, and returns its response. */
const test = base.extend<{ switches: (command: string) => Promise<string> }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright reads a fixture's dependencies from this pattern
  switches: async ({}, provide) => {
    const simulator = spawn(join(dirname(BINARY), "switches"), { stdio: ["pipe", "pipe", "inherit"] });
    const responses = createInterface(simulator.stdout)[Symbol.asyncIterator]();
    await provide(async (command) => {
      simulator.stdin.write(`${command}\n`);
      const response = await responses.next();
      if (response.done) throw new Error("the simulated switches have exited");
      return response.value;
    });
    simulator.kill();
  },
});

const HOST = "<img/src=x>";

test("the map shows links and follows a failure, and a device lists its ports", async ({
  start,
  switches,
  page,
}, info) => {
  const targets = [await switches("add core 4"), await switches("add floor1 4"), await switches("add floor2 4")];
  const cables = ["connect core 1 floor1 1", "connect core 2 floor1 2", "connect core 3 floor2 1"];
  for (const command of [...cables, `neighbor floor2 2 ${HOST} eth0`, "load core 3 40 5", "down core 4"])
    expect(await switches(command)).toBe("ok");
  const community_file = info.outputPath("community");
  writeFileSync(community_file, "test-community");
  const [node] = await start(1, {
    sources: [{ snmp: { name: "lab", targets, community_file }, interval: "1s", timeout: "900ms" }],
  });

  await page.goto(`${node.url}/ui/network`);
  const [map, links] = [page.getByRole("region", { name: "Map" }), page.getByRole("table")];
  await expect(page.getByText("3 devices and 4 links.")).toBeVisible();
  await expect(map.getByRole("link")).toHaveText(["core", "floor1", "floor2", HOST]);
  await expect(map.getByText(/^2 links, \d+ %$/)).toBeVisible();
  await expect(links.getByRole("row").nth(1)).toHaveText(/core eth3.*Mbit\/s[345]\d %/);

  await switches("down core 2");
  await switches("down floor1 2");
  await expect(map.getByText(/^1 of 2/)).toBeVisible();
  await expect(links.getByRole("row").nth(1)).toHaveText(/core eth2.*down/);
  expect(await pageProblems(page)).toEqual([]);

  await map.getByRole("link", { name: "core" }).press("Enter");
  const card = page.locator("section", { has: page.getByRole("heading", { name: "Ports", exact: true }) });
  const ports = card.locator("tr[data-id^='port:']");
  await expect(ports).toHaveText([/^eth2.*down/, /^eth1floor1 eth1/, /^eth3floor2 eth1.*Mbit\/s/]);
  await page.getByLabel("Show 1 unused port").check();
  await expect(ports).toHaveCount(4);

  await expect(page.getByRole("definition").filter({ hasText: "floor1" })).toContainText("core eth2");

  await page.emulateMedia({ colorScheme: "dark" });
  await page.setViewportSize({ width: 360, height: 900 });
  expect(await pageProblems(page)).toEqual([]);
  await page.getByRole("link", { name: "Network map" }).click();
  await expect(map).toBeVisible();
  await expect(links.locator("tbody tr")).toHaveCount(3);
  await expect(links).not.toContainText("floor2 eth2");
  expect(await pageProblems(page)).toEqual([]);

  await page.goto(node.url);
  await expect(page.locator(".region a[href*='/device:']")).toHaveCount(3);
  await expect(page.locator(".region a[href*='/port:']")).toHaveCount(0);
});

test("an unexpected port can be accepted, and redundant dependencies are listed", async ({ start, page }) => {
  const listener = createServer().listen(0, "127.0.0.1").unref();
  await once(listener, "listening");
  const { port } = listener.address() as AddressInfo;
  const exposure = {
    ...pushResource("exposure"),
    ...{ type: "HOST", interval: "2s", timeout: "1900ms", depends_on_any: ["service:left", "service:right"] },
    check: { ports: { expect: [], scan: [port], loopback: true } },
  };
  const [node] = await start(1, { resources: [pushResource("left"), pushResource("right"), exposure] });

  await page.goto(`${node.url}/ui/resources/host:exposure`);
  const summary = page.getByRole("region", { name: "Summary" });
  await expect(page.locator(".relations")).toContainText("Depends on any ofleftright");
  await expect(summary).toContainText(`unexpected open port ${port}`);
  await page.getByRole("button", { name: `Accept port ${port}` }).click();
  await expect(page.getByRole("button", { name: `Revoke port ${port}` })).toBeVisible();
  await expect(summary).toContainText("Healthy");
  expect(await pageProblems(page)).toEqual([]);

  await page.goto(`${node.url}/ui/resources?depends_on=service:left`);
  await expect(page.getByRole("link", { name: "exposure" })).toBeVisible();
  listener.close();
});
