// Reads of security findings, and the upload of a Trivy report.

import { useState } from "react";
import { buildUrl, type QueryParams } from "../base/url";
import { get, write } from "./client";
import type { FindingImport, FindingList } from "./schemas";
import { useQuery } from "./useQuery";

export const FINDINGS = "/api/v1/findings";
export const IMPORTS = `${FINDINGS}/imports`;
/** The tab holds the text and its parsed form in memory. */
const MAX_REPORT_MIB = 128;
/** The keys that the node reads. A report can also contain matched secrets and the image's environment. */
const TRIVY_KEYS = [
  ...["SchemaVersion", "CreatedAt", "ArtifactName", "Metadata", "Results"],
  ...["ImageID", "OS", "Family", "EOSL", "Reference", "RepoTags", "RepoDigests"],
  ...["Class", "Vulnerabilities", "VulnerabilityID", "PkgName", "FixedVersion", "Severity"],
];

/** Polls the first page of findings, and one more after each call of `loadMore`. */
export function useFindings(filter: QueryParams, pageSize: number) {
  const [pages, setPages] = useState(1);
  const path = (token?: string) => buildUrl(FINDINGS, { ...filter, limit: `${pageSize}`, continue: token });
  const load = async (signal: AbortSignal) => {
    let list = await get<FindingList>(path(), signal);
    for (let page = 1; page < pages && list.next; page++) {
      const more = await get<FindingList>(path(list.next), signal);
      list = { ...more, items: [...list.items, ...more.items] };
    }
    return list;
  };
  return { query: useQuery(path(), 15, { load, refetchOn: pages }), loadMore: () => setPages(pages + 1) };
}

export async function importTrivyReport(file: File, isComplete: boolean, name?: string): Promise<FindingImport> {
  if (file.size > MAX_REPORT_MIB * 2 ** 20) {
    throw new Error(`${file.name} is larger than ${MAX_REPORT_MIB} MiB. Scan with --severity HIGH,CRITICAL.`);
  }
  const report = await file
    .text()
    .then(JSON.parse)
    .catch(() => null);
  if (!report) throw new Error(`${file.name} is empty, truncated or not JSON. Scan with --format json.`);
  if (!report.SchemaVersion) {
    throw new Error(`${file.name} is not a Trivy report. To compare a state, run bellwether finding import.`);
  }
  const trivy = JSON.parse(JSON.stringify(report, TRIVY_KEYS));
  const covers = isComplete ? ["critical", "high"] : undefined;
  return (await write("POST", IMPORTS, { name, trivy, covers })).json();
}
