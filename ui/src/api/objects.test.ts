import { expect, test } from "vitest";
import { type NodeState, savedToast } from "./objects";

test("a save names only the nodes that do not run the object", () => {
  const running: NodeState[] = [
    { name: "n1", state: "ok", problems: [] },
    { name: "n2", state: "stale", problems: ["its files differ"] },
  ];
  const behind: NodeState[] = [
    { name: "n3", state: "unreachable", problems: [] },
    { name: "n4", state: "failed", problems: ["unknown key"] },
  ];
  expect(savedToast("secret db", { nodes: running })).toEqual({ text: "Saved the secret db.", isError: false });
  expect(savedToast("secret db", { nodes: [...running, ...behind] })).toEqual({
    text: "Saved the secret db. Node n3 is unreachable. Node n4 failed: unknown key.",
    isError: true,
  });
});
