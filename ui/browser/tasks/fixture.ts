// The setting of the everyday tasks: three nodes with authentication, and an operator of one team.
// All tasks share the cluster, so each uses names of its own.

import { once } from "node:events";
import { createServer, type IncomingHttpHeaders } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { expect, type Locator, type Page } from "@playwright/test";
import { test as base, type Node, withNodes } from "../nodes";

const NODES = Number(process.env.TASK_NODES ?? 3);

/** What a person does. Each click and each field is one step, counted from the overview. */
export class Person {
  steps = 0;
  readonly page: Page;

  constructor(page: Page) {
    this.page = page;
  }

  /** Counts an action for which there is no method. */
  step<T>(action: () => Promise<T>): Promise<T> {
    this.steps += 1;
    return action();
  }

  /** Opens a section, and optionally one of its tabs. */
  async open(section: string, tab?: string): Promise<void> {
    const menu = this.page.getByRole("button", { name: "Menu", exact: true });
    if (await menu.isVisible()) await this.click(menu);
    const link = (navigation: string, name: string) =>
      this.page.getByRole("navigation", { name: navigation, exact: true }).getByRole("link", { name, exact: true });
    await this.click(link("Main", section));
    if (tab) await this.click(link(section, tab));
  }

  /** Clicks the button, link, menu item or option with exactly this name. */
  click(target: string | Locator): Promise<void> {
    if (typeof target !== "string") return this.step(() => target.click());
    const named = (["button", "link", "menuitem", "option"] as const)
      .map((role) => this.foreground().getByRole(role, { name: target, exact: true }))
      .reduce((either, next) => either.or(next));
    return this.click(named.first());
  }

  fill(label: string | Locator, value: string): Promise<void> {
    return this.step(() => this.field(label).fill(value));
  }

  choose(label: string | Locator, option: string): Promise<unknown> {
    return this.step(() => this.field(label).selectOption(option));
  }

  private field(label: string | Locator): Locator {
    return typeof label === "string" ? this.foreground().getByLabel(label, { exact: true }) : label;
  }

  /** The open dialog, or else the page. */
  private foreground(): Locator {
    return this.page.locator("body, dialog[open]").last();
  }
}

/** A target for checks and receivers. It responds with "ok", and with status 500 to paths that contain `down`. */
interface Mock {
  url: string;
  requests: { path: string; headers: IncomingHttpHeaders; body: string }[];
}

interface Cluster {
  /** For preparing and verifying a task as an admin. */
  node: Node;
  nodes: Node[];
  /** The address of another node, which the browser uses. */
  url: string;
  operatorToken: string;
}

async function signedIn(page: Page, url: string, token: string | undefined, act: (person: Person) => Promise<void>) {
  const headers = { authorization: `Bearer ${token}`, origin: url };
  // This node may not have replicated the token yet.
  await expect.poll(async () => (await page.request.post(`${url}/auth/token`, { headers })).ok()).toBe(true);
  await page.goto(`${url}/ui/`);
  await expect(page.getByRole("banner")).toBeVisible();
  const person = new Person(page);
  await act(person);
  console.log(`${base.info().title}: ${person.steps} steps`);
}

/** `operator` is named `sam` and limited to `team=shop`. A test uses either that person or `admin`. */
export const test = base.extend<{ operator: Person; admin: Person; mock: Mock }, { cluster: Cluster }>({
  cluster: [
    // biome-ignore lint/correctness/noEmptyPattern: Playwright reads a fixture's dependencies from this pattern
    async ({}, provide) => {
      await withNodes(async (start) => {
        const nodes = await start(NODES, {
          auth: {},
          targets: { allow: ["127.0.0.1/32"] },
          defaults: { interval: "2s", timeout: "2s" },
        });
        const [node, other = node] = nodes;
        const adminToken = node.token ?? node.newToken("--role", "admin", "root");
        for (const member of nodes) member.token = adminToken;
        const operator = { name: "sam", role: "operator", selector: "team=shop" };
        const { token } = await node.request("POST", "/api/v1/tokens", operator);
        await provide({ node, nodes, url: other.url, operatorToken: token });
      });
    },
    { scope: "worker", timeout: 180_000 },
  ],
  operator: ({ page, cluster }, provide) => signedIn(page, cluster.url, cluster.operatorToken, provide),
  admin: ({ page, cluster }, provide) => signedIn(page, cluster.url, cluster.node.token, provide),
  // biome-ignore lint/correctness/noEmptyPattern: as above
  mock: async ({}, provide) => {
    const requests: Mock["requests"] = [];
    const server = createServer(async (request, response) => {
      const path = request.url ?? "";
      requests.push({ path, headers: request.headers, body: await text(request).catch(() => "") });
      response.writeHead(path.includes("down") ? 500 : 200).end("ok");
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    await provide({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests });
    server.close().closeAllConnections();
  },
});
