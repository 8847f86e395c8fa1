import { write } from "../../api/client";
import { FieldRow, TextAreaField, TextField } from "../fields";
import { Dialog } from "../layout";
import { SelectorField } from "../SelectorField";
import { Form, type ReadField, showToast } from "../toasts";

/** Records a change for a resource, or for a selector that the user enters. */
export default function ChangeDialog({ resourceId, close }: { resourceId: string | null; close: () => void }) {
  const submit = async (field: ReadField) => {
    await write("POST", "/api/v1/changes", {
      title: field("title"),
      resource_id: resourceId,
      selector: resourceId ? null : field("selector").replace(/,\s*$/, "") || null,
      kind: field("kind") || null,
      at: field("at") ? new Date(field("at")).toISOString() : null,
      url: field("url") || null,
      description: field("description") || null,
    });
    showToast({ text: "Change recorded." });
    close();
  };
  return (
    <Dialog title={resourceId ? `Record a change of ${resourceId}` : "Record a change"} close={close}>
      <Form action="Record" submit={submit}>
        <TextField label="Title" name="title" placeholder="Deploy shop 1.4.2" required maxLength={300} />
        {!resourceId && <SelectorField label="Resources with these labels" name="selector" hint="Empty for all." />}
        <FieldRow>
          <TextField label="Kind" name="kind" defaultValue="deployment" hint="A word, such as campaign or migration." />
          <TextField label="Time" name="at" type="datetime-local" hint="Empty for now." />
        </FieldRow>
        <TextField label="Link" name="url" type="url" />
        <TextAreaField label="Description" name="description" rows={3} maxLength={2000} />
      </Form>
    </Dialog>
  );
}
