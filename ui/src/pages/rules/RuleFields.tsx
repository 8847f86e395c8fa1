// The fields of a rule, in the order of the task: the condition, then the alert.

import { X } from "lucide-react";
import { Combobox } from "../../components/Combobox";
import { FieldGroup, FieldRow, SelectField, TextAreaField, TextField } from "../../components/fields";
import { PromqlEditor } from "../../components/PromqlEditor";
import { useLabelPairs } from "../../components/SelectorField";
import { labelName } from "../alerts/matchers";
import { LogQueryField } from "./LogRule";
import type { Draft, LabelRow } from "./model";
import { ruleDuration } from "./RulePreview";

const DURATIONS = ["1m", "5m", "10m", "15m", "30m", "1h"];
const SEVERITIES = { critical: "Critical", warning: "Warning", info: "Info", "": "None" };

interface Props {
  draft: Draft;
  change: (changes: Partial<Draft>) => void;
}

const durationError = (text: string): string | undefined =>
  ruleDuration(text.trim()) === undefined ? "Enter a duration such as 30s, 5m or 1h." : undefined;

function LabelRows({ draft: { labels }, change }: Props) {
  const known = useLabelPairs().map((pair): LabelRow => {
    const [name = "", value = ""] = pair.split("=");
    return { name: labelName(name), value };
  });
  const names = [...new Set(known.map(({ name }) => name))];
  return (
    <>
      {labels.map((row, index) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: a row's name changes while it is typed
        <FieldRow key={index}>
          <Combobox
            label={`Label ${index + 1}`}
            options={names}
            value={row.name}
            required
            onChange={(name) => change({ labels: labels.with(index, { ...row, name }) })}
          />
          <Combobox
            label={`Value ${index + 1}`}
            value={row.value}
            options={known.filter(({ name }) => name === row.name).map(({ value }) => value)}
            onChange={(value) => change({ labels: labels.with(index, { ...row, value }) })}
          />
          <button
            type="button"
            className="icon-button"
            aria-label={`Remove label ${index + 1}`}
            onClick={() => change({ labels: labels.toSpliced(index, 1) })}
          >
            <X />
          </button>
        </FieldRow>
      ))}
      <button type="button" onClick={() => change({ labels: [...labels, { name: "", value: "" }] })}>
        Add label
      </button>
    </>
  );
}

function Annotations({ draft: { annotations }, change }: Props) {
  const bind = (name: string) => ({
    value: annotations[name] ?? "",
    onChange: ({ target }: { target: { value: string } }) =>
      change({ annotations: { ...annotations, [name]: target.value } }),
  });
  return (
    <>
      <TextField
        label="Summary"
        hint="The title of the incident. It can contain {{ $value }} and {{ $labels.job }}."
        {...bind("summary")}
      />
      <details className="folded">
        <summary>Description and runbook</summary>
        <div className="form">
          <TextAreaField label="Description" rows={3} {...bind("description")} />
          <TextField label="Runbook URL" {...bind("runbook_url")} />
        </div>
      </details>
    </>
  );
}

export function RuleFields({ draft, change, logType }: Props & { logType?: string }) {
  const { isAlert } = draft;
  return (
    <>
      <FieldRow>
        <TextField
          label="Name"
          placeholder={isAlert ? "HighErrorRate" : "job:errors:rate5m"}
          value={draft.name}
          onChange={({ target }) => change({ name: target.value })}
          required
          pattern=".*\S.*"
        />
        <SelectField
          label="Type"
          options={{ alert: "Alerting rule", record: "Recording rule" }}
          value={isAlert ? "alert" : "record"}
          onChange={({ target }) => change({ isAlert: target.value === "alert" })}
        />
      </FieldRow>
      {logType ? (
        <LogQueryField type={logType} value={draft.expr} onChange={(expr) => change({ expr })} />
      ) : (
        <PromqlEditor
          label="Query"
          value={draft.expr}
          onChange={(expr) => change({ expr })}
          required
          hint={
            isAlert
              ? "Each series that it returns is an alert, so end it with a threshold, such as > 0.05."
              : "Its result is stored as a metric with the rule's name."
          }
        />
      )}
      {isAlert ? (
        <>
          <FieldRow>
            <Combobox
              label="Must last for"
              hint="Shorter problems do not fire."
              placeholder="0s"
              options={DURATIONS}
              value={draft.pendingFor}
              error={durationError(draft.pendingFor)}
              onChange={(pendingFor) => change({ pendingFor })}
            />
            <Combobox
              label="Keep firing for"
              hint="Shorter recoveries do not resolve it."
              placeholder="0s"
              options={DURATIONS}
              value={draft.keepFiringFor}
              error={durationError(draft.keepFiringFor)}
              onChange={(keepFiringFor) => change({ keepFiringFor })}
            />
          </FieldRow>
          <FieldGroup title="Notification">
            <SelectField
              label="Severity"
              hint="The severity and the labels decide who is notified."
              options={SEVERITIES}
              value={draft.severity}
              onChange={({ target }) => change({ severity: target.value })}
            />
            <LabelRows draft={draft} change={change} />
            <Annotations draft={draft} change={change} />
          </FieldGroup>
        </>
      ) : (
        <LabelRows draft={draft} change={change} />
      )}
    </>
  );
}
