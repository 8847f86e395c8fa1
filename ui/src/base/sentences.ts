// The node's sentences, such as reasons and timeline entries, are stored and sent in one form for all readers. This
// module formats the values in them for the person at this browser. No decision depends on it.

import { formatTimestamp } from "./format";

/** The node's two forms of a time. RFC 3339 without milliseconds is an example of input, and must stay as it is. */
const TIME = /\b(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:\.\d{3}Z| UTC)/g;
/** A receiver, with the kind and index of one of its integrations, as version 0.4.0 stored it. */
const INTEGRATION = /(?<=^|\s)([\w.:@-]+)\/([a-z][a-z0-9_]*)\[(\d+)\]/g;
const SILENCE_ID = /; silence [0-9a-f]{8}-[0-9a-f-]{27}(?=\))| \(silence [0-9a-f]{8}-[0-9a-f-]{27}\)/g;
/** The names that the dashboard and the command line give to a maintenance window. */
const GENERATED_NAME = String.raw`(?:\d{4}-\d\d-\d\dT\d\d:\d\d-[a-z0-9]+|\S+-\d{8}T\d{6}Z)`;
const WINDOW = new RegExp(`\\b(maintenance(?: window)?) ${GENERATED_NAME}`, "g");

export const isGeneratedName = (name: string): boolean => new RegExp(`^${GENERATED_NAME}$`).test(name);

function describeIntegration(_: string, receiver: string, kind: string, index: string): string {
  return `${receiver} via ${kind}${index === "0" ? "" : ` ${Number(index) + 1}`}`;
}

function localTime(text: string, day: string, time: string): string {
  const at = Date.parse(`${day}T${time}Z`);
  return Number.isNaN(at) ? text : formatTimestamp(at);
}

/** Shows times in the browser's time zone, names integrations, and omits generated ids. */
export const readable = (sentence: string): string =>
  sentence
    .replace(TIME, localTime)
    .replace(INTEGRATION, describeIntegration)
    .replace(SILENCE_ID, "")
    .replace(WINDOW, "$1");
