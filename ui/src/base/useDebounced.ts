import { useEffect, useState } from "react";

/** Returns the value once it has stopped changing, so that typing does not send a request for each key. */
export function useDebounced<T extends string | number | null>(value: T, milliseconds = 300): T {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), milliseconds);
    return () => clearTimeout(timer);
  }, [value, milliseconds]);
  return settled;
}
