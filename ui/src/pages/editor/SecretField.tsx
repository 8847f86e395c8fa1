import { useContext, useState } from "react";
import { Combobox } from "../../components/Combobox";
import { TextField } from "../../components/fields";
import { FormContext } from "./context";
import { TypedSecret } from "./secrets";

/** The credentials that go to the check's own target, unlike those for a proxy or a step. */
const OWN_CREDENTIAL = /^\/check\/\w+\/((basic_auth\/)?password|bearer_token)_secret$/;

interface Props {
  label: string;
  pointer: string;
  value: unknown;
  onChange: (value: unknown) => void;
}

/** Chooses a stored secret. A password or token can also be typed. */
export function SecretField({ label, pointer, value, onChange }: Props) {
  const { errors, hasAgent, secrets, origins } = useContext(FormContext);
  const [storedName, setStoredName] = useState(typeof value === "string" ? value : undefined);
  const [wantsToType, setWantsToType] = useState(storedName === undefined);
  const canType = !hasAgent && OWN_CREDENTIAL.test(pointer);
  const noun = label.replace(/ secret$/, "");
  const choose = (name: string | undefined) => {
    setStoredName(name);
    onChange(name);
  };
  const toggle = () => {
    setWantsToType(!wantsToType);
    onChange(storedName);
  };
  return (
    <div className="form-field">
      {canType && wantsToType ? (
        <TextField
          label={noun}
          type="password"
          autoComplete="new-password"
          placeholder={storedName && "Unchanged"}
          hint={`Stored as a secret that is sent only to ${origins.join(" and ") || "this target"}.`}
          error={errors[pointer]}
          value={value instanceof TypedSecret ? value.reveal() : ""}
          onChange={({ target }) => onChange(target.value ? new TypedSecret(target.value) : storedName)}
        />
      ) : (
        <Combobox
          label={label}
          hint={hasAgent ? "The name of a secret in the agent's configuration." : "The name of a stored secret."}
          error={errors[pointer]}
          options={hasAgent ? [] : secrets}
          value={typeof value === "string" ? value : ""}
          onChange={(name) => choose(name || undefined)}
        />
      )}
      {canType && (
        <button type="button" className="plain align-start" onClick={toggle}>
          {wantsToType ? "Use a stored secret" : `Enter a new ${noun.toLowerCase()}`}
        </button>
      )}
    </div>
  );
}
