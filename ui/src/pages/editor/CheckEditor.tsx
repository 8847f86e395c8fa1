import { useState } from "react";
import { Link, useLocation } from "wouter";
import { recognizeExporter, type SavedDeclaration, savePath, testCheck, validateCheck } from "../../api/checks";
import { ApiError, errorMessage, write } from "../../api/client";
import { useObjects } from "../../api/objects";
import type { CheckForms, CheckTest, RecognizedExporter } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import type { Resource } from "../../api/types";
import { resourcePage } from "../../base/url";
import { CheckboxField } from "../../components/fields";
import { Warning } from "../../components/layout";
import { SelectorField } from "../../components/SelectorField";
import { showToast } from "../../components/toasts";
import { withCode } from "../../components/withCode";
import { YamlDialog } from "../../components/YamlDialog";
import { cacheName } from "../../live/names";
import { FormContext } from "./context";
import { type Draft, type Keys, toBody } from "./draft";
import { addExporter, describeExporter } from "./exporter";
import { Alerting, ExpectedResult, OtherSettings, Request } from "./Steps";
import { findTypedSecret, originsOf, SECRETS, withStoredSecret } from "./secrets";
import { TestResult } from "./TestResult";
import { useDraft } from "./useDraft";
import { labelAt } from "./wording";

interface Props {
  forms: CheckForms;
  initial: Draft;
  /** The resource that is being edited. */
  saved?: SavedDeclaration;
  /** The id of the resource that is being cloned, whose hidden values the clone gets. */
  original?: string;
  /** True if the form starts empty. */
  isNew?: boolean;
}

interface Outcome {
  busy?: string;
  error?: unknown;
  result?: CheckTest;
  exporter?: RecognizedExporter;
  yaml?: string;
  /** The draft that the error or result is about. */
  draft?: Draft;
}

/** Saves without overwriting anything that the user has not seen, and returns the id and any warnings. */
async function save(body: Keys, saved?: SavedDeclaration, original?: string) {
  const { id } = saved ?? (await validateCheck(body));
  try {
    const condition = saved ? { "if-match": saved.etag } : { "if-none-match": "*" };
    const response = await write("PUT", savePath(id, original), body, condition);
    const { problems }: Resource = await response.json();
    return { id, warnings: problems.map(({ detail }) => `Warning: ${detail}`) };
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
    ([pointer, detail]) => `${labelAt(pointer)}: ${detail}`,
  );
  return <Warning>{withCode(fields.join(". ") || errorMessage(error))}</Warning>;
}

/** The team of a typed secret. For a user with a selector, the node fills it in. */
function SecretScope(props: { value: string; onChange: (scope: string) => void }) {
  const { canReadAll, canConfigure } = usePermissions();
  if (!canReadAll) return null;
  const hint = canConfigure ? "Optional. A team can edit this check only if it owns the secret." : "The team's labels.";
  return <SelectorField {...props} label="Team that owns the secret" hint={hint} required={!canConfigure} />;
}

export function CheckEditor({ forms, initial, saved, original, isNew = false }: Props) {
  const editor = useDraft(initial, isNew);
  const [last, setLast] = useState<Outcome>({});
  const [scope, setScope] = useState("");
  const [, navigate] = useLocation();
  const secrets = useObjects(SECRETS).data?.map(({ name }) => name) ?? [];
  const { draft } = editor;
  const [wantsScrapes, setWantsScrapes] = useState(true);
  const canAddJob = usePermissions().canEdit({});
  const offersScrapes = () => canAddJob && editor.hasExporterUrl();
  const isExporter = () => wantsScrapes && offersScrapes();
  const run = async (busy: string, action: (sent: Draft) => Promise<Outcome>) => {
    if (last.busy) return;
    setLast({ busy });
    let sent = draft;
    try {
      sent = await editor.settled();
      setLast({ ...(await action(sent)), draft: sent });
    } catch (error) {
      setLast({ error, draft: sent });
    }
  };
  const bodyOf = (sent: Draft) => toBody(sent, saved?.id);
  const submit = async (sent: Draft) => {
    if (isExporter()) {
      showToast(await withStoredSecret(sent, { scope, isSaving: true }, (ready) => addExporter(bodyOf(ready))));
      navigate("/scrape-jobs");
      return {};
    }
    const { id, warnings } = await withStoredSecret(sent, { scope, isSaving: true }, (ready) =>
      save(bodyOf(ready), saved, original),
    );
    cacheName(id, String(sent.resource.name));
    showToast({ text: [`${saved ? "Saved" : "Added"} ${sent.resource.name}.`, ...warnings].join(" ") });
    navigate(resourcePage(id));
    return {};
  };
  const test = (sent: Draft) =>
    withStoredSecret<Outcome>(sent, { scope, isSaving: false }, async (ready) =>
      isExporter() ? { exporter: await recognizeExporter(bodyOf(ready)) } : { result: await testCheck(bodyOf(ready)) },
    );
  const copy = async (sent: Draft) => {
    if (findTypedSecret(sent.check)) throw new Error("YAML names a secret. Save first, or use a stored secret.");
    const { yaml } = await (isExporter() ? recognizeExporter : validateCheck)(bodyOf(sent));
    return { yaml };
  };
  const { error, result, exporter } = last.draft === draft ? last : ({} as Outcome);
  const errors = error instanceof ApiError ? error.fields : {};
  const hasAgent = "probe_agent" in draft.resource;
  const hasTypedSecret = findTypedSecret(draft.check) !== undefined;
  const canTest = draft.kind !== "push" && !forms.kinds.find(({ name }) => name === draft.kind)?.is_source;
  const step = { forms, editor, id: saved?.id, isExporter: isExporter() };
  return (
    <form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        void run("Saving…", submit);
      }}
    >
      <FormContext value={{ errors, hasAgent, secrets, origins: originsOf(draft) }}>
        <div className="card">
          <Request {...step}>
            {editor.guess?.password_removed && !hasTypedSecret && (
              <Warning>The password in this address is not used. Enter it under Password.</Warning>
            )}
            {hasTypedSecret && <SecretScope value={scope} onChange={setScope} />}
            {offersScrapes() && (
              <CheckboxField
                label="Scrape this exporter, and apply its product's health rules"
                checked={wantsScrapes}
                onChange={({ target }) => setWantsScrapes(target.checked)}
              />
            )}
          </Request>
        </div>
        {!step.isExporter && (
          <div className="card">
            <ExpectedResult {...step} initial={initial} />
          </div>
        )}
        <div className="card">
          <Alerting {...step} />
        </div>
        {!step.isExporter && (
          <div className="card">
            <OtherSettings {...step} />
          </div>
        )}
      </FormContext>
      <div className="editor-actions">
        <div aria-live="polite">
          {last.busy && <p className="muted">{last.busy}</p>}
          {error !== undefined && <Failure error={error} />}
          {result && <TestResult result={result} />}
          {exporter && <p>{withCode(describeExporter(exporter))}</p>}
        </div>
        <div className="form-buttons">
          <button type="submit" className="primary" aria-disabled={!!last.busy}>
            Save
          </button>
          {canTest && (
            <button type="button" onClick={() => run("Testing…", test)}>
              Test
            </button>
          )}
          <button type="button" onClick={() => run("Validating…", copy)}>
            Copy as YAML
          </button>
          <Link className="button" href={saved ? resourcePage(saved.id) : "/resources"}>
            Cancel
          </Link>
        </div>
      </div>
      {last.yaml && <YamlDialog yaml={last.yaml} close={() => setLast({})} />}
    </form>
  );
}
