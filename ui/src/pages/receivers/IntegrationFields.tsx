// The fields of one integration, such as an item of `slack_configs`.

import type { ReceiverField, ReceiverKind } from "../../api/schemas";
import { SelectField, TextAreaField, TextField } from "../../components/fields";
import { withCode } from "../../components/withCode";
import { fieldLabel, RECIPIENT_KEYS, savedText } from "./model";

/** Optional keys that most users of their kind need. */
const USUAL_KEYS: Record<string, string[]> = {
  email: ["auth_username", "auth_password"],
  incidentio: ["alert_source_token"],
  jira: ["http_config.basic_auth.username", "http_config.basic_auth.password", "resolve_transition"],
  twilio: ["mode"],
  ntfy: ["url"],
  rocketchat: ["api_url", "channel"],
  webex: ["http_config.authorization.credentials"],
  servicenow: ["http_config.basic_auth.username", "http_config.basic_auth.password"],
};

function IntegrationField({
  field: { key, description, input, placeholder },
  text,
}: {
  field: ReceiverField;
  text: string;
}) {
  // It is required, so that a credential is never dropped unnoticed.
  const isHidden = text.includes("***");
  const shared = {
    label: fieldLabel(key),
    name: key,
    hint: isHidden ? `The saved value (${text}) is never shown. Enter it again.` : withCode(description),
    defaultValue: isHidden ? "" : text,
    required: isHidden,
  };
  if (input === "boolean") {
    const effect = placeholder && (placeholder === "true" ? " (yes)" : " (no)");
    return <SelectField {...shared} options={{ "": `Default${effect}`, true: "Yes", false: "No" }} />;
  }
  if (input === "secret") return <TextField {...shared} type="password" autoComplete="new-password" />;
  if (input === "json" || placeholder.includes("{{") || text.includes("\n"))
    return <TextAreaField {...shared} rows={2} placeholder={placeholder || "JSON"} />;
  return <TextField {...shared} placeholder={placeholder} spellCheck={false} />;
}

interface Props {
  kind: ReceiverKind;
  saved?: object;
  /** True if each contact method brings its own recipient. */
  isContactsOnly: boolean;
}

export function IntegrationFields({ kind, saved, isContactsOnly }: Props) {
  // A recovery is not worth a phone call at night.
  const initial = saved ?? (kind.name === "twilio" ? {} : { send_resolved: true });
  const mainKeys = [...kind.required.map(([first]) => first), ...(USUAL_KEYS[kind.name] ?? [])];
  const fields = kind.fields.filter(({ key }) => !isContactsOnly || key !== RECIPIENT_KEYS[kind.name]);
  const isMain = (field: ReceiverField) => mainKeys.includes(field.key) || savedText(saved, field) !== "";
  const describe = (field: ReceiverField): ReceiverField => {
    const secret = savedText(saved, { ...field, key: `${field.key}_secret` });
    return secret ? { ...field, description: `Leave it empty to keep using the secret ${secret}.` } : field;
  };
  const render = (field: ReceiverField) => (
    <IntegrationField key={field.key} field={describe(field)} text={savedText(initial, field)} />
  );
  return (
    <>
      {fields.filter(isMain).map(render)}
      <details className="folded">
        <summary>More options</summary>
        <div className="form">{fields.filter((field) => !isMain(field)).map(render)}</div>
      </details>
    </>
  );
}
