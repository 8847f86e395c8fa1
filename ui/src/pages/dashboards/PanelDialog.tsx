// The form of a panel, with a preview of the result.

import { type ReactNode, useState } from "react";
import { evaluate } from "../../api/promql";
import { useDebounced } from "../../base/useDebounced";
import { CheckboxField, FieldRow, SelectField, TextAreaField, TextField } from "../../components/fields";
import { Dialog, Hint } from "../../components/layout";
import { PromqlEditor } from "../../components/PromqlEditor";
import { useTimeRange } from "../../components/timeRange";
import { Form, type ReadField } from "../../components/toasts";
import { interpolateQuery, type Scope } from "./interpolate";
import { MAX_QUERIES, type Panel, type PanelQuery } from "./model";
import { DisplayFields, SizeFields } from "./PanelOptions";
import { PanelData } from "./PanelView";
import { withNewQuery, withoutQuery } from "./queries";

const KINDS: Record<Panel["kind"], string> = {
  line: "Time series",
  heatmap: "Heatmap",
  stat: "Stat",
  gauge: "Gauge",
  bargauge: "Bar gauge",
  table: "Table",
  text: "Text",
  row: "Row",
};
const UNITS = {
  "": "No unit",
  percent: "Percent (0–100)",
  percentunit: "Percent (0.0–1.0)",
  bytes: "Bytes",
  Bps: "Bytes per second",
  bps: "Bits per second",
  ms: "Milliseconds",
  s: "Seconds",
  ops: "Per second",
  celsius: "Degrees Celsius",
};
/** Longer than the pause between two keys, because half a query is usually a syntax error. */
const PREVIEW_DELAY = 600;

function Preview({ panel, scope }: { panel: Panel; scope: Scope }) {
  const queries: PanelQuery[] = JSON.parse(useDebounced(JSON.stringify(panel.queries), PREVIEW_DELAY));
  return (
    <section className="panel-preview" aria-label="Preview">
      <h3>Preview</h3>
      {queries.length > 0 ? (
        <PanelData panel={{ ...panel, title: panel.title || "Untitled", queries }} scope={scope} isPreview />
      ) : (
        <Hint>Enter a query to see its result.</Hint>
      )}
    </section>
  );
}

function QueryFields({ panel, onChange }: { panel: Panel; onChange: (queries: PanelQuery[]) => void }) {
  const queries: PanelQuery[] = panel.queries.length > 0 ? panel.queries : [{ expr: "" }];
  const isHeatmap = panel.kind === "heatmap";
  const fields = (query: PanelQuery, index: number) => {
    const suffix = index > 0 ? ` ${index + 1}` : "";
    return (
      <div key={index} className="form-row panel-query">
        <PromqlEditor
          label={`PromQL${suffix}`}
          value={query.expr}
          onChange={(expr) => onChange(queries.with(index, { ...query, expr }))}
          hint={isHeatmap && "A histogram, such as sum by (le) (rate(latency_seconds_bucket[$__rate_interval]))"}
          required={index === 0}
        />
        {!isHeatmap && (
          <TextField
            label={`Legend${suffix}`}
            placeholder="Automatic, or {{label}}"
            maxLength={200}
            value={query.legend ?? ""}
            onChange={({ target }) => onChange(queries.with(index, { ...query, legend: target.value }))}
          />
        )}
        {queries.length > 1 && (
          <button
            type="button"
            aria-label={`Remove query ${index + 1}`}
            onClick={() => onChange(withoutQuery(panel, index))}
          >
            Remove
          </button>
        )}
      </div>
    );
  };
  return (
    <>
      {queries.map(fields)}
      {queries.length < MAX_QUERIES && (
        <button type="button" className="plain" onClick={() => onChange(withNewQuery(queries))}>
          Add query
        </button>
      )}
    </>
  );
}

interface Props {
  title: string;
  /** Label of the submit button. */
  action: string;
  panel: Panel;
  scope: Scope;
  onApply: (panel: Panel, field: ReadField) => void | Promise<void>;
  close: () => void;
  /** Further fields, beside the title. */
  children?: ReactNode;
}

export function PanelDialog({ title, action, panel, scope, onApply, close, children }: Props) {
  const [draft, setDraft] = useState(panel);
  const time = useTimeRange();
  const change = (changes: Partial<Panel>) => setDraft((before) => ({ ...before, ...changes }));
  const isText = draft.kind === "text";
  const hasQueries = !isText && draft.kind !== "row";
  const entered = draft.queries.map((query) => ({ ...query, expr: query.expr.trim() })).filter(({ expr }) => expr);
  const queries = hasQueries ? entered : [];
  const submit = async (field: ReadField) => {
    if (hasQueries && queries.length === 0) throw new Error("Enter a PromQL query.");
    // Run the queries first, so that errors appear while the dialog is still open.
    await Promise.all(queries.map(({ expr }) => evaluate(interpolateQuery(expr, scope), time.period(), 1)));
    await onApply({ ...draft, title: draft.title.trim(), text: isText ? draft.text : "", queries }, field);
    close();
  };
  return (
    <Dialog title={title} close={close} wide>
      <Form action={action} submit={submit}>
        <FieldRow>
          <TextField
            label="Title"
            value={draft.title}
            onChange={({ target }) => change({ title: target.value })}
            required
            maxLength={200}
          />
          <TextField
            label="Description"
            value={draft.description ?? ""}
            onChange={({ target }) => change({ description: target.value || undefined })}
            maxLength={2000}
          />
          {children}
        </FieldRow>
        <div className="panel-options">
          <FieldRow>
            <SelectField
              label="Visualization"
              value={draft.kind}
              options={KINDS}
              onChange={({ target }) => change({ kind: target.value as Panel["kind"] })}
            />
            {hasQueries && (
              <SelectField
                label="Unit"
                value={draft.style?.unit ?? draft.unit ?? ""}
                options={UNITS}
                onChange={({ target }) =>
                  change({ unit: target.value, style: draft.style && { ...draft.style, unit: undefined } })
                }
              />
            )}
            {draft.kind !== "row" && <SizeFields panel={draft} change={change} />}
          </FieldRow>
        </div>
        {isText && (
          <TextAreaField
            label="Text"
            rows={5}
            maxLength={8000}
            value={draft.text ?? ""}
            onChange={({ target }) => change({ text: target.value })}
          />
        )}
        {hasQueries && <QueryFields panel={draft} onChange={(changed) => change({ queries: changed })} />}
        {hasQueries && <DisplayFields panel={draft} change={change} />}
        {!!panel.notes?.length && (
          <CheckboxField
            label="Mark as different from the original"
            checked={!!draft.notes}
            onChange={({ target }) => change({ notes: target.checked ? panel.notes : undefined })}
          />
        )}
        {hasQueries && <Preview panel={{ ...draft, queries }} scope={scope} />}
      </Form>
    </Dialog>
  );
}
