// Maintenance windows and pauses. A pause is a window that is named after its resource and never ends.

import { readable } from "../base/sentences";
import { encodeSegment } from "../base/url";
import { INFRASTRUCTURE, write } from "./client";
import type { MaintenanceWindow, Resource } from "./types";

export const MAINTENANCE = `${INFRASTRUCTURE}/maintenance`;
const PAUSE_PREFIX = "paused:";
const MAX_NAME_LENGTH = 200;

const pauseName = (id: string): string => PAUSE_PREFIX + id.slice(PAUSE_PREFIX.length - MAX_NAME_LENGTH);

export const windowPath = (name: string): string => `${MAINTENANCE}/${encodeSegment(name)}`;
export const pausePath = (id: string): string => windowPath(pauseName(id));
export const pauseBody = (id: string) => ({ resource_ids: [id], ends_at: "9999-01-01T00:00:00Z", reason: "Paused" });

export const isPause = ({ name }: MaintenanceWindow): boolean => name.startsWith(PAUSE_PREFIX);

/** Writes a window back as it was read. */
export function restoreWindow(window: MaintenanceWindow): Promise<Response> {
  const { selector, resource_ids, starts_at, ends_at, reason, schedule, time_zone, duration, repeat_until } = window;
  const { machine, rules, scrape_targets } = window;
  const timing = schedule ? { schedule, time_zone, duration, repeat_until } : { ends_at };
  const body = { selector, resource_ids, starts_at, reason: reason || null, machine, rules, scrape_targets, ...timing };
  return write("PUT", windowPath(window.name), body);
}

/** Deletes a single window, or skips this occurrence of a recurring one. Returns the function that undoes it. */
export async function endOccurrence(window: MaintenanceWindow): Promise<() => Promise<unknown>> {
  if (window.schedule) await restoreWindow({ ...window, starts_at: window.ends_at });
  else await write("DELETE", windowPath(window.name));
  return () => restoreWindow(window);
}

export const isPaused = ({ reason_code }: Pick<Resource, "reason_code">): boolean => reason_code === "paused";

/** Returns the reason for a health status, without the internal name of a pause or window. */
export function readableReason(resource: Pick<Resource, "resource_id" | "reason" | "reason_code">): string {
  if (isPaused(resource)) return "until someone resumes it";
  const reason = readable(resource.reason.replace(`maintenance ${pauseName(resource.resource_id)} is over`, "resumed"));
  return reason === "maintenance" ? "planned downtime" : reason;
}
