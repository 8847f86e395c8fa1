// Playwright fixtures that run real nodes on the loopback interface for the duration of a test.

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test as base, expect } from "@playwright/test";

export const BINARY = process.env.BELLWETHER_BINARY ?? "bellwether";
const RESOURCES = "/api/v1/infrastructure/resources";

async function freePorts(amount: number): Promise<number[]> {
  const servers = Array.from({ length: amount }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}

export class Node {
  process?: ChildProcess;
  token?: string;
  readonly directory: string;
  readonly url: string;

  constructor(directory: string, url: string) {
    [this.directory, this.url] = [directory, url];
  }

  start(): void {
    const log = openSync(join(this.directory, "log"), "a");
    this.process = spawn(BINARY, ["run", "--config", join(this.directory, "node.yaml")], {
      stdio: ["ignore", log, log],
    });
  }

  async kill(): Promise<void> {
    const running = this.process;
    if (running?.exitCode === null && running.signalCode === null && running.kill("SIGKILL"))
      await once(running, "exit");
  }

  /** Runs a command through the node's Unix socket, which needs no token. */
  command(...words: string[]): string {
    const server = `unix:${join(this.directory, "data/api.sock")}`;
    return execFileSync(BINARY, ["--server", server, ...words], { stdio: "pipe" }).toString();
  }

  newToken(...options: string[]): string {
    return this.command("token", "create", ...options).match(/bw_\w+/)?.[0] ?? "";
  }

  /** Sends a request and retries until it succeeds, because a shard may be electing a leader. */
  // biome-ignore lint/suspicious/noExplicitAny: each test asserts the shape that it expects
  async request(method: string, path: string, body?: unknown): Promise<any> {
    let text = "";
    const headers = {
      "content-type": "application/json",
      ...(this.token && { authorization: `Bearer ${this.token}` }),
    };
    await expect(async () => {
      const response = await fetch(this.url + path, { method, headers, body: JSON.stringify(body) });
      text = await response.text();
      expect(response.ok, text).toBe(true);
    }).toPass({ timeout: 60_000, intervals: [200] });
    return /^[[{]/.test(text) ? JSON.parse(text) : text;
  }

  /** Creates a resource with a push check and reports it healthy. */
  async declare(id: string, more: object = {}): Promise<void> {
    await this.request("PUT", `${RESOURCES}/${id}`, { ...pushResource(id), ...more });
    await this.report(id, "ok");
  }

  report(id: string, outcome: string, message?: string, metrics?: object) {
    return this.request("POST", `${RESOURCES}/${id}/observations`, { outcome, message, metrics });
  }
}

export const pushResource = (name: string) => ({
  type: "SERVICE",
  name,
  failures: 1,
  successes: 1,
  flapping: false,
  check: { push: { ttl: "1d" } },
});

async function prepare(home: string, amount: number, more: object): Promise<Node[]> {
  const names = Array.from({ length: amount }, (_, n) => `n${n + 1}`);
  const addresses = (await freePorts(2 * amount)).map((port) => `127.0.0.1:${port}`);
  if (amount > 1) execFileSync(BINARY, ["certs", "--out", join(home, "certs"), ...names], { stdio: "pipe" });
  return names.map((name, n) => {
    const [directory, http, peer] = [join(home, name), addresses[n], addresses[amount + n]];
    const tls = { ca_file: "../certs/ca.pem", cert_file: `../certs/${name}.pem`, key_file: `../certs/${name}.key` };
    const config = {
      cluster: { name: "home", shards: 4 },
      node: { name, zone: name, data_dir: "data" },
      listen: { http, grpc: "127.0.0.1:0", ...(amount > 1 && { peer }) },
      ...(amount > 1 && { peers: addresses.slice(amount), tls }),
      resources: [],
      ...more,
    };
    mkdirSync(directory);
    writeFileSync(join(directory, "node.yaml"), JSON.stringify(config));
    return new Node(directory, `http://${http}`);
  });
}

async function formCluster(first: Node, amount: number, hasAuth: boolean): Promise<void> {
  const patience = { timeout: 90_000, intervals: [300] };
  if (hasAuth) {
    await expect(() => first.command("cluster", "init")).toPass(patience);
    await expect(() => {
      first.token = first.newToken("--role", "admin", "root");
    }).toPass(patience);
  } else {
    await first.request("POST", "/api/v1/cluster/init");
  }
  await expect(async () => {
    const { meta, shards, moves } = await first.request("GET", "/api/v1/cluster");
    expect([moves, [meta, ...shards].filter(({ voters }) => voters.length < amount)]).toEqual([[], []]);
  }).toPass(patience);
}

/** Starts a cluster. The second argument is merged into each node's configuration. */
type Start = (amount?: number, more?: object) => Promise<[Node, ...Node[]]>;

/** Runs `act`, and then stops the nodes that it started. */
export async function withNodes(act: (start: Start) => Promise<void>): Promise<void> {
  const home = mkdtempSync(join(tmpdir(), "bellwether-ui-"));
  const all: Node[] = [];
  try {
    await act(async (amount = 1, more = {}) => {
      all.push(...(await prepare(home, amount, more)));
      const [first, ...others] = all as [Node, ...Node[]];
      for (const node of all) node.start();
      if (amount > 1) await formCluster(first, amount, "auth" in more);
      for (const node of all) await node.request("GET", "/readyz");
      return [first, ...others];
    });
  } finally {
    await Promise.all(all.map((node) => node.kill()));
    rmSync(home, { recursive: true });
  }
}

export const test = base.extend<{ start: Start }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright reads a fixture's dependencies from this pattern
  start: ({}, provide) => withNodes(provide),
  // Uncaught exceptions and Content Security Policy violations fail the test.
  page: async ({ page }, provide) => {
    const errors: string[] = [];
    page.on("pageerror", (error) => errors.push(error.message));
    page.on("console", (message) => message.text().includes("Content Security Policy") && errors.push(message.text()));
    await provide(page);
    expect(errors).toEqual([]);
  },
});
