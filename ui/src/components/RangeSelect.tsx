// The drop-down of a page's period: its presets, and a dialog for any other range.

import { useState } from "react";
import type { TimeRange } from "../api/promql";
import { now } from "../base/clock";
import { useQueryParams } from "../base/url";
import { FieldRow, TextField } from "./fields";
import { Dialog, Hint, Select } from "./layout";
import { Form, type ReadField } from "./toasts";

const CUSTOM = "custom";
/** The browser's time zone, such as Europe/Berlin. */
export const TIME_ZONE: string = Intl.DateTimeFormat().resolvedOptions().timeZone;

/** Formats a period with its time zone, and without repeating the date. */
export function formatRange({ from, to }: TimeRange): string {
  const format = new Intl.DateTimeFormat("en-GB", {
    day: "numeric",
    month: "short",
    year: "numeric",
    hour: "2-digit",
    minute: "2-digit",
    timeZoneName: "short",
  });
  return format.formatRange(from, to);
}

export const utcDay = (time: number): string => new Date(time).toISOString().slice(0, "YYYY-MM-DD".length);

function localMinute(time: number): string {
  const offset = new Date(time).getTimezoneOffset() * 60_000;
  return new Date(time - offset).toISOString().slice(0, "YYYY-MM-DDThh:mm".length);
}

interface CustomRangeProps {
  /** The range that the dialog starts with. */
  period: TimeRange;
  onCustom: (period: TimeRange) => void;
  /** Asks for a first and a last day in UTC instead of two times. */
  isDays?: boolean;
  /** The retention of the page's data. */
  maxAgeDays?: number;
}

function CustomRangeDialog({ period, onCustom, isDays, maxAgeDays, close }: CustomRangeProps & { close: () => void }) {
  // A relative range moves with the clock, but the fields must not.
  const [initial] = useState(period);
  const type = isDays ? "date" : "datetime-local";
  const format = isDays ? utcDay : localMinute;
  const submit = async (field: ReadField) => {
    // `Date.parse` reads a date as UTC, and a date with a time as local.
    const from = Date.parse(field("from"));
    const to = Date.parse(field("to"));
    if (!(from >= 0) || Number.isNaN(to)) throw new Error("Enter dates between the years 1970 and 9999.");
    if (isDays ? to < from : to <= from) throw new Error("The range must end after it starts.");
    if (from > now()) throw new Error("The range starts in the future. Choose an earlier start.");
    if (maxAgeDays && from < now() - maxAgeDays * 86_400_000) {
      throw new Error(`The range must start within the last ${maxAgeDays} days.`);
    }
    onCustom({ from, to });
    close();
  };
  return (
    <Dialog title="Custom range" close={close}>
      <Form action="Apply" submit={submit}>
        <FieldRow>
          <TextField label="From" name="from" type={type} defaultValue={format(initial.from)} required />
          <TextField label="To" name="to" type={type} defaultValue={format(initial.to)} required />
        </FieldRow>
        <Hint>Time zone: {isDays ? "UTC" : TIME_ZONE}</Hint>
      </Form>
    </Dialog>
  );
}

interface Props extends CustomRangeProps {
  /** A key of `presets`, or the text of the current custom range. */
  value: string;
  presets: Record<string, string>;
  onPreset: (key: string) => void;
}

/** A link with such a range shows another period, which must not be mistaken for the one that was meant. */
function hasInvalidRange(parameters: URLSearchParams, isDays = false): boolean {
  if (!parameters.has("from") && !parameters.has("to")) return false;
  const from = Date.parse(parameters.get("from") ?? "");
  const to = Date.parse(parameters.get("to") ?? "");
  return !(isDays ? from <= to : from < to);
}

export function RangeSelect({ value, presets, onPreset, ...custom }: Props) {
  const [isOpen, setOpen] = useState(false);
  const [parameters] = useQueryParams();
  return (
    <>
      {hasInvalidRange(parameters, custom.isDays) && (
        <span className="inline-warning" role="alert">
          The time range in the URL is invalid.
        </span>
      )}
      <Select
        label="Time range"
        value={value}
        options={{ ...presets, [CUSTOM]: "Custom range" }}
        onChange={(key) => (key === CUSTOM ? setOpen(true) : onPreset(key))}
      />
      {isOpen && <CustomRangeDialog {...custom} close={() => setOpen(false)} />}
    </>
  );
}
