import { write } from "../../api/client";
import { part } from "../../base/address";

export interface Panel {
  title: string;
  kind: "line" | "stat" | "table" | "text";
  /** Of twelve columns. */
  width: number;
  unit?: string;
  text?: string;
  queries: { expr: string; legend?: string }[];
}

export interface Board {
  title: string;
  panels: Panel[];
}

/** The tag of a dashboard that was never saved. */
export const UNSAVED = '"none"';

export const pathOf = (name: string): string => `/api/v1/dashboards/${part(name)}`;

/** Saves over the version that has this tag, and over no other. */
export const save = (name: string, board: Board, tag: string) => write("PUT", pathOf(name), board, { "if-match": tag });

/** A name for the address, made from a title, that is not among those taken. */
export function freeName(title: string, taken: string[]): string {
  const words = title
    .normalize("NFKD")
    .replace(/\p{M}/gu, "")
    .toLowerCase()
    .match(/[a-z0-9]+/g);
  const name = words?.join("-").slice(0, 60) ?? "dashboard";
  const candidates = [name, ...taken.map((_, place) => `${name}-${place + 2}`)];
  return candidates.find((one) => !taken.includes(one)) ?? name;
}
