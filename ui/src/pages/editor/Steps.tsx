// The steps of the check form. Each control changes only its own key, so that all other keys survive an edit.

import { lazy, type ReactNode, Suspense, useContext } from "react";
import type { CheckForms } from "../../api/schemas";
import type { Labels, Threshold } from "../../api/types";
import { FieldGroup, TextField } from "../../components/fields";
import { LabelsField } from "../../components/LabelsField";
import { LABELS_SYNTAX, parseLabels } from "../../components/labels";
import { ResourcePicker } from "../../components/ResourcePicker";
import { WhoIsNotified } from "../../components/WhoIsNotified";
import { FormContext } from "./context";
import { AgentPicker, Authentication, IntervalPicker, KindPicker } from "./controls";
import { type Draft, type FieldsProps, isKeys, withKey } from "./draft";
import { Fields, Folded } from "./Field";
import { type CheckPart, partOf, type ResourcePart, resourcePartOf } from "./sections";
import type { DraftEditor } from "./useDraft";

const ThresholdPreview = lazy(() => import("../resource/ThresholdPreview"));

export interface StepProps {
  forms: CheckForms;
  editor: DraftEditor;
  /** The id of the resource that is being edited. */
  id?: string;
  /** True if the form saves a scrape job, whose profile decides on health and dependencies. */
  isExporter?: boolean;
}

function checkFields({ forms, editor: { draft, change } }: StepProps, part: CheckPart): FieldsProps {
  const all = forms.kinds.find(({ name }) => name === draft.kind)?.fields ?? [];
  const fields = all.filter((field) => partOf(draft.kind, field) === part);
  return { fields, pointer: `/check/${draft.kind}`, keys: draft.check, onChange: (check) => change({ check }) };
}

function resourceFields({ forms, editor: { draft, change }, id }: StepProps, part: ResourcePart): FieldsProps {
  const fields = forms.resource.filter((field) => resourcePartOf(field) === part && !(id && field.name === "id"));
  return { fields, pointer: "", keys: draft.resource, onChange: (resource) => change({ resource }) };
}

const setter =
  ({ draft, change }: DraftEditor, key: string) =>
  (value: unknown) =>
    change({ resource: withKey(draft.resource, key, value) });

/** Returns the keys that decide who is notified. */
function routedResource({ resource }: Draft, id?: string) {
  const text = (key: string) => (resource[key] ? String(resource[key]) : undefined);
  return {
    id: id ?? text("id"),
    type: text("type") ?? "ENDPOINT",
    name: text("name")?.trim() || "new check",
    labels: isKeys(resource.labels) ? (resource.labels as Labels) : {},
    namespace: text("namespace"),
    region: text("region"),
    cluster_id: text("cluster_id"),
  };
}

/** The field from which the node guesses the kind, the target and the name. */
function Address({ editor, target }: { editor: DraftEditor; target: FieldsProps }) {
  const { errors } = useContext(FormContext);
  const key = target.fields[0]?.name ?? "";
  const guessed = editor.typed.trim() && target.keys[key];
  const isNormalized = Boolean(guessed) && guessed !== editor.typed;
  return (
    <TextField
      label="URL or address"
      inputMode="url"
      spellCheck={false}
      autoFocus
      hint={isNormalized ? `Checks ${guessed}` : "Such as shop.example, db.example:5432 or 192.0.2.1."}
      error={editor.targetError ?? errors[`${target.pointer}/${key}`]}
      value={editor.typed}
      onChange={({ target, nativeEvent }) =>
        editor.setTarget(target.value, (nativeEvent as InputEvent).inputType === "insertFromPaste")
      }
    />
  );
}

