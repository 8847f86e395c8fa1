// Maintenance windows and pauses. A pause is a window that is named after its resource and never ends.

import { encodeSegment } from "../base/url";
import { INFRASTRUCTURE } from "./client";
import type { MaintenanceWindow, Resource } from "./types";

export const MAINTENANCE = `${INFRASTRUCTURE}/maintenance`;
const PAUSE_PREFIX = "paused:";
const MAX_NAME_LENGTH = 200;

const pauseName = (id: string): string => PAUSE_PREFIX + id.slice(PAUSE_PREFIX.length - MAX_NAME_LENGTH);

export const windowPath = (name: string): string => `${MAINTENANCE}/${encodeSegment(name)}`;
export const pausePath = (id: string): string => windowPath(pauseName(id));
export const pauseBody = (id: string) => ({ resource_ids: [id], ends_at: "9999-01-01T00:00:00Z", reason: "Paused" });

export const isPause = ({ name }: MaintenanceWindow): boolean => name.startsWith(PAUSE_PREFIX);

export const isPaused = ({ reason_code }: Pick<Resource, "reason_code">): boolean => reason_code === "paused";

/** Replaces the internal name of a pause in a reason. */
export function readableReason(resource: Pick<Resource, "resource_id" | "reason" | "reason_code">): string {
  if (isPaused(resource)) return "until someone resumes it";
  return resource.reason.replace(`maintenance ${pauseName(resource.resource_id)} is over`, "resumed");
}
