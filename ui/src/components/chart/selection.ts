// The series that the user has selected in a legend, by name, so that a selection survives a refresh.

/** Returns the selected names that still exist. Without any, all series are shown. */
export function shownNames(selected: string[], all: string[]): string[] {
  const present = all.filter((name) => selected.includes(name));
  return present.length > 0 ? present : all;
}

/** A click isolates a series, or shows all again if it is isolated. With `toggles`, it adds or removes the series. */
export function select(selected: string[], all: string[], name: string, toggles: boolean): string[] {
  const shown = shownNames(selected, all);
  if (!toggles) return shown.every((other) => other === name) ? [] : [name];
  const next = shown.includes(name) ? shown.filter((other) => other !== name) : [...shown, name];
  return all.every((other) => next.includes(other)) ? [] : next;
}
