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

/** A choice that the browser remembers, if it is allowed to. */
export function setting(name: string, usual: string): Store<string> {
  const [key, store] = [`bellwether.${name}`, new Store(usual)];
  try {
    store.set(localStorage.getItem(key) ?? usual);
    store.subscribe(() => localStorage.setItem(key, store.get()));
  } catch {
    // It then holds until the page is loaded again.
  }
  return store;
}
