import type { Column } from "../api/schema";
import { utcTime } from "./format";

/** The parameters by which the API selects rows. */
export type Selection = { key: string[]; match: string[]; prefix?: string; from?: string };

/** Whether the search field of a key column is a lower bound instead of an exact value. */
export const isLowerBound = (column: Column, index: number): boolean => index === 0 && column.type === "timestamp";

/** What the user typed for a key column, in the form that the API reads. */
export const keyText = (column: Column, text: string): string => (column.type === "timestamp" ? utcTime(text) : text);

/**
 * Turns the texts of the search fields, one for each key column, into a selection. Leading columns select a key range,
 * which is fast in a state of any size; a text that ends in * is a prefix there. The others filter that range.
 */
export function selectionOf(columns: Column[], texts: string[]): Selection {
  const selection: Selection = { key: [], match: [] };
  for (const [i, column] of columns.entries()) {
    const text = keyText(column, texts[i] ?? "");
    if (text === "") continue;
    if (selection.key.length < i) selection.match.push(`${column.name}=${text}`);
    else if (isLowerBound(column, i)) selection.from = text;
    else if (column.type === "string" && text.endsWith("*")) selection.prefix = text.slice(0, -1);
    else selection.key.push(text);
  }
  return selection;
}
