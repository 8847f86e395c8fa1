// Form controls for the keys of a declaration.

import { Plus, X } from "lucide-react";
import { type ReactNode, useContext, useState } from "react";
import type { FormField } from "../../api/schemas";
import { SelectField, TextAreaField, TextField } from "../../components/fields";
import { withCode } from "../../components/withCode";
import { Assertion } from "./Assertion";
import { FormContext } from "./context";
import { type FieldsProps, formatInput, isKeys, type Keys, parseInput, withKey } from "./draft";
import { SecretField } from "./SecretField";
import { labelAt } from "./wording";

/** The node describes the method of an `http` check as text, because it accepts any case. */
const HTTP_METHODS = ["GET", "HEAD", "POST", "PUT", "OPTIONS"];

interface Props<T = unknown> {
  field: FormField;
  label: string;
  pointer: string;
  value: T;
  onChange: (value: unknown) => void;
  /** Shows the label only to screen readers. */
  isItem?: boolean;
}

const choiceText = (choice: string): string => (choice === "true" ? "Yes" : choice === "false" ? "No" : choice);

interface Conversion {
  parse: (text: string) => unknown;
  format: (value: unknown) => string;
}

function Scalar({ field, label, pointer, value, onChange, isItem, conversion }: Props & { conversion?: Conversion }) {
  const { input, choices, placeholder, required } = field;
  const parse = conversion?.parse ?? ((text: string) => parseInput(input, text));
  const format = conversion?.format ?? ((given: unknown) => formatInput(input, given));
  const [typed, setTyped] = useState("");
  const shared = {
    label,
    hint: !isItem && withCode(field.about),
    error: Object.entries(useContext(FormContext).errors).find(([at]) => isWithin(at, pointer))?.[1],
    // Half-typed text, such as "1.", stays for as long as it stands for the value.
    value: format(parse(typed)) === format(value) ? typed : format(value),
    "aria-required": required,
    onChange: ({ target }: { target: { value: string } }) => {
      setTyped(target.value);
      onChange(choices.find((one) => String(one) === target.value) ?? parse(target.value));
    },
  };
  if (input === "choice") {
    const unset = required && value ? [] : [["", placeholder ? `Default (${choiceText(placeholder)})` : "Not set"]];
    const options = [...unset, ...choices.map(String).map((one) => [one, choiceText(one)])];
    return <SelectField {...shared} options={Object.fromEntries(options)} />;
  }
  if (input === "multiline" || shared.value.includes("\n"))
    return <TextAreaField {...shared} placeholder={placeholder} rows={1} />;
  return <TextField {...shared} placeholder={placeholder} spellCheck={false} />;
}

const isWithin = (inner: string, outer: string): boolean => `${inner}/`.startsWith(`${outer}/`);

const STATUS_CODES: Conversion = {
  parse: (text) => text.match(/[^\s,]+/g)?.map((code) => parseInput("any", code)),
  format: (value) => [value ?? []].flat().join(", "),
};

function Group({ field, label, pointer, isItem, children }: Props & { children: ReactNode }) {
  const error = useContext(FormContext).errors[pointer];
  return (
    <fieldset className={`form-field group ${field.input}-group`}>
      <legend className={isItem ? "sr-only" : undefined}>{label}</legend>
      <div className={error ? "form-hint invalid" : "form-hint"}>{withCode(error ?? (isItem ? "" : field.about))}</div>
      {children}
    </fieldset>
  );
}

