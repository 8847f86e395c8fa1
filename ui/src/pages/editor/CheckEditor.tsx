import { useEffect, useId, useRef, useState } from "react";
import { Link, useLocation } from "wouter";
import { resourcePath, type SavedDeclaration, testCheck, validateCheck } from "../../api/checks";
import { ApiError, errorMessage, write } from "../../api/client";
import type { CheckForm, CheckForms, CheckTest } from "../../api/schemas";
import { resourcePage } from "../../base/url";
import { Warning } from "../../components/layout";
import { showToast } from "../../components/toasts";
import { withCode } from "../../components/withCode";
import { YamlDialog } from "../../components/YamlDialog";
import { type Draft, type Keys, labelOf, toBody } from "./draft";
import { FoldedFields, FormContext } from "./Field";
import { TestResult } from "./TestResult";
import { useDraft } from "./useDraft";

/** The usual words for kinds whose name is a protocol or a mechanism. */
const ALIASES: Record<string, string> = {
  http: "web site or API",
  tcp: "port",
  icmp: "ping",
  tls: "certificate",
  push: "heartbeat, cron job",
  path: "traceroute",
  exec: "plugin",
};
/** A kind with at most this many keys shows all of them. */
const SHORT_FORM = 6;
/** The keys of a resource that have no effect on a push check. */
const PROBE_KEYS = ["interval", "timeout", "probe_region", "probe_agent", "confirm"];

interface Props {
  forms: CheckForms;
  initial: Draft;
  /** The resource that is being edited. */
  saved?: SavedDeclaration;
  /** True if the form starts empty. */
  isNew?: boolean;
}

interface Outcome {
  busy?: string;
  error?: unknown;
  result?: CheckTest;
  yaml?: string;
  /** The draft that the error or result is about. */
  draft?: Draft;
}

/** Saves without overwriting anything that the user has not seen, and returns the id. */
async function save(body: Keys, saved?: SavedDeclaration): Promise<string> {
  const { id } = saved ?? (await validateCheck(body));
  try {
    await write("PUT", resourcePath(id), body, saved ? { "if-match": saved.etag } : { "if-none-match": "*" });
    return id;
  } catch (error) {
    const isTaken = !saved && error instanceof ApiError && [409, 412].includes(error.status);
    if (!isTaken) throw error;
    throw new ApiError(409, "", { [body.id ? "/id" : "/name"]: `${id} already exists; choose another one` });
  }
}

function Failure({ error }: { error: unknown }) {
  if (error instanceof ApiError && error.status === 412) {
    return (
      <Warning>
        Not saved: someone else has changed or deleted this check since you opened it.{" "}
        <a href={location.href} target="_blank" rel="noreferrer">
          Open the current version in a new tab
        </a>
        , and repeat your changes there.
      </Warning>
    );
  }
  const fields = Object.entries(error instanceof ApiError ? error.fields : {}).map(
    ([pointer, detail]) => `${labelOf(pointer.replace(/^\/(check\/\w+\/)?/, "").replaceAll("/", " "))}: ${detail}`,
  );
  return <Warning>{withCode(fields.join(". ") || errorMessage(error))}</Warning>;
}

function KindPicker({
  kinds,
  form,
  onChange,
}: {
  kinds: CheckForm[];
  form?: CheckForm;
  onChange: (form: CheckForm) => void;
}) {
  const id = useId();
  // An agent's own check is created when it enrols.
  const offered = kinds.filter((one) => one.name !== "agent" || one === form);
  const options = (isSource: boolean) =>
    offered
      .filter((one) => one.is_source === isSource)
      .map(({ name }) => (
        <option key={name} value={name}>
          {ALIASES[name] ? `${name} (${ALIASES[name]})` : name}
        </option>
      ));
  return (
    <div className="field">
      <label htmlFor={id}>Kind</label>
      <select
        id={id}
        value={form?.name}
        onChange={({ target }) => kinds.filter(({ name }) => name === target.value).forEach(onChange)}
      >
        <optgroup label="Checks">{options(false)}</optgroup>
        <optgroup label="Discovery sources">{options(true)}</optgroup>
      </select>
      <small className="muted">{withCode(form?.about ?? "")}</small>
    </div>
  );
}

