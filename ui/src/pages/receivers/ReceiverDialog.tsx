import { type ReactNode, useId, useState } from "react";
import { errorMessage, write } from "../../api/client";
import { type Ownership, savedToast } from "../../api/objects";
import type { Receiver, ReceiverField, ReceiverKind } from "../../api/schemas";
import { Dialog, Hint } from "../../components/layout";
import { requestedScope, ScopeField } from "../../components/ScopeField";
import { Form, showToast } from "../../components/toasts";
import { fieldLabel, integration, kindName, receiverPath, withLabels } from "./model";

/** Optional keys that most users of their kind need. */
const USUAL_KEYS: Record<string, string[]> = {
  email: ["auth_username", "auth_password"],
  jira: ["http_config.basic_auth.username", "http_config.basic_auth.password", "resolve_transition"],
  twilio: ["mode"],
  ntfy: ["url"],
  servicenow: ["http_config.basic_auth.username", "http_config.basic_auth.password"],
};

function Labelled({ label, help, children }: { label: string; help: string; children: (props: object) => ReactNode }) {
  const id = useId();
  return (
    <div className="receiver-field">
      <label htmlFor={id}>{label}</label>
      {children({ id, "aria-describedby": `${id}-help`, autoCapitalize: "none", spellCheck: false })}
      <small id={`${id}-help`} className="muted">
        {help.replaceAll("`", "")}
      </small>
    </div>
  );
}

function Field({ kind, field: { key, description, input, placeholder } }: { kind: string; field: ReceiverField }) {
  // A recovery is not worth a phone call at night.
  const isPreselected = key === "send_resolved" && kind !== "twilio";
  const control = (props: object) => {
    if (input === "boolean")
      return (
        <select {...props} name={key} defaultValue={isPreselected ? "true" : ""}>
          <option value="">Default{placeholder && (placeholder === "true" ? " (yes)" : " (no)")}</option>
          <option value="true">Yes</option>
          <option value="false">No</option>
        </select>
      );
    if (input === "secret") return <input {...props} name={key} type="password" autoComplete="new-password" />;
    if (input === "json" || placeholder.includes("{{"))
      return <textarea {...props} name={key} rows={2} placeholder={placeholder || "JSON"} />;
    return <input {...props} name={key} placeholder={placeholder} autoComplete="off" />;
  };
  return (
    <Labelled label={fieldLabel(key)} help={description}>
      {control}
    </Labelled>
  );
}

interface Props {
  kinds: ReceiverKind[];
  /** The receiver to replace, as it was when the dialog opened. */
  previous?: Receiver & Ownership;
  close: () => void;
}

export function ReceiverDialog({ kinds, previous, close }: Props) {
  const [chosen, choose] = useState(previous?.kinds[0] ?? "webhook");
  const kind = kinds.find(({ name }) => name === chosen);
  if (!kind) return null;
  const mainKeys = [...kind.required.map(([first]) => first), ...(USUAL_KEYS[chosen] ?? [])];
  const fields = (areMain: boolean) =>
    kind.fields
      .filter(({ key }) => mainKeys.includes(key) === areMain)
      .map((field) => <Field key={`${chosen} ${field.key}`} kind={chosen} field={field} />);
  const submit = async (value: (name: string) => string) => {
    const name = previous?.name ?? (value("receiver").replace(/\s+/g, "-") || chosen);
    // An empty list would send it all alerts, even once a route or schedule names it.
    const matchers = value("matchers") ? [value("matchers")] : undefined;
    const scope = requestedScope(value("scope"), previous?.scope);
    const body = { [`${chosen}_configs`]: [integration(kind, value)], matchers, scope };
    const path = `${receiverPath(name)}?if_version=${previous?.version ?? "none"}`;
    const response = await write("PUT", path, body).catch((error) => {
      throw new Error(withLabels(errorMessage(error)));
    });
    showToast(savedToast(`receiver ${name}`, await response.json()));
    close();
  };
  return (
    <Dialog title={previous ? `Replace ${previous.name}` : "Add a receiver"} close={close}>
      <Form action="Save" submit={submit}>
        {previous && <Hint>Saved settings are never shown, so enter all of them again.</Hint>}
        <Labelled label="Kind" help={kind.description}>
          {(props) => (
            <select {...props} value={chosen} onChange={(event) => choose(event.target.value)}>
              {kinds.map(({ name }) => (
                <option key={name} value={name}>
                  {kindName(name)}
                </option>
              ))}
            </select>
          )}
        </Labelled>
        {fields(true)}
        {!previous && (
          <Labelled label="Name" help="Shown on incidents.">
            {(props) => <input {...props} name="receiver" placeholder={chosen} maxLength={200} autoComplete="off" />}
          </Labelled>
        )}
        <Labelled label="Labels" help="Only notify of alerts that match, such as team=shop, severity=critical.">
          {(props) => (
            <input {...props} name="matchers" placeholder="All alerts" defaultValue={previous?.matchers.join(", ")} />
          )}
        </Labelled>
        <ScopeField scope={previous?.scope} />
        <details className="receiver-options">
          <summary>More options</summary>
          <div className="form">{fields(false)}</div>
        </details>
      </Form>
    </Dialog>
  );
}
