import { persistedStore, Store } from "./store";

/** `system`, `light` or `dark`. */
export const theme = persistedStore("theme", "system");
/** Changes whenever the effective colour scheme may have changed. */
export const colourScheme = new Store("");

const dark = matchMedia("(prefers-color-scheme: dark)");

function apply(): void {
  document.documentElement.dataset.theme = theme.get();
  colourScheme.set(`${theme.get()} ${dark.matches}`);
}

theme.subscribe(apply);
dark.addEventListener("change", apply);
apply();
