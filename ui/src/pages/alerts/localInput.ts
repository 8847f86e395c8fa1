/** Formats a time in Unix milliseconds for an input of type `datetime-local`. */
export const localInput = (at: number): string =>
  new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
