// The details on a database's page. Their response is mocked, so that no database server is needed.

import { expect } from "@playwright/test";
import type { ResourceDetails } from "../src/api/schemas";
import { test } from "./nodes";
import { pageProblems } from "./problems";
import { MARKUP } from "./shop";

const statement = `SELECT ${"a_very_long_column_name_".repeat(20)} FROM orders WHERE note = ${MARKUP}`;
const details: ResourceDetails = {
  collected_at: "2020-01-01T00:00:00.000Z",
  is_outdated: false,
  facts: [{ title: "Connections", value: "12 of 97" }],
  replication: {
    role: "primary",
    upstream: null,
    replicas: [{ resource_id: "database:standby", health_status: "WARNING", lag_seconds: 42 }],
  },
  tables: [
    {
      name: "statements",
      title: "Top statements",
      columns: Object.entries({ total: "ms", calls: "", database: "", statement: "" }).map(([name, unit]) => ({
        name,
        unit,
      })),
      rows: [[1260, 7, "shop", statement]],
    },
  ],
  notes: [MARKUP],
};

test("a database's page shows its replicas and statements, and follows their changes", async ({ start, page }) => {
  const [node] = await start();
  await node.declare("database:orders", { type: "DATABASE" });
  let json = details;
  await page.route("**/resources/*/details?*", (route) => route.fulfill({ json }));
  await page.goto(`${node.url}/ui/resources/database:orders`);
  await expect(page.getByRole("row", { name: "SELECT" }).getByRole("cell")).toHaveText([
    "1.26 s",
    "7",
    "shop",
    statement,
  ]);
  await expect(page.getByRole("definition").filter({ hasText: "lag 42 s" }).getByRole("link")).toHaveAttribute(
    "href",
    /resources\/database:standby$/,
  );
  expect(await pageProblems(page)).toEqual([]);

  json = { ...details, is_outdated: true };
  await page.setViewportSize({ width: 360, height: 900 });
  await expect(page.getByText("This is its last known state.")).toBeVisible();
  expect(await pageProblems(page)).toEqual([]);
});
