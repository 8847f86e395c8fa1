import { expect, test } from "vitest";
import { formatLabels, parseLabels } from "./labels";

test("every label survives being shown as text", () => {
  const labels = { team: "shop", empty: "", "odd key": ' a, "b"=c\n', path: "C:\\temp" };
  expect(parseLabels(formatLabels(labels))).toEqual(labels);
});

test("spaces and a final comma are accepted, but a missing comma or value is not", () => {
  expect(parseLabels(" site = Büro Köln ,env=prod, ")).toEqual({ site: "Büro Köln", env: "prod" });
  for (const text of ["shop", "a=b c=d", "=x", 'a="\\x"']) expect(parseLabels(text), text).toBeUndefined();
});
