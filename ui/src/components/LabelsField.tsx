import { useState } from "react";
import type { Labels } from "../api/types";
import { Combobox } from "./Combobox";
import type { Labelled } from "./fields";
import { formatLabels } from "./labels";
import { useLabelPairs } from "./SelectorField";

interface Props extends Labelled {
  initial?: Labels;
  onChange?: (text: string) => void;
}

/** The form field `labels`, whose text `parseLabels` reads. It suggests the labels that are in use. */
export function LabelsField({ initial = {}, onChange, ...labelled }: Props) {
  const [text, setText] = useState(formatLabels(initial));
  const change = (typed: string) => {
    setText(typed);
    onChange?.(typed);
  };
  return (
    <Combobox
      {...labelled}
      isList
      name="labels"
      placeholder="team=shop, env=prod"
      options={useLabelPairs()}
      value={text}
      onChange={change}
    />
  );
}
