import { ApiError, errorMessage, write } from "../../api/client";
import { savedToast } from "../../api/objects";
import { Dialog, Hint } from "../../components/layout";
import { requestedScope, ScopeField } from "../../components/ScopeField";
import { Form, showToast } from "../../components/toasts";
import { type ConfigObject, type Kind, objectPath, settingsText } from "./kinds";

interface Props {
  kind: Kind;
  /** The object as it was when the dialog opened. */
  object: ConfigObject;
  close: () => void;
}

/** Uses `If-Match`, because its status 412 distinguishes a changed object from the other conflicts. */
const ifUnchanged = (object?: ConfigObject) => ({ "if-match": `"${object?.version ?? "none"}"` });

function explainConflict(error: unknown, explanation: string): never {
  throw error instanceof ApiError && error.status === 412 ? new Error(explanation) : error;
}

function parse(text: string): object {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Error(`The settings are not valid JSON: ${errorMessage(error)}`);
  }
}

function Settings({ text, readOnly }: { text: string; readOnly?: boolean }) {
  return (
    <label>
      Settings (JSON)
      <textarea name="settings" rows={16} defaultValue={text} readOnly={readOnly} spellCheck={false} required />
    </label>
  );
}

/** Edits an object that the API owns, or adds one. */
export function EditDialog({ kind, object, close }: Omit<Props, "object"> & { object?: ConfigObject }) {
  const text = object ? settingsText(object) : JSON.stringify(kind.example ?? {}, null, 2);
  const submit = async (field: (name: string) => string, verbatim: (name: string) => string) => {
    const name = object?.name ?? field("name");
    const settings = kind.example
      ? parse(field("settings"))
      : { value: verbatim("value"), origins: field("origins").match(/[^\s,]+/g) ?? [] };
    const body = { scope: requestedScope(field("scope"), object?.scope), ...settings };
    const conflict = object
      ? `Someone else changed or deleted this ${kind.noun} while you were editing it, so nothing was saved. Copy your changes, close this dialog, and open the current version.`
      : `The ${kind.noun} ${name} already exists. Choose another name.`;
    const response = await write("PUT", objectPath(kind, name), body, ifUnchanged(object)).catch((error) =>
      explainConflict(error, conflict),
    );
    showToast(savedToast(`${kind.noun} ${name}`, await response.json()));
    close();
  };
  return (
    <Dialog title={object ? `Edit ${kind.noun} ${object.name}` : `Add ${kind.noun}`} close={close}>
      <Form action="Save" submit={submit}>
        <Hint>{kind.help}</Hint>
        {!object && (
          <label>
            Name
            <input name="name" required pattern=".*\S.*" maxLength={200} autoComplete="off" autoCapitalize="none" />
          </label>
        )}
        {kind.example ? (
          <>
            <Settings text={text} />
            {text.includes("***") && <Hint>Saved credentials are never shown. Replace each *** with its value.</Hint>}
          </>
        ) : (
          <>
            <label>
              Value
              <input name="value" type="password" required autoComplete="new-password" />
            </label>
            <Hint>
              The value is never shown again, so enter it with each change. For one with several lines, such as a
              certificate, use <code>bellwether secret set</code>.
            </Hint>
            <label>
              Origins that it may be sent to
              <input
                name="origins"
                required
                placeholder="https://shop.example, db.example:5432"
                defaultValue={object?.origins?.join(", ")}
                autoComplete="off"
                autoCapitalize="none"
              />
            </label>
          </>
        )}
        {!kind.isClusterWide && <ScopeField scope={object?.scope} />}
      </Form>
    </Dialog>
  );
}

export function ViewDialog({ kind, object, close }: Props) {
  return (
    <Dialog title={object.name} close={close}>
      <div className="form">
        {object.managed_by === "api" ? (
          <Hint>This {kind.noun} has no scope, so only an administrator can change it.</Hint>
        ) : (
          <Hint>
            This {kind.noun} is read-only here. Change it where it is declared: <code>{object.declared_in}</code>
          </Hint>
        )}
        <Settings text={settingsText(object)} readOnly />
      </div>
    </Dialog>
  );
}

export function DeleteDialog({ kind, object, close }: Props) {
  const conflict = `Someone else changed this ${kind.noun}, so it was not deleted. Close this dialog and review it.`;
  const submit = async () => {
    await write("DELETE", objectPath(kind, object.name), undefined, ifUnchanged(object)).catch((error) =>
      explainConflict(error, conflict),
    );
    showToast({ text: `Deleted the ${kind.noun} ${object.name}.` });
    close();
  };
  return (
    <Dialog title={`Delete ${kind.noun} ${object.name}?`} close={close}>
      <Form action="Delete" submit={submit}>
        <p>This cannot be undone.</p>
      </Form>
    </Dialog>
  );
}
