import { createContext, useContext } from "react";
import { setting } from "../base/store";
import type { Caller } from "./types";

/** None until the node has said who it is: what depends on a right waits. */
export const CallerContext = createContext<Caller | undefined>(undefined);

/** Who takes an incident on a node that knows nobody. */
export const ownName = setting("name", "");

/** What the pages offer. The node decides all the same. */
export function useRights() {
  const caller = useContext(CallerContext);
  const seesAll = caller?.selector === "";
  const mayChange = caller?.role === "operator" || caller?.role === "admin";
  return { caller, seesAll, mayChange, mayChangeAll: mayChange && seesAll };
}
