import { useRef, useState } from "react";

/** Unfreeze after the pointer has been idle this long, so that wall displays keep updating. */
const REST = 5000;

/**
 * Freezes a list while the mouse moves over it, so that rows do not shift under a click. A change of the second
 * argument comes from the user, such as a new filter, and applies immediately.
 */
export function useHold<T>(fresh: T, question = "") {
  const [held, setHeld] = useState<{ value: T; question: string }>();
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  const release = () => setHeld(undefined);
  const isHeld = held !== undefined && held.question === question;
  const onPointerMove = ({ pointerType }: { pointerType: string }) => {
    if (pointerType !== "mouse") return;
    if (!isHeld) setHeld({ value: fresh, question });
    clearTimeout(timer.current);
    timer.current = setTimeout(release, REST);
  };
  return { shown: isHeld ? held.value : fresh, release, pointer: { onPointerMove, onPointerLeave: release } };
}
