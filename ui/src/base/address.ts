import { useLocation, useSearch } from "wouter";

export type Parameters = Record<string, string | string[] | null | undefined>;

/** A path with those parameters that have a value. */
export function address(path: string, parameters: Parameters): string {
  const query = new URLSearchParams();
  for (const [name, given] of Object.entries(parameters)) {
    for (const value of [given ?? []].flat()) if (value) query.append(name, value);
  }
  return query.size ? `${path}?${query}` : path;
}

/** One part of a path. Ids have colons, which are better read as they are. */
export const part = (text: string): string => encodeURIComponent(text).replaceAll("%3A", ":").replaceAll("%40", "@");

export const resourcePage = (id: string): string => `/resources/${part(id)}`;

/** The parameters of the page, and a way to change some. The page's state is in its address, so that it can be shared. */
export function useParameters(): [URLSearchParams, (changes: Parameters, isStep?: boolean) => void] {
  const [path, navigate] = useLocation();
  // The router's own text is decoded in part, and cannot be read a second time.
  useSearch();
  const change = (changes: Parameters, isStep = false) => {
    const present = new URLSearchParams(location.search);
    const kept = Object.fromEntries([...present.keys()].map((name) => [name, present.getAll(name)]));
    navigate(address(path, { ...kept, ...changes }), { replace: !isStep });
  };
  return [new URLSearchParams(location.search), change];
}
