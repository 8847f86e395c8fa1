import { useRef, useState } from "react";

/** Unfreeze after the pointer has been idle this long, so that wall displays keep updating. */
const IDLE_TIMEOUT = 5000;

/**
 * Freezes a list while the mouse moves over it, so that rows do not shift under a click. A change of the second
 * argument comes from the user, such as a new filter, and applies immediately.
 */
export function useFreezeOnHover<T>(fresh: T, queryKey = "") {
  const [held, setHeld] = useState<{ value: T; queryKey: string }>();
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  const release = () => setHeld(undefined);
  const isHeld = held !== undefined && held.queryKey === queryKey;
  const onPointerMove = ({ pointerType }: { pointerType: string }) => {
    if (pointerType !== "mouse") return;
    if (!isHeld) setHeld({ value: fresh, queryKey });
    clearTimeout(timer.current);
    timer.current = setTimeout(release, IDLE_TIMEOUT);
  };
  return { shown: isHeld ? held.value : fresh, release, pointer: { onPointerMove, onPointerLeave: release } };
}