/** A list or a map. Empty rows are left out of the value. */
function Rows(props: Props) {
  const { field, label, pointer, value, onChange } = props;
  const [isMap, item] = [field.input === "map", field.fields[0] ?? field];
  const [rows, setRows] = useState(() =>
    Object.entries<unknown>((value ?? {}) as Keys).map(([name, value], key) => ({ key, name, value })),
  );
  const filled = (all: typeof rows) => all.filter((row) => row.value !== undefined || (isMap && row.name !== ""));
  const update = (all: typeof rows) => {
    setRows(all);
    const entries = filled(all).map((row) => [row.name, row.value ?? ""] as const);
    if (entries.length === 0) onChange(undefined);
    else onChange(isMap ? Object.fromEntries(entries) : entries.map(([, one]) => one));
  };
  const change = (key: number, to: object) => update(rows.map((row) => (row.key === key ? { ...row, ...to } : row)));
  const add = () => setRows([...rows, { key: (rows.at(-1)?.key ?? 0) + 1, name: "", value: undefined }]);
  return (
    <Group {...props}>
      {rows.map((row, n) => (
        <div key={row.key} className="field-row">
          {isMap && (
            <input
              aria-label={`${label} ${n + 1}: name`}
              placeholder="name"
              autoCapitalize="none"
              defaultValue={row.name}
              onChange={({ target }) => change(row.key, { name: target.value.trim() })}
            />
          )}
          <Field
            isItem
            field={item}
            label={`${label} ${n + 1}`}
            pointer={`${pointer}/${isMap ? row.name : filled(rows).indexOf(row)}`}
            value={row.value}
            onChange={(value) => change(row.key, { value })}
          />
          <button
            type="button"
            className="icon-button"
            aria-label={`Remove ${label} ${n + 1}`}
            onClick={() => update(rows.filter((other) => other !== row))}
          >
            <X />
          </button>
        </div>
      ))}
      <button type="button" className="align-start" aria-label={`Add to ${label}`} onClick={add}>
        <Plus /> Add
      </button>
    </Group>
  );
}

function Field(props: Props) {
  const { field, pointer, value, onChange } = props;
  // A value of another shape, such as `false` for a threshold, is edited as JSON.
  const [fits] = useState(value == null || (field.input === "list" ? Array.isArray(value) : isKeys(value)));
  if (field.name.endsWith("_secret") && field.input === "text") return <SecretField {...props} />;
  if (field.name === "status")
    return (
      <Scalar
        {...props}
        conversion={STATUS_CODES}
        field={{ ...field, placeholder: "200-299", about: "Such as 200-299, 401." }}
      />
    );
  if (pointer === "/check/http/method")
    return <Scalar {...props} field={{ ...field, input: "choice", choices: HTTP_METHODS, about: "" }} />;
  if (!["list", "map", "object"].includes(field.input)) return <Scalar {...props} />;
  if (!fits) return <Scalar {...props} field={{ ...field, input: "any" }} />;
  if (field.input !== "object") return <Rows {...props} />;
  const object: FieldsProps = {
    fields: field.fields.toSorted((a, b) => Number(a.input === "object") - Number(b.input === "object")),
    pointer,
    keys: isKeys(value) ? value : {},
    onChange: (keys) => onChange(Object.keys(keys).length > 0 ? keys : undefined),
  };
  return (
    <Group {...props}>
      {pointer.startsWith("/check/http/assert/") ? (
        <Assertion {...object} render={(part) => <Fields {...part} />} />
      ) : (
        <div className="fields">
          <Fields {...object} />
        </div>
      )}
    </Group>
  );
}

export function Fields({ fields, pointer, keys, onChange }: FieldsProps) {
  const { hasAgent } = useContext(FormContext);
  const usable = fields.filter((field) => hasAgent || !field.needs_agent || field.name in keys);
  // The controls start afresh for another kind, but not when an item moves within its list.
  const kind = pointer.match(/^\/check\/\w+/)?.[0];
  return usable.map((field) => (
    <Field
      key={`${kind} ${field.name}`}
      field={field}
      label={labelAt(`${pointer}/${field.name}`)}
      pointer={`${pointer}/${field.name}`}
      value={keys[field.name]}
      onChange={(value) => onChange(withKey(keys, field.name, value))}
    />
  ));
}

/** Folds rare fields away until one of them has an error. Its summary counts those that are set. */
export function Folded({ title, groups, children }: { title: string; groups: FieldsProps[]; children?: ReactNode }) {
  const [isOpen, setOpen] = useState(false);
  const errors = Object.keys(useContext(FormContext).errors);
  const pointers = groups.flatMap(({ fields, pointer }) => fields.map(({ name }) => `${pointer}/${name}`));
  const hasError = pointers.some((pointer) => errors.some((at) => isWithin(at, pointer)));
  const setFields = groups.flatMap(({ fields, keys }) =>
    fields.filter(({ name, required }) => !required && name in keys),
  );
  return (
    <details
      open={isOpen || hasError}
      onToggle={({ currentTarget }) => setOpen(currentTarget.open)}
      onInvalidCapture={() => setOpen(true)}
    >
      <summary>
        {title} {setFields.length > 0 && <span className="muted">({setFields.length} set)</span>}
      </summary>
      <div className="fields">
        {children}
        {groups.map((group) => (
          <Fields key={group.pointer} {...group} />
        ))}
      </div>
    </details>
  );
}
