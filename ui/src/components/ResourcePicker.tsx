import { X } from "lucide-react";
import { useDeferredValue, useEffect, useMemo, useRef, useState } from "react";
import { type Row, useFleet } from "../live/fleet";
import { Combobox } from "./Combobox";
import type { Labelled } from "./fields";
import { useResourceNames } from "./ResourceName";

const MAX_OPTIONS = 20;

interface Props extends Labelled {
  ids: string[];
  onChange: (ids: string[]) => void;
  /** A resource that is not offered. */
  except?: string;
}

/** Returns ids by option text. The text includes the id, because names need not be unique. */
function findOptions(rows: Row[], typed: string, excluded: (string | undefined)[]): Map<string, string> {
  const options = new Map<string, string>();
  for (const { resource_id: id, name, text } of rows) {
    if (!text.includes(typed) || excluded.includes(id)) continue;
    const option = `${name} (${id})`;
    if (option.toLowerCase().includes(typed)) options.set(option, id);
    if (options.size === MAX_OPTIONS) break;
  }
  return options;
}

/** Chooses resources by name. It loads the list of resources only once it has had the focus. */
export function ResourcePicker({ ids, onChange, except, hint, ...labelled }: Props) {
  const [text, setText] = useState("");
  const [wasFocused, setFocused] = useState(false);
  const { rows, isComplete, staleReason } = useFleet(wasFocused);
  const nameOf = useResourceNames(ids);
  const container = useRef<HTMLDivElement>(null);
  const typed = useDeferredValue(text.trim().toLowerCase());
  const options = useMemo(() => findOptions(rows, typed, [...ids, except]), [rows, typed, ids, except]);
  // Without this, the form would be saved as if a name that was typed but not chosen were absent.
  useEffect(() => {
    const problem = text.trim() ? "Choose a resource from the list, or clear this field." : "";
    container.current?.querySelector("input")?.setCustomValidity(problem);
  }, [text]);
  const change = (value: string) => {
    const chosen = options.get(value);
    setText(chosen ? "" : value);
    if (chosen) onChange([...ids, chosen]);
  };
  const noMatch = staleReason ?? (isComplete ? "No other resource has this name." : "Loading resources…");
  return (
    <div ref={container} className="form-field" onFocusCapture={() => setFocused(true)}>
      <Combobox
        {...labelled}
        hint={typed && options.size === 0 ? noMatch : hint}
        placeholder="Search by name"
        options={[...options.keys()]}
        value={text}
        onChange={change}
      />
      {ids.length > 0 && (
        <div className="badges">
          {ids.map((id) => (
            <button
              key={id}
              type="button"
              className="chip"
              aria-label={`Remove ${nameOf(id)}`}
              onClick={() => onChange(ids.filter((other) => other !== id))}
            >
              {nameOf(id)} <X />
            </button>
          ))}
        </div>
      )}
    </div>
  );
}
