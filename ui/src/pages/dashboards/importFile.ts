// Reads a dashboard's file, which the node converts from Grafana's formats.

import { JSON_BODY, send } from "../../api/client";
import type { DashboardModel } from "./model";

const MAX_FILE_SIZE = 5 * 1024 * 1024;

/** Decodes UTF-8, or UTF-16 with or without a byte order mark, and falls back to Windows-1252. */
function decodeText(bytes: Uint8Array): string {
  const [first, second] = bytes;
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0))
    return new TextDecoder("utf-16le").decode(bytes);
  if ((first === 0xfe && second === 0xff) || first === 0) return new TextDecoder("utf-16be").decode(bytes);
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    return new TextDecoder("windows-1252").decode(bytes);
  }
}

export function parseFile(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(decodeText(bytes));
  } catch (error) {
    throw new Error(
      `The file is not valid JSON: ${(error as Error).message}. In Grafana, choose Export, then Export as JSON.`,
    );
  }
}

/** Returns the dashboard in a file from Grafana or Bellwether, without saving it. */
export async function convertFile(file: File): Promise<DashboardModel> {
  if (file.size > MAX_FILE_SIZE) throw new Error("The file is larger than 5 MiB.");
  const body = JSON.stringify(parseFile(new Uint8Array(await file.arrayBuffer())));
  return (await send("/api/v1/dashboard/convert", { method: "POST", headers: JSON_BODY, body })).json();
}

/** Lists each distinct note once, with the first panel that has it. */
export function notesOf({ panels }: DashboardModel): string[] {
  const titles = new Map<string, string[]>();
  for (const { title, notes = [] } of panels) {
    for (const note of notes) titles.set(note, [...(titles.get(note) ?? []), title || "Untitled"]);
  }
  return [...titles].map(
    ([note, [first, ...others]]) => `${first}${others.length > 0 ? ` and ${others.length} more` : ""}: ${note}`,
  );
}
