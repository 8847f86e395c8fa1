// The fields of the maintenance dialog that say when a window starts and how it repeats.

import { useState } from "react";
import { now } from "../base/clock";
import { Combobox } from "./Combobox";
import { FieldRow, SelectField, TextField } from "./fields";

const TIMINGS = {
  now: "Now",
  later: "Once, later",
  daily: "Every day",
  weekly: "Every week",
  monthly: "Every month",
  cron: "On a cron schedule",
};
const WEEKDAYS: Record<string, string> = {
  sun: "Sunday",
  mon: "Monday",
  tue: "Tuesday",
  wed: "Wednesday",
  thu: "Thursday",
  fri: "Friday",
  sat: "Saturday",
};

export type Timing = keyof typeof TIMINGS;

/** Converts the fields to the keys of a request for a window that lasts `lasts` milliseconds. */
export function timingKeys(timing: Timing, lasts: number, field: (name: string) => string): object {
  if (timing === "now") return { ends_at: new Date(now() + lasts) };
  if (timing === "later") {
    const starts = new Date(field("starts"));
    if (starts.getTime() + lasts <= now()) throw new Error("This window is in the past. Enter a later start.");
    return { starts_at: starts, ends_at: new Date(starts.getTime() + lasts) };
  }
  const [hour, minute] = field("time").split(":").map(Number);
  const schedule =
    timing === "cron" ? field("schedule") : `${minute} ${hour} ${field("day") || "*"} * ${field("weekday") || "*"}`;
  return { schedule, time_zone: field("zone"), duration: `${lasts}ms` };
}

/** Puts the schedules that `timingKeys` builds back into words, and returns others as they are. */
export function describeSchedule(schedule: string): string {
  const [, minute, hour, day, weekday = ""] = schedule.match(/^(\d+) (\d+) (\d+|\*) \* (\w{3}|\*)$/) ?? [];
  if (!minute || !hour) return schedule;
  const time = `at ${hour.padStart(2, "0")}:${minute.padStart(2, "0")}`;
  if (weekday === "*") return day === "*" ? `Every day ${time}` : `Day ${day} of each month ${time}`;
  return day === "*" && WEEKDAYS[weekday] ? `Every ${WEEKDAYS[weekday]} ${time}` : schedule;
}

export function MaintenanceTiming({ timing, change }: { timing: Timing; change: (timing: Timing) => void }) {
  const [zone, setZone] = useState(Intl.DateTimeFormat().resolvedOptions().timeZone);
  return (
    <>
      <FieldRow>
        <TextField label="Duration" name="for" hint="Such as 30m, 2h or 1d." defaultValue="1h" required />
        <SelectField
          label="When"
          options={TIMINGS}
          value={timing}
          onChange={({ target }) => change(target.value as Timing)}
        />
      </FieldRow>
      {timing === "later" && (
        <TextField label="Start, in your local time" name="starts" type="datetime-local" required />
      )}
      {timing !== "now" && timing !== "later" && (
        <FieldRow>
          {timing === "weekly" && <SelectField label="Weekday" name="weekday" options={WEEKDAYS} />}
          {timing === "monthly" && (
            <TextField label="Day of the month" name="day" type="number" min={1} max={31} defaultValue={1} required />
          )}
          {timing === "cron" && (
            <TextField label="Cron schedule" name="schedule" placeholder="0 2 * * mon-fri" required />
          )}
          {timing !== "cron" && <TextField label="Start time" name="time" type="time" defaultValue="02:00" required />}
          <Combobox
            label="Time zone"
            name="zone"
            options={Intl.supportedValuesOf("timeZone")}
            value={zone}
            onChange={setZone}
            required
          />
        </FieldRow>
      )}
    </>
  );
}
