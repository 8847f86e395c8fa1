// One item of an HTTP check's `assert`. It shows only the conditions in use, out of a dozen.

import { type ReactNode, useState } from "react";
import { SelectField } from "../../components/fields";
import { type FieldsProps, isKeys } from "./draft";
import { labelAt } from "./wording";

const SUBJECTS = { body: "The body", header: "A header", json: "A JSON value" };

const firstCondition = (subject: string): string[] => [subject === "body" ? "not_contains" : "equals"];

export function Assertion({ render, ...item }: FieldsProps & { render: (props: FieldsProps) => ReactNode }) {
  const { fields, pointer, keys, onChange } = item;
  const [subject, setSubject] = useState(Object.keys(SUBJECTS).find((name) => name in keys) ?? "body");
  const own = fields.filter(({ name }) => name === subject);
  const conditions: FieldsProps =
    subject === "body"
      ? {
          fields: own[0]?.fields ?? [],
          pointer: `${pointer}/body`,
          keys: isKeys(keys.body) ? keys.body : {},
          onChange: (body) => onChange(Object.keys(body).length > 0 ? { body } : {}),
        }
      : { ...item, fields: fields.filter(({ name }) => !(name in SUBJECTS)) };
  const [shown, setShown] = useState(subject in keys ? Object.keys(conditions.keys) : firstCondition(subject));
  const others = conditions.fields.filter(({ name }) => !shown.includes(name));
  return (
    <div className="fields">
      <SelectField
        label="Applies to"
        options={SUBJECTS}
        value={subject}
        onChange={({ target }) => {
          setSubject(target.value);
          setShown(firstCondition(target.value));
          onChange({});
        }}
      />
      {subject !== "body" && render({ ...item, fields: own })}
      {render({ ...conditions, fields: conditions.fields.filter(({ name }) => shown.includes(name)) })}
      {others.length > 0 && (
        <SelectField
          label="Add a condition"
          options={Object.fromEntries([
            ["", "Choose"],
            ...others.map(({ name }) => [name, labelAt(`${conditions.pointer}/${name}`)]),
          ])}
          value=""
          onChange={({ target }) => setShown([...shown, target.value])}
        />
      )}
    </div>
  );
}
