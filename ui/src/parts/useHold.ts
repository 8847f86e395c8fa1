import { useRef, useState } from "react";

/** A pointer that has not moved for so long was left there: a screen on a wall must not freeze. */
const REST = 5000;

/**
 * Keeps a list as it is while the pointer moves over it, so that no row slips away under a click. A change of
 * `question` is the user's own, and shows at once.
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
