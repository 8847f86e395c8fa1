import { useState } from "react";
import { write } from "../api/client";
import { windowPath } from "../api/maintenance";
import type { MaintenanceWindow } from "../api/types";
import { now } from "../base/clock";
import { count, parseDuration, timeOfDay } from "../base/format";
import { Impact } from "./analysis/Impact";
import { FieldRow, TextField } from "./fields";
import { Dialog, Hint } from "./layout";
import { MaintenanceTiming, type Timing, timingKeys } from "./MaintenanceTiming";
import { useResourceNames } from "./ResourceName";
import { ResourcePicker } from "./ResourcePicker";
import { SelectorField } from "./SelectorField";
import { Form, type ReadField, showToast } from "./toasts";

interface Props {
  /** Absent if the user chooses the resources here. */
  ids?: string[];
  done?: () => void;
  close: () => void;
}

const newName = (): string => `${new Date(now()).toISOString().slice(0, 16)}-${Math.random().toString(36).slice(2, 6)}`;

export default function MaintenanceDialog({ ids: given, done, close }: Props) {
  // One name per dialog, so that a retry updates the same window.
  const [name] = useState(newName);
  const [ids, setIds] = useState(given ?? []);
  const [timing, setTiming] = useState<Timing>("now");
  const nameOf = useResourceNames(ids.slice(0, 1));
  const listed = ids.length === 1 ? nameOf(ids[0] ?? "") : count(ids.length, "resource");
  const submit = async (field: ReadField) => {
    const selector = field("selector") || undefined;
    if (ids.length === 0 && !selector) throw new Error("Choose a resource, or enter labels.");
    const lasts = parseDuration(field("for").replaceAll(" ", "").toLowerCase());
    if (!lasts) throw new Error("Enter a duration such as 30m, 2h or 1d.");
    const body = {
      resource_ids: ids,
      selector,
      reason: field("reason") || undefined,
      ...timingKeys(timing, lasts, field),
    };
    const saved: MaintenanceWindow = await (await write("PUT", windowPath(name), body)).json();
    const covered = selector ? count(saved.covers, "resource") : listed;
    const starts = timeOfDay(saved.starts_at, now());
    const ends = timeOfDay(saved.ends_at, now());
    const text =
      timing === "now"
        ? `Maintenance started for ${covered} until ${ends}.`
        : `Maintenance scheduled for ${covered}${saved.schedule ? ", first" : ""} from ${starts} to ${ends}.`;
    showToast({
      text: saved.warning ? `${text} Note: ${saved.warning}.` : text,
      undo: () => write("DELETE", windowPath(name)),
    });
    close();
    done?.();
  };
  return (
    <Dialog title={given ? `Maintenance for ${listed}` : "Add maintenance"} close={close}>
      <Form action={timing === "now" ? "Start maintenance" : "Schedule maintenance"} submit={submit}>
        <Hint>Checks keep running, but their failures notify no one and do not count against uptime.</Hint>
        {!given && (
          <FieldRow>
            <ResourcePicker label="Resources" ids={ids} onChange={setIds} />
            <SelectorField label="And all with these labels" name="selector" />
          </FieldRow>
        )}
        <MaintenanceTiming timing={timing} change={setTiming} />
        <TextField label="Reason" name="reason" maxLength={200} />
        {ids.length > 0 && (
          <div className="form-field">
            <h3>
              If {listed} {ids.length === 1 ? "goes" : "go"} down
            </h3>
            <Impact ids={ids} />
          </div>
        )}
      </Form>
    </Dialog>
  );
}
