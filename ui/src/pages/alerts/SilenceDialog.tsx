import { useState } from "react";
import { write } from "../../api/client";
import { displayName, usePermissions } from "../../api/session";
import type { Labels } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { count, formatTimestamp, parseDuration } from "../../base/format";
import { buildUrl } from "../../base/url";
import { useDebounced } from "../../base/useDebounced";
import { ShowMore } from "../../components/analysis/parts";
import { FieldRow, SelectField, TextField } from "../../components/fields";
import { Dialog, Hint, QueryView, Table } from "../../components/layout";
import { Form, type ReadField, showToast } from "../../components/toasts";
import { AlertLabels } from "./labels";
import { localInput } from "./localInput";
import { MatchersField } from "./MatchersField";
import { formatMatcher, formatMatchers, type Matcher, parseMatchers, requireMatchers } from "./matchers";

export interface Silence {
  id: string;
  matchers: Matcher[];
  startsAt: string;
  endsAt: string;
  createdBy: string;
  comment: string;
  status: { state: "pending" | "active" | "expired" };
}

const CUSTOM = "custom";
const DURATIONS = {
  "30m": "30 minutes",
  "1h": "1 hour",
  "2h": "2 hours",
  "4h": "4 hours",
  "12h": "12 hours",
  "1d": "1 day",
  "3d": "3 days",
  "7d": "1 week",
  [CUSTOM]: "Custom period",
};
const MAX_LISTED = 100;
const DAY = 86_400_000;

function MatchingAlerts({ text }: { text: string }) {
  const filter = parseMatchers(useDebounced(text))?.map(formatMatcher) ?? [];
  const path = filter.length > 0 ? buildUrl("/api/v2/alerts", { filter }) : null;
  const query = useQuery<{ fingerprint: string; labels: Labels }[]>(path, 15);
  if (!path) return null;
  return (
    <QueryView query={query}>
      {(alerts) => (
        <ShowMore all={alerts.slice(0, MAX_LISTED)} initial={5} total={alerts.length}>
          {(rows) => (
            <Table
              rows={rows}
              id={({ fingerprint }) => fingerprint}
              emptyText="No matching alert is firing now. Those that start during the silence are muted."
              columns={[
                {
                  name: `Mutes ${count(alerts.length, "firing alert")}`,
                  kind: "wide",
                  cell: ({ labels }) => <AlertLabels labels={labels} />,
                },
              ]}
            />
          )}
        </ShowMore>
      )}
    </QueryView>
  );
}

/** An unchanged time keeps its seconds, because the node replaces a silence whose start has moved. */
const enteredTime = (text: string, saved?: string): Date =>
  new Date(saved && text === localInput(Date.parse(saved)) ? saved : text);

/** Edits a silence if it has an `id`. Otherwise the given keys are the initial values of a new one. */
export function SilenceDialog({ silence, close }: { silence: Partial<Silence>; close: () => void }) {
  const { caller } = usePermissions();
  const [text, setText] = useState(formatMatchers(silence.matchers ?? []));
  const [duration, setDuration] = useState(silence.id ? CUSTOM : "2h");

  const period = (field: ReadField) => {
    const length = parseDuration(duration);
    if (length === undefined)
      return {
        startsAt: enteredTime(field("start"), silence.startsAt),
        endsAt: enteredTime(field("end"), silence.endsAt),
      };
    const hasStarted = silence.status?.state === "active";
    return { startsAt: hasStarted ? silence.startsAt : undefined, endsAt: new Date(now() + length) };
  };
  const submit = async (field: ReadField) => {
    const body = {
      id: silence.id,
      matchers: requireMatchers(text),
      createdBy: caller?.name || field("author"),
      comment: field("comment"),
      ...period(field),
    };
    await write("POST", "/api/v2/silences", body);
    if (!caller?.name) displayName.set(body.createdBy);
    showToast({ text: `Saved the silence. It ends on ${formatTimestamp(body.endsAt.getTime())}.` });
    close();
  };
  return (
    <Dialog title={silence.id ? "Edit silence" : "Add silence"} close={close}>
      <Form action="Save" submit={submit}>
        <MatchersField
          label="Labels"
          hint="Alerts with all these labels notify no one. Besides =, you can use !=, =~ and !~."
          placeholder="alertname=HighErrorRate, job=shop"
          value={text}
          onChange={setText}
          required
        />
        <SelectField
          label="Duration"
          options={DURATIONS}
          value={duration}
          onChange={({ target }) => setDuration(target.value)}
        />
        {duration === CUSTOM && (
          <FieldRow>
            <TextField
              label="Start"
              name="start"
              type="datetime-local"
              hint="In your local time."
              required
              defaultValue={localInput(silence.startsAt ? Date.parse(silence.startsAt) : now())}
            />
            <TextField
              label="End"
              name="end"
              type="datetime-local"
              required
              defaultValue={localInput(silence.endsAt ? Date.parse(silence.endsAt) : now() + DAY)}
            />
          </FieldRow>
        )}
        <TextField label="Reason" name="comment" defaultValue={silence.comment} required />
        {!caller?.name && (
          <TextField label="Your name" name="author" defaultValue={displayName.get()} required maxLength={100} />
        )}
        {caller?.selector && <Hint>It applies only to your team's alerts ({caller.selector}).</Hint>}
        <MatchingAlerts text={text} />
      </Form>
    </Dialog>
  );
}
