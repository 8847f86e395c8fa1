import { useEffect, useEffectEvent } from "react";
import { setting } from "./store";

/** Single-key shortcuts can be disabled because they interfere with speech input. */
export const letterKeys = setting("letters", "on");

/** Registers a single-key shortcut. It is ignored in form fields and dialogs. */
export function useLetter(letter: string, act: () => void): void {
  const pressed = useEffectEvent((event: KeyboardEvent) => {
    const target = event.target instanceof Element ? event.target : null;
    const isTyping = target?.closest("input:not([type=checkbox]), textarea, select, dialog");
    const isPlain = !event.ctrlKey && !event.metaKey && !event.altKey && !event.repeat;
    if (event.key !== letter || isTyping || !isPlain || letterKeys.get() !== "on") return;
    event.preventDefault();
    act();
  });
  useEffect(() => {
    const listener = (event: KeyboardEvent) => pressed(event);
    addEventListener("keydown", listener);
    return () => removeEventListener("keydown", listener);
  }, []);
}
