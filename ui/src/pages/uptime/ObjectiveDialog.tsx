// The form of a service level objective. Keys that it does not show, such as `labels`, are kept.

import { useState } from "react";
import type { ConfigObject, Kind } from "../../api/objects";
import { formatDuration, parseDuration, typeName } from "../../base/format";
import { FieldRow, SelectField, TextField } from "../../components/fields";
import { Hint } from "../../components/layout";
import { type EditorProps, ObjectForm } from "../../components/objects/ObjectForm";
import { PromqlEditor } from "../../components/PromqlEditor";
import { SelectorField } from "../../components/SelectorField";
import type { ReadField } from "../../components/toasts";

export const OBJECTIVES: Kind = { plural: "objectives", noun: "objective" };

export interface ObjectiveSettings extends ConfigObject {
  target_percent: number;
  period?: string;
  selector?: string;
  resource_type?: string;
  warning_percent?: number;
  errors?: string;
  total?: string;
}

const MEASURES = { uptime: "Uptime of resources", ratio: "Share of successful events (PromQL)" };
const WINDOWS = { "7d": "7 days", "28d": "28 days", "30d": "30 days", "90d": "90 days", "365d": "365 days" };
const WARNING_SHARES = { 0: "Up", 50: "Half down", 100: "Down" };
/** The node rejects the keys of the measure that is not chosen. */
const WITHOUT_UPTIME = { selector: undefined, resource_type: undefined, warning_percent: undefined };
const WITHOUT_RATIO = { errors: undefined, total: undefined };

function describeBudget(target: number, period: string, isRatio: boolean): string | undefined {
  const length = parseDuration(period);
  if (!length || !(target >= 50 && target < 100)) return undefined;
  const share = 1 - target / 100;
  return isRatio
    ? `Allows 1 failure in ${Math.round(1 / share).toLocaleString("en")} events.`
    : `Allows ${formatDuration(Math.round(length * share))} of downtime per resource.`;
}

export function ObjectiveDialog({ object, close }: EditorProps<ObjectiveSettings>) {
  const [isRatio, setRatio] = useState(!!object?.total);
  const [target, setTarget] = useState(`${object?.target_percent ?? 99.9}`);
  const [period, setPeriod] = useState(`${object?.period ?? "30d"}`);
  const [selector, setSelector] = useState(object?.selector ?? "");
  const [errors, setErrors] = useState(object?.errors ?? "");
  const [total, setTotal] = useState(object?.total ?? "");

  const settings = (field: ReadField): Partial<ObjectiveSettings> => {
    const shared = { target_percent: Number(target), period };
    if (isRatio) {
      if (!errors.trim() || !total.trim())
        throw new Error("Enter a query for the failed events, and one for all events.");
      return { ...shared, ...WITHOUT_UPTIME, errors: errors.trim(), total: total.trim() };
    }
    return {
      ...shared,
      ...WITHOUT_RATIO,
      selector: selector.trim() || undefined,
      warning_percent: Number(field("warning_percent")) || undefined,
    };
  };

  return (
    <ObjectForm kind={OBJECTIVES} object={object} close={close} settings={settings}>
      <SelectField
        label="Measure"
        options={MEASURES}
        value={isRatio ? "ratio" : "uptime"}
        onChange={(event) => setRatio(event.target.value === "ratio")}
      />
      {isRatio ? (
        <>
          <PromqlEditor
            label="Failed events"
            hint='A counter, such as http_requests_total{code=~"5.."}'
            value={errors}
            onChange={setErrors}
            required
          />
          <PromqlEditor
            label="All events"
            hint="A counter. Both can instead be expressions with the range [{{.window}}]."
            value={total}
            onChange={setTotal}
            required
          />
        </>
      ) : (
        <>
          <SelectorField
            label="Resources"
            hint="Their labels. Leave it empty for all resources."
            value={selector}
            onChange={setSelector}
          />
          {object?.resource_type && (
            <Hint>Only {typeName(object.resource_type, 2)} count. Edit the objective as YAML to change that.</Hint>
          )}
          <SelectField
            label="A warning counts as"
            name="warning_percent"
            options={WARNING_SHARES}
            defaultValue={object?.warning_percent ?? 0}
          />
        </>
      )}
      <FieldRow>
        <TextField
          label="Target (%)"
          type="number"
          min={50}
          max={99.9999}
          step="any"
          required
          hint={describeBudget(Number(target), period, isRatio)}
          value={target}
          onChange={(event) => setTarget(event.target.value)}
        />
        <SelectField
          label="Rolling window"
          options={WINDOWS}
          value={period}
          onChange={(event) => setPeriod(event.target.value)}
        />
      </FieldRow>
    </ObjectForm>
  );
}
