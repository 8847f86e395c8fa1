import { useEffect, useEffectEvent, useState } from "react";
import { ApiError, errorMessage, get, writeCount } from "./client";

/** The latest data, and the error if the latest request failed. */
export interface QueryState<T> {
  data?: T;
  failure?: ApiError;
}

/**
 * Fetches on mount, after each write, and every `seconds` while the tab is visible. The first argument is the path to
 * fetch, or only a cache key if `load` is given; null disables the query. A change of `refetchOn` triggers a refetch and
 * keeps the previous data meanwhile.
 */
export function useQuery<T>(
  queryKey: string | null,
  seconds: number,
  { load, refetchOn }: { load?: (signal: AbortSignal) => Promise<T>; refetchOn?: unknown } = {},
): QueryState<T> {
  const [last, setLast] = useState<QueryState<T> & { queryKey?: string }>({});
  const fetchData = useEffectEvent((path: string, signal: AbortSignal) => (load ? load(signal) : get<T>(path, signal)));
  // biome-ignore lint/correctness/useExhaustiveDependencies: `refetchOn` is listed only to trigger a refetch
  useEffect(() => {
    if (queryKey === null) return;
    let controller = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const stop = () => {
      controller.abort();
      clearTimeout(timer);
    };
    const refetch = async () => {
      stop();
      if (document.hidden) return;
      controller = new AbortController();
      const { signal } = controller;
      let delay = seconds;
      try {
        const data = await fetchData(queryKey, signal);
        if (!signal.aborted) setLast({ queryKey, data });
      } catch (error) {
        const failure = error instanceof ApiError ? error : new ApiError(0, errorMessage(error));
        const isTransient = failure.status === 0 || failure.status === 429 || failure.status >= 500;
        if (isTransient) delay = Math.min(seconds, 10);
        const cachedData = (before: typeof last) =>
          isTransient && before.queryKey === queryKey ? before.data : undefined;
        if (!signal.aborted) setLast((before) => ({ queryKey, data: cachedData(before), failure }));
      }
      if (!signal.aborted && Number.isFinite(delay)) timer = setTimeout(refetch, delay * 1000);
    };
    void refetch();
    const unsubscribe = writeCount.subscribe(refetch);
    document.addEventListener("visibilitychange", refetch);
    return () => {
      stop();
      unsubscribe();
      document.removeEventListener("visibilitychange", refetch);
    };
  }, [queryKey, seconds, refetchOn]);
  return last.queryKey === queryKey ? last : {};
}