export function CheckEditor({ forms, initial, saved, isNew = false }: Props) {
  const { draft, guess, chosen, targetError, version, change, setTarget, setKind, settled } = useDraft(initial, isNew);
  const [[last, setLast], [, navigate]] = [useState<Outcome>({}), useLocation()];
  const [targetInput, targetId] = [useRef<HTMLInputElement>(null), useId()];
  useEffect(() => targetInput.current?.focus(), [targetInput]);
  const run = async (busy: string, action: (body: Keys) => Promise<Outcome>) => {
    if (last.busy) return;
    setLast({ busy });
    let sent = draft;
    try {
      sent = await settled();
      setLast({ ...(await action(toBody(sent, saved?.id))), draft: sent });
    } catch (error) {
      setLast({ error, draft: sent });
    }
  };
  const submit = async (body: Keys) => {
    const id = await save(body, saved);
    showToast({ text: `${saved ? "Saved" : "Added"} ${id}.` });
    navigate(resourcePage(id));
    return {};
  };
  const { error, result } = last.draft === draft ? last : ({} as Outcome);
  const form = forms.kinds.find(({ name }) => name === draft.kind);
  const [fields, hasAgent, isPush] = [form?.fields ?? [], "probe_agent" in draft.resource, draft.kind === "push"];
  const first = fields.filter(
    ({ name, required, is_target }) =>
      required || is_target || name in draft.check || name === "password_secret" || fields.length <= SHORT_FORM,
  );
  const hasFields = !isNew || guess !== undefined || chosen !== undefined;
  return (
    <form
      className="card"
      onSubmit={(event) => {
        event.preventDefault();
        void run("Saving…", submit);
      }}
    >
      <div className="fields">
        {isNew && (
          <div className="field">
            <label htmlFor={targetId}>URL or address</label>
            <input
              {...{ id: targetId, ref: targetInput, spellCheck: false, autoCapitalize: "none", autoComplete: "off" }}
              inputMode="url"
              aria-invalid={targetError !== undefined}
              aria-describedby={`${targetId}-help`}
              onChange={({ target, nativeEvent }) =>
                setTarget(target.value, (nativeEvent as InputEvent).inputType === "insertFromPaste")
              }
            />
            <small id={`${targetId}-help`} className={targetError ? "field-error" : "muted"}>
              {withCode(
                targetError ??
                  "Such as shop.example, db.example:5432 or 192.0.2.1. For a cron job, select the kind `push`.",
              )}
            </small>
          </div>
        )}
        <KindPicker kinds={forms.kinds} form={form} onChange={setKind} />
      </div>
      {guess?.password_removed && (
        <Warning>
          The password in this address is not used or stored. Add it as a secret under Cluster › Configuration, or under{" "}
          <code>secrets</code> in the node's file, and enter its name as the password secret.
        </Warning>
      )}
      {hasFields && (
        <FormContext key={version} value={{ errors: error instanceof ApiError ? error.fields : {}, hasAgent }}>
          <FoldedFields
            fields={fields}
            first={first.map(({ name }) => name)}
            more={`More ${draft.kind} options`}
            pointer={`/check/${draft.kind}`}
            keys={draft.check}
            onChange={(check) => change({ check })}
          />
          <FoldedFields
            fields={forms.resource
              .filter(
                ({ name }) =>
                  !(saved && name === "id") && !(isPush && PROBE_KEYS.includes(name) && !(name in initial.resource)),
              )
              .map((field) => (form && field.name === "interval" ? { ...field, placeholder: form.interval } : field))}
            first={["name", "interval"]}
            more="Labels, thresholds and other settings"
            pointer=""
            keys={draft.resource}
            onChange={(resource) => change({ resource })}
          />
        </FormContext>
      )}
      <div className="editor-actions">
        <div className="tools">
          {!isPush && !form?.is_source && (
            <button type="button" onClick={() => run("Testing…", async (body) => ({ result: await testCheck(body) }))}>
              Test
            </button>
          )}
          <button type="submit" className="primary">
            Save
          </button>
          <button type="button" onClick={() => run("Validating…", validateCheck)}>
            Copy as YAML
          </button>
          <Link href={saved ? resourcePage(saved.id) : "/resources"}>Cancel</Link>
        </div>
        <div aria-live="polite">
          {last.busy && <p className="muted">{last.busy}</p>}
          {error !== undefined &&
            (hasFields ? (
              <Failure error={error} />
            ) : (
              <Warning>Enter a valid URL or address, or select a kind.</Warning>
            ))}
          {result && <TestResult result={result} />}
        </div>
      </div>
      {last.yaml && <YamlDialog yaml={last.yaml} close={() => setLast({})} />}
    </form>
  );
}
