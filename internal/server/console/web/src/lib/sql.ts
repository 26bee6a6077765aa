import type { Position } from "../api/schema";
import { identifier, isCode, nameOf, tokensOf } from "./tokens";

/** Something that a query can read. */
export interface Readable {
  /** Its schema, unless that is public, and its name. */
  path: string[];
  kind: string;
  columns: { name: string; type: string }[];
}

/** Splits the name of a relation, such as sales.orders. A part that contains a dot is in quotes. */
export const pathOf = (name: string): string[] =>
  (name.match(/"(?:[^"]|"")*"|[^.]+/g) ?? []).map((part) => (part.startsWith('"') ? nameOf(part) : part));

export const spelled = (path: string[]): string => path.map(identifier).join(".");

/** A query of all rows that lists the columns, unless they are too many to read. */
export function exampleFor({ path, columns }: Readable): string {
  const list = columns.map((c) => identifier(c.name)).join(", ");
  return `SELECT ${list.length > 120 ? "*" : list}\nFROM ${spelled(path)}`;
}

/** A query from a file, whose first line has lost its indentation, without that of the other lines. */
export function dedented(query: string): string {
  const indents = [...query.matchAll(/\n([ \t]*)\S/g)].map(([, indent = ""]) => indent.length);
  const spansLines = tokensOf(query).some((token) => isCode(token) && token.text.includes("\n"));
  if (indents.length === 0 || spansLines) return query;
  return query.replace(new RegExp(`\\n[ \\t]{0,${Math.min(...indents)}}`, "g"), "\n");
}

export interface Order {
  /** A column's name, or its number from 1. */
  by: string | number;
  descending: boolean;
  /** Sorts a named column by its text, for a type that has no order. */
  asText?: boolean;
}

function orderBy({ by, descending, asText }: Order): string {
  const column = typeof by === "number" ? by : identifier(by);
  return `ORDER BY ${column}${asText ? "::text" : ""}${descending ? " DESC" : ""} NULLS LAST`;
}

/** The query of a table's rows that meet a condition. Each clause has its own line, so a comment ends with its clause. */
export function selectRows(table: string[], columns: string[], where: string, order?: Order): string {
  const clauses = [`SELECT ${columns.map(identifier).join(", ")}`, `FROM ${spelled(table)}`];
  if (where.trim()) clauses.push(`WHERE ${where}`);
  if (order) clauses.push(orderBy(order));
  return clauses.join("\n");
}

/** Whether a statement can be a subquery. */
export const isSortable = (text: string): boolean => tokensOf(text).find(isCode)?.text.toLowerCase() !== "explain";

/** The query of a query's rows in another order. */
export function sorted(text: string, order: Order): string {
  const code = tokensOf(text).filter((token) => isCode(token) && token.text !== ";");
  return `SELECT * FROM (${text.slice(code[0]?.start, code.at(-1)?.end)}) AS result ${orderBy(order)}`;
}

/** The index in a text of a position that the daemon has reported. Its columns count code points. */
export function offsetOf(text: string, { line, column }: Pick<Position, "line" | "column">): number {
  const lines = text.split("\n").slice(0, line);
  const last = [...(lines.pop() ?? "")].slice(0, column - 1).join("");
  return [...lines, last].join("\n").length;
}

/** The command that connects psql to the address on which the daemon listens. `pageHost` has served the console. */
export function psqlCommand(listen: string, pipeline: string, pageHost: string): string {
  const address = listen.replace(/^(?:\[::\]|0\.0\.0\.0)?:(?=\d+$)/, `${pageHost}:`);
  const url = `postgres://reader@${address}/${encodeURIComponent(pipeline).replaceAll("'", "%27")}`;
  return /^[\w.:/@%-]+$/.test(url) ? `psql ${url}` : `psql '${url}'`;
}
