import { expect, test } from "vitest";
import { notesOf, parseFile } from "./importFile";
import type { Panel } from "./model";

test("common encodings are decoded, and invalid files are rejected with a reason", () => {
  const json = JSON.stringify({ title: "Küche" });
  const wide = Buffer.from(`\ufeff${json}`, "utf16le");
  const saved = [
    Buffer.from(`\ufeff${json}`),
    Buffer.from(json, "latin1"),
    wide,
    wide.subarray(2),
    Buffer.from(wide).swap16(),
  ];
  for (const bytes of saved) expect(parseFile(bytes)).toEqual({ title: "Küche" });
  expect(() => parseFile(Buffer.from("title: x"))).toThrow("The file is not valid JSON");
});

test("a note that several panels have is listed once", () => {
  const panel = (title: string, notes?: string[]): Panel => ({ title, kind: "line", width: 6, queries: [], notes });
  const panels = [panel("CPU", ["No links."]), panel("Load"), panel("", ["No links.", "No shift."])];
  expect(notesOf({ title: "Hosts", panels })).toEqual(["CPU and 1 more: No links.", "Untitled: No shift."]);
});
