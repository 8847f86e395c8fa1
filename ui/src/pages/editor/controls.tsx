// The controls that offer choices where the declaration has free text.

import { useContext, useState } from "react";
import type { Agent, CheckForm } from "../../api/schemas";
import { useQuery } from "../../api/useQuery";
import { Field, SelectField, TextField } from "../../components/fields";
import { withCode } from "../../components/withCode";
import { FormContext } from "./context";
import { type FieldsProps, isKeys, withKey } from "./draft";
import { Fields } from "./Field";
import { inWords, KIND_NAMES } from "./wording";

const INTERVALS = {
  "10s": "10 seconds",
  "30s": "30 seconds",
  "1m": "1 minute",
  "5m": "5 minutes",
  "15m": "15 minutes",
  "1h": "1 hour",
  "1d": "1 day",
};
const AUTHENTICATION = { none: "None", basic: "Username and password", bearer: "Bearer token" };

interface TextProps {
  value: unknown;
  onChange: (value: string | undefined) => void;
}

interface KindProps {
  kinds: CheckForm[];
  form?: CheckForm;
  onChange: (form: CheckForm) => void;
}

export function KindPicker({ kinds, form, onChange }: KindProps) {
  // An agent's own check is created when it enrols, and the source of profiles when a job has one.
  const offered = kinds.filter((one) => !["agent", "profiles"].includes(one.name) || one === form);
  const options = (isSource: boolean) =>
    offered
      .filter((one) => one.is_source === isSource)
      .map(({ name }) => (
        <option key={name} value={name}>
          {KIND_NAMES[name] ?? inWords(name)}
        </option>
      ));
  return (
    <Field label="Kind" hint={withCode(form?.about ?? "")}>
      {(control) => (
        <select
          {...control}
          value={form?.name}
          onChange={({ target }) => kinds.filter(({ name }) => name === target.value).forEach(onChange)}
        >
          <optgroup label="Checks">{options(false)}</optgroup>
          <optgroup label="Discovery sources">{options(true)}</optgroup>
        </select>
      )}
    </Field>
  );
}

export function IntervalPicker({ value = "", onChange, usual }: TextProps & { usual?: string }) {
  const [isCustom, setCustom] = useState(false);
  const error = useContext(FormContext).errors["/interval"];
  const choose = (choice: string) => {
    setCustom(choice === "custom");
    if (choice !== "custom") onChange(choice || undefined);
  };
  return (
    <>
      <SelectField
        label="Interval"
        options={{ "": `Default (${usual})`, ...INTERVALS, custom: "Custom" }}
        error={isCustom ? undefined : error}
        value={isCustom ? "custom" : String(value)}
        onChange={({ target }) => choose(target.value)}
      />
      {isCustom && (
        <TextField
          label="Custom interval"
          hint="From 100ms to 1d, such as 45s."
          error={error}
          value={String(value)}
          onChange={({ target }) => onChange(target.value.trim() || undefined)}
        />
      )}
    </>
  );
}

export function AgentPicker({ value = "", onChange }: TextProps) {
  const { data: agents = [], failure } = useQuery<Agent[]>("/api/v1/agents", 60);
  const options = agents.map(({ name, connection }) => [name, `Agent ${name}${connection ? "" : " (disconnected)"}`]);
  return (
    <SelectField
      label="Run from"
      options={{ "": "Any node", ...Object.fromEntries(options) }}
      hint={failure && `The agents could not be listed: ${failure.message}`}
      error={useContext(FormContext).errors["/probe_agent"]}
      value={String(value)}
      onChange={({ target }) => onChange(target.value || undefined)}
    />
  );
}

/** Chooses between `basic_auth` and a bearer token, and shows the keys of the chosen one. */
export function Authentication({ fields, pointer, keys, onChange }: FieldsProps) {
  const basic = fields.find(({ name }) => name === "basic_auth");
  const bearer = fields.filter((field) => field !== basic);
  const declared = keys.basic_auth ? "basic" : bearer.some(({ name }) => name in keys) ? "bearer" : undefined;
  const [chosen, setChosen] = useState(declared ?? "none");
  const method = declared ?? chosen;
  const choose = (next: string) => {
    setChosen(next);
    onChange(fields.reduce((rest, { name }) => withKey(rest, name, undefined), keys));
  };
  return (
    <>
      <SelectField
        label="Authentication"
        options={AUTHENTICATION}
        value={method}
        onChange={({ target }) => choose(target.value)}
      />
      <div className="credentials">
        {method === "basic" && (
          <Fields
            fields={basic?.fields ?? []}
            pointer={`${pointer}/basic_auth`}
            keys={isKeys(keys.basic_auth) ? keys.basic_auth : {}}
            onChange={(login) => onChange({ ...keys, basic_auth: login })}
          />
        )}
        {method === "bearer" && <Fields fields={bearer} pointer={pointer} keys={keys} onChange={onChange} />}
      </div>
    </>
  );
}
