import { Store } from "../base/store";

/** The path prefix added by a reverse proxy, derived from the script's URL (`ROOT/ui/…`). */
export const ROOT = new URL(import.meta.url).pathname.replace(/\/ui\/(assets|src)\/.*$/, "");
export const INFRASTRUCTURE = "/api/v1/infrastructure";
const PATIENCE = 30_000;

/** Set once the node has returned 401. */
export const isStranger = new Store(false);
/** Incremented after each write, so that active queries refetch. */
export const writes = new Store(0);

/** A failed request with a user-facing message. The status is 0 if there was no response. */
export class Failure extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export const why = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Parses any of the node's three error formats: its own, Prometheus's and Alertmanager's. */
async function failure(answer: Response): Promise<Failure> {
  const said = await answer.json().catch(() => null);
  const faults = said?.errors?.map((one: Record<string, string>) => `${one.pointer}: ${one.detail}`).join("; ");
  const words = typeof said === "string" ? said : faults || said?.detail || said?.error;
  return new Failure(answer.status, words ?? `The request failed with HTTP status ${answer.status}.`);
}

/** Sends a request to the node. Throws on network errors, timeouts and non-2xx responses. */
export async function send(path: string, options: RequestInit = {}): Promise<Response> {
  let answer: Response;
  try {
    answer = await fetch(ROOT + path, { signal: AbortSignal.timeout(PATIENCE), cache: "no-store", ...options });
  } catch {
    throw new Failure(0, "The node is not responding.");
  }
  if (answer.status === 401) isStranger.set(true);
  if (!answer.ok) throw await failure(answer);
  return answer;
}

export const bounded = (signal?: AbortSignal): AbortSignal =>
  AbortSignal.any([AbortSignal.timeout(PATIENCE), ...(signal ? [signal] : [])]);

export async function get<T>(path: string, signal?: AbortSignal): Promise<T> {
  return (await send(path, { signal: bounded(signal) })).json();
}

const JSON_BODY = { "content-type": "application/json" };

export async function write(method: string, path: string, body?: unknown, headers = {}): Promise<Response> {
  try {
    return await send(path, { method, headers: { ...JSON_BODY, ...headers }, body: JSON.stringify(body) });
  } finally {
    writes.set(writes.get() + 1);
  }
}

export async function graphql<T>(query: string, variables: object, signal?: AbortSignal): Promise<T> {
  const body = JSON.stringify({ query, variables });
  const answer = await send("/graphql", { method: "POST", headers: JSON_BODY, body, signal: bounded(signal) });
  const { data, errors } = await answer.json();
  if (errors) throw new Failure(errors[0].extensions?.status ?? 400, errors[0].message);
  return data;
}