export function Request({ children, ...props }: StepProps & { children: ReactNode }) {
  const { forms, editor } = props;
  const { kind, resource } = editor.draft;
  const { errors } = useContext(FormContext);
  const form = forms.kinds.find(({ name }) => name === kind);
  const target = checkFields(props, "target");
  const credentials = checkFields(props, "credentials");
  // A heartbeat runs no probe. The node rejects these keys for one, so they stay visible until they are removed.
  const hasProbe = kind !== "push" || "probe_agent" in resource || "probe_region" in resource;
  return (
    <FieldGroup title={kind === "push" ? "Job" : "Request"}>
      <div className="fields">
        <div className="target-field">
          {editor.isGuessing ? <Address editor={editor} target={target} /> : <Fields {...target} />}
        </div>
        <KindPicker kinds={forms.kinds} form={form} onChange={editor.setKind} />
        <TextField
          label="Name"
          hint="Shown in lists and notifications."
          aria-required
          error={errors["/name"]}
          value={String(resource.name ?? "")}
          onChange={({ target }) => setter(editor, "name")(target.value || undefined)}
        />
        {hasProbe && (
          <IntervalPicker usual={form?.interval} value={resource.interval} onChange={setter(editor, "interval")} />
        )}
        {hasProbe && <AgentPicker value={resource.probe_agent} onChange={setter(editor, "probe_agent")} />}
        <Fields {...checkFields(props, "request")} />
        {credentials.fields.length > 0 && <Authentication key={kind} {...credentials} />}
        {children}
      </div>
      {hasProbe && (
        <Folded
          title="More request options"
          groups={[resourceFields(props, "moreRequest"), checkFields(props, "moreRequest")]}
        />
      )}
    </FieldGroup>
  );
}

export function ExpectedResult({ initial, ...props }: StepProps & { initial: Draft }) {
  const { editor, id } = props;
  const thresholdsOf = ({ resource }: Draft) => (isKeys(resource.thresholds) ? resource.thresholds : {});
  const thresholds = Object.entries(thresholdsOf(editor.draft)).flatMap(([metric, limit]) =>
    metric && isKeys(limit) ? { metric, limit: limit as Threshold } : [],
  );
  const edited = thresholds.filter(({ metric, limit }) => limit !== thresholdsOf(initial)[metric]);
  return (
    <FieldGroup title="Expected result">
      <div className="fields">
        <Fields {...checkFields(props, "expected")} />
      </div>
      <Folded
        title="Thresholds and more conditions"
        groups={[checkFields(props, "moreExpected"), resourceFields(props, "moreExpected")]}
      />
      <Suspense>
        {id &&
          edited.map(({ metric, limit }) => <ThresholdPreview key={metric} id={id} metric={metric} limit={limit} />)}
      </Suspense>
    </FieldGroup>
  );
}

export function Alerting(props: StepProps) {
  const { editor, id } = props;
  const { errors } = useContext(FormContext);
  const routed = routedResource(editor.draft, id);
  const dependencies = (key: string) => ({
    ids: (editor.draft.resource[key] ?? []) as string[],
    except: id,
    error: errors[`/${key}`],
    onChange: setter(editor, key),
  });
  const hasValidLabels = typeof editor.draft.resource.labels !== "string";
  return (
    <FieldGroup title="Alerting">
      <div className="fields">
        <LabelsField
          label="Labels"
          hint={hasValidLabels ? "They decide who is notified." : LABELS_SYNTAX}
          error={errors["/labels"] && (hasValidLabels ? errors["/labels"] : LABELS_SYNTAX)}
          initial={routed.labels}
          // Invalid text stays in the draft, so that saving fails instead of ignoring it.
          onChange={(text) => setter(editor, "labels")(parseLabels(text) ?? text)}
        />
        {!props.isExporter && (
          <>
            <Fields {...resourceFields(props, "alerting")} />
            <ResourcePicker
              label="Depends on"
              hint="While one of them is down, this check notifies no one."
              {...dependencies("depends_on")}
            />
          </>
        )}
      </div>
      {hasValidLabels && <WhoIsNotified resource={routed} />}
      {!props.isExporter && (
        <Folded title="More alerting options" groups={[resourceFields(props, "moreAlerting")]}>
          <ResourcePicker
            label="Depends on any of"
            hint="Redundant dependencies, such as two uplinks."
            {...dependencies("depends_on_any")}
          />
        </Folded>
      )}
    </FieldGroup>
  );
}

export function OtherSettings(props: StepProps) {
  return <Folded title="Description, type and location" groups={[resourceFields(props, "other")]} />;
}
