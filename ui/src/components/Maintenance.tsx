import { useState } from "react";
import { INFRASTRUCTURE, write } from "../api/client";
import { usePermissions } from "../api/session";
import { now } from "../base/clock";
import { count, parseDuration, timeOfDay } from "../base/format";
import { Dialog } from "./layout";
import { Form, showToast } from "./toasts";

/** Starts a maintenance window for the given resources. Hidden from users without write access. */
export function MaintenanceButton({ ids, done }: { ids: string[]; done?: () => void }) {
  const [name, setName] = useState<string>();
  if (!usePermissions().canWrite) return null;
  const what = ids.length === 1 ? ids[0] : count(ids.length, "resource");
  const submit = async (field: (name: string) => string) => {
    const lasts = parseDuration(field("for").replaceAll(" ", "").toLowerCase());
    if (!lasts) throw new Error("Enter a duration such as 30m, 2h or 1d.");
    const [path, ends] = [`${INFRASTRUCTURE}/maintenance/${name}`, now() + lasts];
    await write("PUT", path, { resource_ids: ids, ends_at: new Date(ends), reason: field("reason") || undefined });
    showToast({
      text: `Maintenance started for ${what} until ${timeOfDay(ends, now())}.`,
      undo: () => write("DELETE", path),
    });
    setName(undefined);
    done?.();
  };
  // Generate the name once per dialog, so that a retry updates the same window.
  const begin = () =>
    setName(`${new Date(now()).toISOString().slice(0, 16)}-${Math.random().toString(36).slice(2, 6)}`);
  return (
    <>
      <button type="button" onClick={begin}>
        Maintenance…
      </button>
      {name && (
        <Dialog title={`Maintenance for ${what}`} close={() => setName(undefined)}>
          <Form action="Start maintenance" submit={submit}>
            <p className="muted">
              During maintenance, no notifications are sent and the time does not count against uptime.
            </p>
            <label>
              Duration
              <input name="for" defaultValue="1h" required />
            </label>
            <label>
              Reason
              <input name="reason" maxLength={200} />
            </label>
          </Form>
        </Dialog>
      )}
    </>
  );
}
