// An object as it is written in a file, for the keys that its form lacks.

import { parse, stringify } from "yaml";
import { type ConfigObject, type Kind, settingsOf } from "../../api/objects";
import { TextAreaField } from "../fields";
import { Dialog, Hint } from "../layout";
import { type EditorProps, ObjectForm } from "./ObjectForm";

function parseSettings(text: string): object {
  const settings: unknown = parse(text, { merge: true });
  if (settings && typeof settings === "object" && !Array.isArray(settings)) return settings;
  throw new Error("The settings must be lines of the form key: value.");
}

interface Props extends EditorProps<ConfigObject> {
  kind: Kind;
  isReadOnly?: boolean;
}

export default function YamlEditor({ kind, object, close, isReadOnly }: Props) {
  const text = object ? stringify(settingsOf(object), { lineWidth: 0 }) : "";
  const area = { label: "Settings (YAML)", name: "settings", rows: 16, defaultValue: text };
  if (object && isReadOnly) {
    return (
      <Dialog title={object.name} close={close} wide>
        <div className="form">
          {object.managed_by === "api" ? (
            <Hint>Your role does not allow you to change this {kind.noun}.</Hint>
          ) : (
            <Hint>
              This {kind.noun} is read-only here. Change it where it is declared:{" "}
              <code>{object.declared_in ?? object.managed_by}</code>
            </Hint>
          )}
          <TextAreaField {...area} readOnly />
        </div>
      </Dialog>
    );
  }
  const hint = text.includes("***")
    ? "Saved credentials are never shown. If you change the entry that has one, replace its *** with the value."
    : "The same keys as in a configuration file, without the name.";
  return (
    <ObjectForm {...{ kind, object, close }} settings={(field) => parseSettings(field("settings"))} isComplete wide>
      <TextAreaField {...area} hint={hint} required />
    </ObjectForm>
  );
}
