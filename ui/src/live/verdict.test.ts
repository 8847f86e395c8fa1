import { expect, test } from "vitest";
import { noCounts, type Situation } from "../api/types";
import { judge } from "./verdict";

const well: Situation = {
  ...{ cluster: "home", counts: { ...noCounts(), HEALTHY: 3 }, problems: 0, unowned: 0, coverage: 1 },
  ...{ worst: "HEALTHY", alerts_known: true, causes: [], cells: [], changes: [], nodes: [] },
};
const HERE = 1_000_000;
const said = (situation: Situation, age: number, silence: number) =>
  judge({ situation, beat: { at: 5_000_000, here: HERE, age } }, HERE + silence, 0);

test("all is well only with fresh data of checks that were made", () => {
  expect(said(well, 200, 900)).toMatchObject({ health: "HEALTHY", headline: "All systems operational" });
  expect(said(well, 11_000, 0).blind).toContain("lost quorum");
  expect(said(well, 0, 11_000).blind).toContain("is not responding");
  expect(said(well, 6000, 6000).headline).toMatch(/^Status unknown since/);
  expect(said(well, 0, -60_000).health, "the browser's clock was set back").toBe("UNKNOWN");
  expect(said({ ...well, coverage: 0.989 }, 0, 0).headline).toBe("Status unknown: only 98 % of checks ran");
  expect(said({ ...well, counts: noCounts() }, 0, 0).health).toBe("UNKNOWN");
  expect(said({ ...well, coverage: null }, 0, 0).health).toBe("UNKNOWN");
  expect(said({ ...well, alerts_known: false }, 0, 0).health).toBe("UNKNOWN");
  expect(judge({}, HERE, 0).headline).toBe("Status unknown");
});
