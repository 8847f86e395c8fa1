import { BellOff } from "lucide-react";
import type { Mute } from "../../api/schemas";
import { now } from "../../base/clock";
import { timeOfDay } from "../../base/format";
import { readable } from "../../base/sentences";

const KINDS: Record<Mute["kind"], string> = {
  pause: "Paused",
  maintenance: "In maintenance",
  silence: "Silenced",
  acknowledgement: "Acknowledged",
  inhibition: "Inhibited by another alert",
  time_interval: "Outside notification hours",
  root_cause: "Covered by its root cause",
  other: "Muted",
};

/** Returns a mute unless it is an acknowledgement, which every page shows in a place of its own. */
export const withholding = (muted?: Mute | null): Mute | undefined =>
  muted && muted.kind !== "acknowledgement" ? muted : undefined;

export const describeMute = ({ kind, until }: Pick<Mute, "kind" | "until">): string =>
  until && !until.startsWith("9999") ? `${KINDS[kind]} until ${timeOfDay(until, now())}` : KINDS[kind];

/** The node's reason for sending no notification, and its end. The tooltip has the details. */
export function Muted({ muted }: { muted: Mute }) {
  return (
    <span title={readable(muted.text)}>
      <BellOff /> {describeMute(muted)}
    </span>
  );
}
