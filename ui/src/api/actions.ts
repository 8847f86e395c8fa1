import { buildUrl, type QueryParams } from "../base/url";
import type { ActionList, ActionRunList } from "./schemas";
import { useQuery } from "./useQuery";

export const ACTIONS = "/api/v1/actions";
export const RUNS = "/api/v1/action-runs";

/** Lists all actions, or those that apply to a resource. */
export function useActions(seconds: number, resource?: string) {
  return useQuery<ActionList>(buildUrl(ACTIONS, { resource }), seconds);
}

export const useHasActions = (): boolean => Boolean(useActions(60).data?.items.length);

export const useRuns = (filter: QueryParams) => useQuery<ActionRunList>(buildUrl(RUNS, filter), 3);
