// Derives the links between devices from the labels of their ports. A link that both of its ends report counts once.

import { HEALTH_STATUSES, type Health, type ListedResource, type Resource } from "../../api/types";

export type Port = Pick<ListedResource, "resource_id" | "name" | "labels" | "health_status" | "reason" | "reason_code">;
export type Measured = Pick<Resource, "resource_id" | "metrics" | "reason_code">;
export type Device = Pick<ListedResource, "name" | "health_status">;
export type Devices = ReadonlyMap<string, Device>;

export interface NetworkLink {
  /** The port that reports the link, and the id of its device. */
  port: Port;
  from: string;
  /** The id of the other device. If it is not monitored: `?NAME`, and a second line if others have that name too. */
  to: string;
  /** The port at the other end, if it reports the link too. */
  farPort?: Port;
  health: Health;
  /** The highest value of both directions, in percent. */
  utilization?: number;
}

export const isMonitored = (key: string): boolean => !key.startsWith("?");

export const nameOf = (key: string, devices: Devices): string =>
  devices.get(key)?.name ?? key.slice(1).replace(/\n.*/, "");

/** Returns true if a port has no link, and that is no fault. */
export const isUnused = ({ health_status, reason_code }: Port): boolean =>
  health_status === "HEALTHY" && reason_code === "unused";

export const worst = (all: Health[]): Health => HEALTH_STATUSES.find((health) => all.includes(health)) ?? "HEALTHY";

export function highest(all: (number | undefined)[]): number | undefined {
  const known = all.filter((value) => value !== undefined);
  return known.length > 0 ? Math.max(...known) : undefined;
}

export function groupBy<T>(all: Iterable<T>, keyOf: (one: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const one of all) groups.get(keyOf(one))?.push(one) ?? groups.set(keyOf(one), [one]);
  return groups;
}

export const byName = new Intl.Collator("en", { numeric: true }).compare;

export const byHealth = (a: Health, b: Health): number => HEALTH_STATUSES.indexOf(a) - HEALTH_STATUSES.indexOf(b);

/** Orders links by health, worst first, and then by utilisation. */
export const byUrgency = (a: Pick<NetworkLink, "health" | "utilization">, b: typeof a): number =>
  byHealth(a.health, b.health) || (b.utilization ?? -1) - (a.utilization ?? -1);

/** Rounded, so that the jitter of a poll does not reorder links. */
export function utilizationOf({ metrics: { extra } }: Measured): number | undefined {
  const percent = highest([extra.utilization_in_percent, extra.utilization_out_percent]);
  return percent && Math.round(percent);
}

/** Returns the key of the device at the other end of each port. */
function neighborsOf(ports: Port[], devices: Devices): Map<Port, string> {
  const near = ({ labels }: Port) => `${devices.get(labels.device ?? "")?.name}\n${labels.port}`;
  const far = ({ labels }: Port) => `${labels.neighbor_name}\n${labels.neighbor_port}`;
  const [byNear, byFar] = [groupBy(ports, near), groupBy(ports, far)];
  // A port has one cable. So if several lead to the same port of one name, that is a factory name of several devices.
  const repeated = [...byFar.values()].filter((all) => all.length > 1);
  const shared = new Set(repeated.map(([port]) => port?.labels.neighbor_name));
  const neighbor = (port: Port) => {
    const { neighbor_device: id, neighbor_name: name = "" } = port.labels;
    if (id && devices.has(id)) return id;
    if (shared.has(name)) return `?${name}\n${port.resource_id}`;
    // A source names only its other devices. Two ports that name each other reveal a loop, or another source's device.
    const other = byNear.get(far(port))?.find((one) => one !== port && far(one) === near(port));
    return other?.labels.device ?? `?${name}`;
  };
  return new Map(ports.map((port) => [port, neighbor(port)]));
}

/** Pairs the ports that two devices report. Their names for each other may differ, so the rest is paired in order. */
function pair(near: Port[], far: Port[]): [Port, Port?][] {
  const free = new Set(far);
  const take = (fits: (other: Port) => boolean) => {
    const other = [...free].find(fits);
    if (other) free.delete(other);
    return other;
  };
  const names = (port: Port, other: Port) => port.labels.neighbor_port === other.labels.port;
  const named = near.map((port) => take((other) => names(port, other) || names(other, port)));
  const pairs = near.map((port, n): [Port, Port?] => [port, named[n] ?? take(() => true)]);
  return [...pairs, ...[...free].map((port): [Port] => [port])];
}

export function linksOf(all: Port[], devices: Devices, measured: ReadonlyMap<string, Measured>): NetworkLink[] {
  // A disabled port retains its neighbour. The watch does not update the reason code of a healthy port.
  const ports = all.filter((port) => !isUnused({ ...port, ...measured.get(port.resource_id) }));
  const neighbors = neighborsOf(ports, devices);
  const [from, to] = [(port: Port) => port.labels.device ?? "", (port: Port) => neighbors.get(port) ?? ""];
  const linked = ports.filter((port) => devices.has(from(port)) && to(port) !== from(port));
  const bundles = groupBy(linked, (port) => [from(port), to(port)].sort().join(" "));
  const pairs = [...bundles.values()].flatMap((bundle) => {
    const [near = [], far = []] = groupBy(bundle, from).values();
    // The last values of a silent device are out of date, so the other end represents the link.
    return near[0]?.health_status === "UNKNOWN" ? pair(far, near) : pair(near, far);
  });
  return pairs.map(([port, farPort]) => {
    const ends = farPort ? [port, farPort] : [port];
    const current = ends.flatMap((end) => (end.health_status !== "UNKNOWN" && measured.get(end.resource_id)) || []);
    return {
      ...{ port, farPort, from: from(port), to: to(port) },
      health: worst(ends.map((end) => end.health_status)),
      utilization: highest(current.map(utilizationOf)),
    };
  });
}
