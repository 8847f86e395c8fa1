import { useState } from "react";
import type { ConfigObject, Kind } from "../../api/objects";
import { usePermissions } from "../../api/session";
import { CheckboxField, TextAreaField, TextField } from "../../components/fields";
import { type EditorProps, ObjectForm } from "../../components/objects/ObjectForm";
import { ObjectList } from "../../components/objects/ObjectList";
import { Restricted } from "../../components/Restricted";
import type { ReadField } from "../../components/toasts";

type Secret = ConfigObject & { origins?: string[] };

const SECRETS: Kind = { plural: "secrets", noun: "secret" };

function SecretForm({ object, close }: EditorProps<Secret>) {
  const [isMultiline, setMultiline] = useState(false);
  const settings = (field: ReadField, verbatim: ReadField) => ({
    value: verbatim("value"),
    origins: field("origins").match(/[^\s,]+/g) ?? [],
  });
  const value = {
    label: "Value",
    name: "value",
    required: true,
    hint: "It is never shown again, so enter it with each change.",
  };
  return (
    <ObjectForm kind={SECRETS} object={object} close={close} settings={settings} isComplete>
      {isMultiline ? (
        <TextAreaField {...value} rows={8} />
      ) : (
        <TextField {...value} type="password" autoComplete="new-password" />
      )}
      <CheckboxField
        label="Several lines, such as a certificate"
        checked={isMultiline}
        onChange={({ target }) => setMultiline(target.checked)}
      />
      <TextField
        label="Origins"
        name="origins"
        hint="The only addresses that it may be sent to."
        placeholder="https://shop.example, db.example:5432"
        defaultValue={object?.origins?.join(", ")}
        required
      />
    </ObjectForm>
  );
}

export default function Secrets() {
  if (!usePermissions().canWrite) return <Restricted title="Secrets" needs="the operator or admin role" />;
  return (
    <ObjectList<Secret>
      isPage
      kind={SECRETS}
      help="A secret is a password, token or certificate that checks, receivers and scrape jobs refer to by name."
      columns={[{ name: "Origins", kind: "wide", cell: ({ origins }) => origins?.join(", ") }]}
      Editor={SecretForm}
    />
  );
}
