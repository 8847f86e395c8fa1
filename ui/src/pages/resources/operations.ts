// The change that a bulk action makes to one resource. An error's message is the reason in the report.

import { declaringPlace, guessCheck, ifUnchanged, resourcePath, validateCheck } from "../../api/checks";
import { ApiError, get, send } from "../../api/client";
import { pauseBody, pausePath } from "../../api/maintenance";
import type { Labels, Resource } from "../../api/types";

/** Unlike `write`, this causes no refetch: a batch does that once, at its end. */
const put = (path: string, body: object, headers = {}) =>
  send(path, {
    method: "PUT",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify(body),
  });

const explainStatus = (status: number, explanation: string) => (error: unknown) => {
  throw error instanceof ApiError && error.status === status ? new Error(explanation) : error;
};

async function getEditable(id: string): Promise<Resource> {
  const resource = await get<Resource>(resourcePath(id));
  if (resource.managed_by === "api") return resource;
  throw new Error(`Read-only. Change it in ${await declaringPlace(resource)}.`);
}

export async function relabel(id: string, added: Labels, removedKeys: string[]): Promise<void> {
  const resource = await getEditable(id);
  const retained = Object.entries(resource.labels).filter(([key]) => !removedKeys.includes(key));
  const labels = { ...Object.fromEntries(retained), ...added };
  await put(resourcePath(id), { ...resource, labels }, ifUnchanged(resource));
}

export async function remove(id: string): Promise<void> {
  await send(resourcePath(id), { method: "DELETE", headers: ifUnchanged(await getEditable(id)) });
}

export const pause = (id: string) => put(pausePath(id), pauseBody(id));

export const resume = (id: string) =>
  send(pausePath(id), { method: "DELETE" }).catch(explainStatus(404, "It is not paused."));

export async function addAddress(address: string, labels: Labels): Promise<void> {
  const guess = await guessCheck(address);
  if (guess.password_removed)
    throw new Error("This address has a password. Use Add check, which stores it as a secret.");
  // The guess has the labels of the user's team.
  const body = { ...guess.declaration, labels: { ...(guess.declaration.labels as Labels), ...labels } };
  const { id } = await validateCheck(body);
  await put(resourcePath(id), body, { "if-none-match": "*" }).catch(explainStatus(412, `${id} already exists.`));
}
