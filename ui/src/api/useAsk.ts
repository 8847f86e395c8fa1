import { useEffect, useEffectEvent, useState } from "react";
import { Failure, get, why, writes } from "./client";

/** The latest data, and the error if the latest request failed. */
export interface Asked<T> {
  data?: T;
  failure?: Failure;
}

/**
 * Fetches on mount, after each write, and every `seconds` while the tab is visible. The first argument is the path to
 * fetch, or only a cache key if `load` is given; null disables the query. A change of `news` triggers a refetch and
 * keeps the previous data meanwhile.
 */
export function useAsk<T>(
  question: string | null,
  seconds: number,
  { load, news }: { load?: (signal: AbortSignal) => Promise<T>; news?: unknown } = {},
): Asked<T> {
  const [last, setLast] = useState<Asked<T> & { question?: string }>({});
  const ask = useEffectEvent((path: string, signal: AbortSignal) => (load ? load(signal) : get<T>(path, signal)));
  // biome-ignore lint/correctness/useExhaustiveDependencies: `news` is listed only to trigger a refetch
  useEffect(() => {
    if (question === null) return;
    let round = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const stop = () => {
      round.abort();
      clearTimeout(timer);
    };
    const again = async () => {
      stop();
      if (document.hidden) return;
      round = new AbortController();
      const { signal } = round;
      let pause = seconds;
      try {
        const data = await ask(question, signal);
        if (!signal.aborted) setLast({ question, data });
      } catch (error) {
        const failure = error instanceof Failure ? error : new Failure(0, why(error));
        const isPassing = failure.status === 0 || failure.status === 429 || failure.status >= 500;
        if (isPassing) pause = Math.min(seconds, 10);
        const kept = (before: typeof last) => (isPassing && before.question === question ? before.data : undefined);
        if (!signal.aborted) setLast((before) => ({ question, data: kept(before), failure }));
      }
      if (!signal.aborted && Number.isFinite(pause)) timer = setTimeout(again, pause * 1000);
    };
    void again();
    const unsubscribe = writes.subscribe(again);
    document.addEventListener("visibilitychange", again);
    return () => {
      stop();
      unsubscribe();
      document.removeEventListener("visibilitychange", again);
    };
  }, [question, seconds, news]);
  return last.question === question ? last : {};
}
