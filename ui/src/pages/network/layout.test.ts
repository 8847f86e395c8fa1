import { expect, test } from "vitest";
import type { Health } from "../../api/types";
import { captionsOf } from "./captions";
import { layoutMap } from "./layout";
import { type Device, linksOf, type Measured, type Port } from "./links";

function port(device: string, name: string, neighbor: string, far: string, health_status: Health = "HEALTHY"): Port {
  const labels = { device, port: name, neighbor_device: neighbor, neighbor_name: neighbor, neighbor_port: far };
  return { resource_id: `${device}:${name}`, name: `${device} ${name}`, labels, health_status, reason: "" };
}

const cable = (a: string, b: string) => [port(a, `to-${b}`, b, `to-${a}`), port(b, `to-${a}`, a, `to-${b}`)];

/** A port whose neighbour the source did not match with one of its devices. */
function unmatched(...parameters: Parameters<typeof port>): Port {
  const one = port(...parameters);
  const { neighbor_device: _, ...labels } = one.labels;
  return { ...one, labels };
}

/** Every device that has a port is monitored. */
function network(ports: Port[], utilization: Record<string, number> = {}, critical = /^$/, search = "") {
  const device = (name: string): [string, Device] => [
    name,
    { name, health_status: critical.test(name) ? "CRITICAL" : "HEALTHY" },
  ];
  const devices = new Map(ports.map(({ labels }) => device(labels.device ?? "")));
  const measured = Object.entries(utilization).map(([id, percent]) => {
    const metrics = { extra: { utilization_in_percent: 0, utilization_out_percent: percent } };
    return [id, { resource_id: id, metrics } as unknown as Measured] as const;
  });
  const links = linksOf(ports, devices, new Map(measured));
  const { boxes, edges } = layoutMap(devices, links, (key) => key === search, new Set());
  const column = (n: number) => boxes.filter((box) => box.column === n).sort((a, b) => a.line - b.line);
  return { links, boxes, edges, column: (n: number) => column(n).map((box) => box.size ?? box.name) };
}

test("both ends of a link count once, even if they name each other's ports differently", () => {
  const ports = [port("a", "1", "b", "Gi9"), port("a", "2", "b", "8"), port("b", "8", "a", "x", "CRITICAL")];
  const { links } = network([...ports, port("b", "9", "a", "y")], { "a:1": 10, "b:9": 30 });
  expect(
    links.map(({ port, farPort, health, utilization }) => [port.name, farPort?.name, health, utilization]),
  ).toEqual([
    ["a 1", "b 9", "HEALTHY", 30],
    ["a 2", "b 8", "CRITICAL", undefined],
  ]);
});

test("the last utilisation of a silent device is ignored", () => {
  const { links } = network([port("a", "1", "b", "1", "UNKNOWN"), port("b", "1", "a", "1")], { "a:1": 80, "b:1": 1 });
  expect(links).toMatchObject([{ from: "b", health: "UNKNOWN", utilization: 1 }]);
});

test("hosts with one factory name are separate, and a host with two links is one", () => {
  const phones = ["a", "b"].map((name) => port(name, "1", "phone", "WAN"));
  const { column } = network([
    ...cable("a", "b"),
    ...phones,
    port("a", "2", "nas", "eth0"),
    port("b", "2", "nas", "eth1"),
  ]);
  expect([...column(1), ...column(2)].sort()).toEqual(["b", "nas", "phone", "phone"]);
});

test("ports that name each other link two sources, and a loop on one device is no link", () => {
  const loop = [unmatched("a", "7", "a", "8"), unmatched("a", "8", "a", "7")];
  const { links } = network([
    ...loop,
    unmatched("a", "1", "b", "2"),
    unmatched("b", "2", "a", "1"),
    unmatched("a", "3", "b", "9"),
  ]);
  expect(links.map(({ from, to }) => `${from} ${to}`)).toEqual(["a b", "a ?b"]);
});

test("a disabled port is no link", () => {
  const { links } = network([{ ...port("a", "1", "old", "1"), reason_code: "unused" }, port("a", "2", "new", "1")]);
  expect(links.map(({ to }) => to)).toEqual(["?new"]);
});

test("long names stay distinguishable", () => {
  const names = ["floor-3.campus.north.example.org", ...[1, 2].map((n) => `router.${"long.".repeat(9)}site${n}`)];
  const { boxes } = network(names.flatMap((name) => cable("core", name)));
  expect([...captionsOf(boxes).values()].sort()).toEqual([
    "core",
    "floor-3",
    "router.long.long.l…g.long.long.site1",
    "router.long.long.l…g.long.long.site2",
  ]);
});

test("health and load do not reorder boxes", () => {
  const ports = ["a", "b", "c", "d"].flatMap((name) => cable("core", name));
  expect(network(ports, { "c:to-core": 95 }, /^b$/).column(1)).toEqual(["a", "b", "c", "d"]);
});

test("a ring is drawn with every link, and no boxes overlap", () => {
  const { boxes, edges } = network([0, 1, 2, 3, 4].flatMap((n) => cable(`s${n}`, `s${(n + 1) % 5}`)));
  expect(edges).toHaveLength(5);
  expect(boxes.map((box) => box.column).sort()).toEqual([0, 1, 1, 2, 2]);
  expect(new Set(boxes.map((box) => `${box.column} ${box.line}`)).size).toBe(5);
});

function campus(hosts: Health = "HEALTHY"): Port[] {
  const access = Array.from({ length: 200 }, (_, n) => [
    ...cable(`dist${n % 4}`, `access${n}`),
    port(`access${n}`, "1", `host${n}`, "eth0", hosts),
  ]);
  return [...access, ...[0, 1, 2, 3].flatMap((n) => [cable("core1", `dist${n}`), cable("core2", `dist${n}`)])].flat();
}

test("a large network collapses, except for what is unhealthy, busy or searched for", () => {
  const { column } = network(campus(), { "access5:to-dist1": 95 }, /^access7$/, "?host9");
  expect(column(0)).toEqual(["core1", "core2"]);
  expect(column(2)).toEqual([50, "access5", "access9", 48, 50, "access7", 49]);
  expect(column(3)).toEqual(["host5", "host9", "host7"]);
});

test("a large outage collapses too, and its groups show their health", () => {
  const { boxes } = network(campus("UNKNOWN"), {}, /^access/);
  expect(boxes.filter((box) => box.column > 1)).toMatchObject(Array(4).fill({ size: 50, health: "CRITICAL" }));
});
