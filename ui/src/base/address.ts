import { useLocation, useSearch } from "wouter";

export type Parameters = Record<string, string | string[] | null | undefined>;

/** Builds a URL from a path and query parameters, omitting empty values. */
export function address(path: string, parameters: Parameters): string {
  const query = new URLSearchParams();
  for (const [name, given] of Object.entries(parameters)) {
    for (const value of [given ?? []].flat()) if (value) query.append(name, value);
  }
  return query.size ? `${path}?${query}` : path;
}

/** Encodes a path segment. `:` and `@` stay unescaped, so that resource ids remain readable. */
export const part = (text: string): string => encodeURIComponent(text).replaceAll("%3A", ":").replaceAll("%40", "@");

export const resourcePage = (id: string): string => `/resources/${part(id)}`;

/**
 * Returns the query parameters and a function that updates them. Page state lives in the URL so that it can be shared.
 */
export function useParameters(): [URLSearchParams, (changes: Parameters, isStep?: boolean) => void] {
  const [path, navigate] = useLocation();
  // Only subscribe to changes: the router's value is partly decoded and cannot be parsed again safely.
  useSearch();
  const change = (changes: Parameters, isStep = false) => {
    const present = new URLSearchParams(location.search);
    const kept = Object.fromEntries([...present.keys()].map((name) => [name, present.getAll(name)]));
    navigate(address(path, { ...kept, ...changes }), { replace: !isStep });
  };
  return [new URLSearchParams(location.search), change];
}
