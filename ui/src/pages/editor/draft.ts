// The declaration that the editor changes, and its conversion for the API.

import type { CheckForm, CheckGuess, FormField } from "../../api/schemas";

export type Keys = Record<string, unknown>;

export interface Draft {
  /** The keys of the resource, other than `check`. */
  resource: Keys;
  kind: string;
  check: Keys;
}

/** The controls for some keys of an object. */
export interface FieldsProps {
  fields: FormField[];
  pointer: string;
  keys: Keys;
  onChange: (keys: Keys) => void;
}

export const isKeys = (value: unknown): value is Keys =>
  typeof value === "object" && value !== null && !Array.isArray(value);

export function toDraft({ check, ...resource }: Keys): Draft {
  const [kind, keys] = Object.entries(isKeys(check) ? check : {})[0] ?? ["http", {}];
  return { resource, kind, check: isKeys(keys) ? keys : {} };
}

/** Returns the request body. With the `id` of a saved resource, the node's defaults do not refill emptied keys. */
export function toBody({ resource, kind, check }: Draft, id?: string): Keys {
  const emptied = id && { resource_id: id, labels: {}, namespace: null, region: null, thresholds: {}, flapping: null };
  return { ...emptied, ...resource, check: { [kind]: check } };
}

/** Sets a key, or removes it if the value is undefined. */
export function withKey(keys: Keys, name: string, value: unknown): Keys {
  const { [name]: _, ...others } = keys;
  return value === undefined ? others : { ...keys, [name]: value };
}

/** Describes the target of a saved check as a guess, so that it carries over to another kind. */
export function targetOf(draft: Draft): CheckGuess | undefined {
  const { url, address, host } = draft.check;
  const server = address ?? (String(host).includes(":") ? `[${host}]` : host);
  const text = String(url ?? (server ? `tcp://${server}` : ""));
  if (!URL.canParse(text)) return undefined;
  const { hostname, port } = new URL(text);
  const declaration = toBody(draft);
  return { declaration, host: hostname, port: Number(port) || null, password_removed: false, is_exporter: false };
}

/** Returns the keys that a new check starts with, including the pasted target in the form that its kind needs. */
export function initialCheck({ name, fields }: CheckForm, guess?: CheckGuess): Keys {
  if (name === "push") return { on_missed: "critical" };
  if (!guess) return {};
  const { kind, check } = toDraft(guess.declaration);
  if (kind === name) return check;
  const [url, scheme] = [check.url as string | undefined, name === "websocket" ? "ws" : "http"];
  const webPort = url && (/^(https|wss)/.test(url) ? 443 : 80);
  const port = guess.port ?? (name === "tls" ? 443 : name === "tcp" && webPort);
  const address = port ? `${guess.host}:${port}` : guess.host;
  const targets: Keys = {
    url: url?.replace(/^(http|ws)/, scheme) ?? `${scheme}${port === 443 ? "s" : ""}://${address}/`,
    address: check.address ?? address,
    host: guess.host.replace(/[[\]]/g, ""),
    name: guess.host,
  };
  const target = fields.find((field) => (field.is_target || field.required) && field.name in targets);
  return target ? { [target.name]: targets[target.name] } : {};
}

/** Converts typed text to a value. Invalid text is sent as it is, so that the node's error names the key. */
export function parseInput(input: FormField["input"], typed: string): unknown {
  const text = input === "multiline" ? typed : typed.trim();
  if (text === "") return undefined;
  if (input === "text" || input === "multiline") return text;
  if (input === "header") {
    const secret = text.match(/^\{\s*"?secret"?\s*:\s*"?([^"\s}]+)"?\s*\}$/)?.[1];
    return secret ? { secret } : text;
  }
  // Help texts show YAML, such as `{ warning: 70, critical: never }`, which is JSON once its words are quoted.
  const quote = (word: string) => (parseJson(word) === undefined ? JSON.stringify(word) : word);
  const quoted = /^[[{]/.test(text) ? text.replace(/"[^"]*"|[^\s,:[\]{}]+/g, quote) : text;
  return parseJson(text) ?? parseJson(quoted) ?? text;
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** The inverse of `parseInput`. */
export function formatInput(input: FormField["input"], value: unknown): string {
  if (value === undefined || value === null) return "";
  return typeof value === "string" && (input !== "any" || parseInput(input, value) === value)
    ? value
    : JSON.stringify(value);
}
