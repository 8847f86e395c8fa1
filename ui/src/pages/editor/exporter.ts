// Saves the check form as a scrape job, if its URL is that of an exporter.

import { recognizeExporter } from "../../api/checks";
import { SCRAPE_JOBS, saveObject } from "../../api/objects";
import type { RecognizedExporter } from "../../api/schemas";
import { number } from "../../base/format";
import type { Keys } from "./draft";

export function describeExporter({ products, metrics, error }: RecognizedExporter): string {
  if (error) return `The product is not recognized yet, because the scrape failed: ${error}`;
  if (products.length === 0)
    return `No profile recognizes its ${number(metrics)} metrics, so only a probe_success or *_up gives it health.`;
  return `Recognized ${products.join(" and ")}.`;
}

/** Returns the toast to show. */
export async function addExporter(declaration: Keys) {
  const found = await recognizeExporter(declaration);
  const saved = await saveObject(SCRAPE_JOBS, found.name, found.job);
  return { text: `${saved.text} ${describeExporter(found)}`, isError: saved.isError || Boolean(found.error) };
}
