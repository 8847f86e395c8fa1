import { useEffect, useEffectEvent } from "react";
import { persistedStore } from "./store";

/** Single-key shortcuts can be disabled because they interfere with speech input. */
export const shortcutsEnabled = persistedStore("letters", "on");

/** Registers a single-key shortcut. It is ignored in form fields and dialogs. */
export function useShortcut(key: string, handler: () => void): void {
  const pressed = useEffectEvent((event: KeyboardEvent) => {
    const target = event.target instanceof Element ? event.target : null;
    const isTyping = target?.closest("input:not([type=checkbox]), textarea, select, dialog");
    const isPlain = !event.ctrlKey && !event.metaKey && !event.altKey && !event.repeat;
    if (event.key !== key || isTyping || !isPlain || shortcutsEnabled.get() !== "on") return;
    event.preventDefault();
    handler();
  });
  useEffect(() => {
    const listener = (event: KeyboardEvent) => pressed(event);
    addEventListener("keydown", listener);
    return () => removeEventListener("keydown", listener);
  }, []);
}
