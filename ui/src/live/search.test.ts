import { expect, test } from "vitest";
import type { Row } from "./fleet";
import { commonLabels, filterForLabel, parseSelector, search } from "./search";

test("label selectors are parsed as the node parses them", () => {
  const labels = { team: "Shop & Web", tier: "api", "a.b/c": "" };
  const yes = [
    "",
    "tier",
    "!test",
    "tier==api, tier!=web",
    "tier in (web, api)",
    "x notin (y)",
    'team="Shop & Web"',
    "a.b/c=",
  ];
  for (const text of yes) expect(parseSelector(text)?.(labels), text).toBe(true);
  for (const text of ["!tier", "tier=web", "tier notin (api)", "constructor"])
    expect(parseSelector(text)?.(labels), text).toBe(false);
  for (const text of ["a b", "=x", "tier in (api", ","]) expect(parseSelector(text), text).toBeUndefined();
  const odd = 'a "b", c\\=(d)';
  expect(parseSelector(filterForLabel(`team=${odd}`).labels ?? "")?.({ team: odd })).toBe(true);
});

const rows = Array.from({ length: 20 }, (_, n): Row => {
  const id = `host:h${n}`;
  return {
    ...{ resource_id: id, resource_type: "HOST", name: id, text: id, namespace: null, cluster_id: null, region: "eu" },
    ...{ labels: { os: "linux", rack: `r${n % 4}` }, health_since: "", depends_on: [] },
    ...(n % 4 === 3 ? { health_status: "CRITICAL", reason: "No power" } : { health_status: "HEALTHY", reason: "" }),
  };
});

test("results are sorted by severity, and counts ignore the health filter", () => {
  const result = search(rows, new URLSearchParams("q=H1&health_status=critical,warning"));
  expect(result.rows.map((row) => row.name)).toEqual(["host:h11", "host:h15", "host:h19"]);
  expect(result.counts).toMatchObject({ CRITICAL: 3, HEALTHY: 8 });
  expect(search(rows, new URLSearchParams()).rows[0]?.name).toBe("host:h3");
});

test("common labels exclude those that other resources also have", () => {
  const unhealthy = search(rows, new URLSearchParams("q=power")).rows;
  expect(commonLabels(unhealthy, rows).map(({ pair }) => pair)).toEqual(["rack=r3"]);
});
