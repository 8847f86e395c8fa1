import { createContext, useContext } from "react";
import { setting } from "../base/store";
import type { Caller } from "./types";

/** Undefined until `/api/v1/me` responds. Controls that need a permission stay hidden until then. */
export const CallerContext = createContext<Caller | undefined>(undefined);

/** The name recorded on acknowledgements and silences when the node has no authentication. */
export const ownName = setting("name", "");

/** Determines which controls are shown. The node enforces permissions regardless. */
export function useRights() {
  const caller = useContext(CallerContext);
  const seesAll = caller?.selector === "";
  const mayChange = caller?.role === "operator" || caller?.role === "admin";
  return { caller, seesAll, mayChange, mayChangeAll: mayChange && seesAll };
}
