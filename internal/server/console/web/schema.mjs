// Writes the schemas of the OpenAPI document as TypeScript types, so that tsc checks the console against the API.
import { readFile, writeFile } from "node:fs/promises";
import { parse } from "yaml";

function typeOf(schema) {
  if (schema?.$ref) return schema.$ref.split("/").at(-1);
  if (schema?.enum) return schema.enum.map((value) => JSON.stringify(value)).join(" | ");
  if (schema?.oneOf) return schema.oneOf.map(typeOf).join(" | ");
  if (Array.isArray(schema?.type)) return schema.type.map((type) => typeOf({ ...schema, type })).join(" | ");
  switch (schema?.type) {
    case undefined:
      return "Value";
    case "integer":
      return "number";
    case "array":
      return `(${typeOf(schema.items)})[]`;
    case "object": {
      if (!schema.properties) return `Record<string, ${typeOf(schema.additionalProperties)}>`;
      const field = ([name, value]) => `${name}${schema.required?.includes(name) ? "" : "?"}: ${typeOf(value)}`;
      return `{ ${Object.entries(schema.properties).map(field).join("; ")} }`;
    }
    default:
      return schema.type;
  }
}

const { schemas } = parse(await readFile("../../openapi.yaml", "utf8")).components;
const types = Object.entries(schemas).map(([name, schema]) => `export type ${name} = ${typeOf(schema)};\n`);
await writeFile("src/api/schema.d.ts", `import type { Value } from "../lib/value";\n${types.join("")}`);
