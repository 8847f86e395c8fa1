// Checks of the operator's team, for the tasks that start from an existing one.

import { expect } from "@playwright/test";
import type { Node } from "../nodes";
import type { Person } from "./fixture";

export const RESOURCES = "/api/v1/infrastructure/resources";

export const pathOf = (name: string): string => `${RESOURCES}/endpoint:${name.toLowerCase().replaceAll(" ", "-")}`;

export function addCheck(node: Node, name: string, url: string, more: object = {}) {
  return node.request("PUT", pathOf(name), {
    type: "ENDPOINT",
    name,
    labels: { team: "shop" },
    check: { http: { url } },
    ...more,
  });
}

export async function openCheck(person: Person, name: string): Promise<void> {
  await person.open("Resources");
  await person.fill(person.page.getByRole("searchbox"), name);
  await person.click(name);
}

export const expectHealth = (node: Node, name: string, health: string) =>
  expect.poll(() => node.request("GET", pathOf(name))).toMatchObject({ health_status: health });

/** Removes a test's checks, which would fail and notify during later tasks once their mock has stopped. */
export async function removeChecksOf(node: Node, origin: string): Promise<void> {
  for (const { resource_id: id, target } of await node.request("GET", `${RESOURCES}?fields=target`)) {
    if (target?.includes(new URL(origin).host)) await node.request("DELETE", `${RESOURCES}/${id}`);
  }
}
