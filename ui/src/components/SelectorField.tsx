import { useMemo, useState } from "react";
import { INFRASTRUCTURE } from "../api/client";
import type { Resource } from "../api/types";
import { useQuery } from "../api/useQuery";
import { count } from "../base/format";
import { buildUrl } from "../base/url";
import { useDebounced } from "../base/useDebounced";
import { Combobox, type ComboboxProps } from "./Combobox";

/** Suggestions come from this many resources, so that a form opens quickly in a large fleet. */
const SAMPLE_SIZE = 2000;
const MAX_COUNTED = 100;
const MAX_NAMED = 3;

const listUrl = (fields: string, limit: number, labels?: string): string =>
  buildUrl(`${INFRASTRUCTURE}/resources`, { fields, labels, limit: `${limit}`, consistency: "stale" });

/** Returns the labels in use as `key=value`, except those that a selector would have to quote. */
export function useLabelPairs(): string[] {
  const { data } = useQuery<Pick<Resource, "labels">[]>(listUrl("labels", SAMPLE_SIZE), Infinity);
  return useMemo(() => {
    const pairs = data?.flatMap(({ labels }) => Object.entries(labels).map((pair) => pair.join("=")));
    return [...new Set(pairs)].filter((pair) => /^[^\s,=!()"]+=[^\s,=!()"]+$/.test(pair)).sort();
  }, [data]);
}

function describeMatches(matches: Pick<Resource, "name">[]) {
  if (matches.length === 0) return <span className="caution">No resource has these labels yet.</span>;
  const amount = matches.length > MAX_COUNTED ? `over ${MAX_COUNTED} resources` : count(matches.length, "resource");
  const names = matches.slice(0, MAX_NAMED).map(({ name }) => name);
  return `Matches ${amount}: ${names.join(", ")}${matches.length > MAX_NAMED ? ", …" : ""}`;
}

type Props = Partial<Omit<ComboboxProps, "options">> & { label: string; defaultValue?: string | null };

/** A label selector. It suggests labels and shows what it matches; the hint is shown while it is empty. */
export function SelectorField({ value, defaultValue, onChange, hint, ...rest }: Props) {
  const [ownValue, setOwnValue] = useState(defaultValue ?? "");
  const text = value ?? ownValue;
  const selector = useDebounced(text.trim().replace(/,$/, ""));
  const matches = useQuery<Pick<Resource, "name">[]>(
    selector ? listUrl("name", MAX_COUNTED + 1, selector) : null,
    Infinity,
  );
  return (
    <Combobox
      isList
      placeholder="team=shop"
      options={useLabelPairs()}
      value={text}
      onChange={onChange ?? setOwnValue}
      hint={matches.data ? describeMatches(matches.data) : hint}
      error={matches.failure?.message}
      {...rest}
    />
  );
}
