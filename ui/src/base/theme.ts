import { Store, setting } from "./store";

/** `system`, `light` or `dark`. */
export const theme = setting("theme", "system");
/** Changes whenever the effective colour scheme may have changed. */
export const shade = new Store("");

const dark = matchMedia("(prefers-color-scheme: dark)");

function apply(): void {
  document.documentElement.dataset.theme = theme.get();
  shade.set(`${theme.get()} ${dark.matches}`);
}

theme.subscribe(apply);
dark.addEventListener("change", apply);
apply();
