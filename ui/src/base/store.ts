import { useSyncExternalStore } from "react";

/** A value that lives outside React. */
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

/** A text that the browser remembers, if it is allowed to: for all tabs, or for this one. */
export function setting(
  name: string,
  usual: string,
  place: "localStorage" | "sessionStorage" = "localStorage",
): Store<string> {
  const [key, store] = [`bellwether.${name}`, new Store(usual)];
  try {
    const read = () => store.set(window[place].getItem(key) ?? usual);
    read();
    store.subscribe(() => window[place].setItem(key, store.get()));
    addEventListener("storage", (event) => event.key === key && read());
  } catch {
    // It then holds until the page is loaded again.
  }
  return store;
}
