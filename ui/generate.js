// Generates src/api/schemas.d.ts from the OpenAPI schemas. Type checking needs it; the build does not.

import { readFile, writeFile } from "node:fs/promises";
import { compile } from "json-schema-to-typescript";

const source = await readFile(new URL("../api/schemas.json", import.meta.url), "utf8");

// Extensible enums can be closed here: the dashboard is served by the node it was built with, so it never sees values
// from later versions.
const { components } = JSON.parse(source, (_, schema) => {
  const values = schema?.["x-extensible-enum"];
  if (values) return { ...schema, enum: schema.type.includes("null") ? [...values, null] : values };
  // Drop the siblings of `$ref`: a description there would generate a duplicate type with a numbered name.
  return schema?.$ref ? { $ref: schema.$ref } : schema;
});

const names = Object.keys(components.schemas);
const properties = Object.fromEntries(names.map((name) => [name, { $ref: `#/components/schemas/${name}` }]));
const types = await compile({ type: "object", properties, required: names, components }, "Schemas", {
  additionalProperties: false,
  ignoreMinAndMaxItems: true,
  bannerComment: "// Generated from api/schemas.json by `npm run generate`. Do not edit.",
});
await writeFile(new URL("src/api/schemas.d.ts", import.meta.url), types);
