// Checks a page for accessibility violations, horizontal overflow and rendered markup.

import { expect, type Page } from "@playwright/test";
import axe from "axe-core";

export async function pageProblems(page: Page): Promise<string[]> {
  await expect(page.getByRole("heading", { level: 1 })).not.toHaveText("Connecting…");
  await expect(page.locator(".loading")).toHaveCount(0);
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate<axe.AxeResults>(
    "axe.run({ rules: { 'target-size': { enabled: true } } })",
  );
  const isTooWide = await page.evaluate("document.documentElement.scrollWidth > innerWidth");
  return [
    ...violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary}`),
    ...(isTooWide ? ["the page is wider than the viewport"] : []),
    ...((await page.locator("img").count()) > 0 ? ["user-supplied markup was rendered as HTML"] : []),
  ];
}
