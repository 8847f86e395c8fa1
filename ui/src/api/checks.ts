// Requests about the declarations of resources.

import { encodeSegment } from "../base/url";
import { errorMessage, INFRASTRUCTURE, send } from "./client";
import type {
  BrokenReference,
  CheckGuess,
  CheckTest,
  DeletionPreview,
  ExportedDeclaration,
  RecognizedExporter,
} from "./schemas";
import type { Resource } from "./types";

export const resourcePath = (id: string): string => `${INFRASTRUCTURE}/resources/${encodeSegment(id)}`;

/** The path that declares a resource. A clone names its original, from which the node copies hidden values. */
export const savePath = (id: string, original?: string): string =>
  resourcePath(id) + (original ? `?${new URLSearchParams({ clone_of: original })}` : "");

/** Unlike `write`, this causes no refetch, because these requests change nothing. */
async function post<T>(action: string, body: object): Promise<T> {
  const options = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  return (await send(`/api/v1/checks/${action}`, options)).json();
}

export const guessCheck = (target: string) =>
  post<CheckGuess>("guess", { target }).catch((error) => {
    throw new Error(errorMessage(error).replace(/^\/target:/, "This address"));
  });
export const testCheck = (declaration: object) => post<CheckTest>("test", declaration);
export const recognizeExporter = (declaration: object) => post<RecognizedExporter>("exporter", declaration);
export const validateCheck = (declaration: object) => post<ExportedDeclaration>("validate", declaration);

/** The limit of one request. */
const MAX_PREVIEWED = 4000;

/** Returns the references that deleting these resources would break. */
export async function previewDeletion(ids: string[]): Promise<BrokenReference[]> {
  const all: BrokenReference[] = [];
  for (let start = 0; start < ids.length; start += MAX_PREVIEWED) {
    const body = { resource_ids: ids.slice(start, start + MAX_PREVIEWED) };
    all.push(...(await post<DeletionPreview>("preview-deletion", body)).broken_references);
  }
  return all.filter(({ kind, name }) => kind !== "resource" || !ids.includes(name));
}

export type SavedDeclaration = ExportedDeclaration & { etag: string };

export async function getDeclaration(id: string): Promise<SavedDeclaration> {
  const response = await send(`${resourcePath(id)}/declaration`);
  const exported: ExportedDeclaration = await response.json();
  // A compressing proxy marks the tag as weak, and `If-Match` accepts only strong ones.
  return { ...exported, etag: response.headers.get("etag")?.replace(/^W\//, "") ?? "" };
}

/** The header that makes a write fail if the declaration has changed since `resource` was read. */
export const ifUnchanged = ({ generation, revision }: Resource) => ({ "if-match": `"g${generation}.r${revision}"` });

/** A person adds a check. What a source discovers is a resource. */
export const nounOf = ({ check }: Pick<Resource, "check">): string => ("source" in check ? "resource" : "check");

/** Names the place that declares a resource which the API does not own. */
export async function declaringPlace({ resource_id, managed_by, declared_in }: Resource): Promise<string> {
  if (managed_by !== "config") return managed_by;
  if (declared_in === "config apply") return "the applied configuration";
  return (await getDeclaration(resource_id)).file ?? "a configuration file";
}
