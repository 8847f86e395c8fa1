// Time ranges in links.

import { expect } from "@playwright/test";
import { test } from "./tasks/fixture";

test("a link with an invalid range says so until another is chosen", async ({ cluster, operator, page }) => {
  const warning = page.getByText("The time range in the URL is invalid.");
  for (const path of ["explore?from=2024-03-05T12:00Z&to=2024-03-05T11:00Z", "uptime?from=yesterday"]) {
    await page.goto(`${cluster.url}/ui/${path}`);
    await expect(warning).toBeVisible();
    await operator.choose("Time range", "Last 7 days");
    await expect(warning).toBeHidden();
  }
});
