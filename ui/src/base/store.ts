import { useSyncExternalStore } from "react";

/** An observable value outside React. */
export class Store<T> {
  #value: T;
  readonly #listeners = new Set<() => void>();

  constructor(value: T) {
    this.#value = value;
  }

  readonly get = (): T => this.#value;

  readonly set = (value: T): void => {
    this.#value = value;
    for (const listener of this.#listeners) listener();
  };

  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };
}

export function useStore<T>(store: Store<T>): T {
  return useSyncExternalStore(store.subscribe, store.get);
}

/** A string persisted in `localStorage` (all tabs) or `sessionStorage` (this tab), if the browser allows it. */
export function persistedStore(
  name: string,
  defaultValue: string,
  storage: "localStorage" | "sessionStorage" = "localStorage",
): Store<string> {
  const [key, store] = [`bellwether.${name}`, new Store(defaultValue)];
  try {
    const read = () => store.set(window[storage].getItem(key) ?? defaultValue);
    read();
    store.subscribe(() => window[storage].setItem(key, store.get()));
    addEventListener("storage", (event) => event.key === key && read());
  } catch {
    // Storage is unavailable, so the value lasts only until the page is reloaded.
  }
  return store;
}
