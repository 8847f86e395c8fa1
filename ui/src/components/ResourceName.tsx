import { useEffect } from "react";
import { useStore } from "../base/store";
import { nameLookup, requestNames } from "../live/names";

/** Returns a function from an id to its display name. It returns the id of a resource that is not found or loaded. */
export function useResourceNames(ids: readonly string[]): (id: string) => string {
  useEffect(() => requestNames(ids), [ids]);
  return useStore(nameLookup);
}

export function ResourceName({ id }: { id: string }) {
  return useResourceNames([id])(id);
}
