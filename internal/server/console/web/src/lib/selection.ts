import type { Column, Relation, StateSchema } from "../api/schema";
import type { Params } from "./query";
import { pathOf, selectRows } from "./sql";

/**
 * The rows of a state that the user has asked for. The page's address holds it, and the requests of the table, the plot
 * and the downloads are all derived from it. The daemon reads the texts, so they are passed on as they were typed.
 */
export type Selection = {
  /** The search field of each key column. */
  key: string[];
  contains: string;
  /** How many of the newest windows, or "all". Without it, see `withWindows`. */
  windows?: string;
  /** A condition in SQL. */
  where: string;
  /** The column to sort by. */
  by?: string;
  desc: boolean;
};

export const selectionIn = (params: URLSearchParams): Selection => ({
  key: params.getAll("key"),
  contains: params.get("contains") ?? "",
  windows: params.get("windows") || undefined,
  where: params.get("where") ?? "",
  by: params.get("by") ?? undefined,
  desc: params.has("desc"),
});

export const searchesKeys = ({ key, contains }: Selection): boolean => contains !== "" || key.some(Boolean);

/** Whether it takes SQL to read the rows. */
export const needsSQL = ({ where, by }: Selection): boolean => where.trim() !== "" || by !== undefined;

/** Whether the search field of a key column is a lower bound instead of an exact value. */
export const isLowerBound = (column: Column, index: number): boolean => index === 0 && column.type === "timestamp";

type KeyParams = { key: string[]; match: string[]; starts_with: string[]; prefix?: string; from?: string };

/**
 * Turns the texts of the search fields into the API's parameters. A text that ends in * is a prefix. Leading columns
 * select a key range, which is fast in a state of any size. The others filter that range.
 */
export function keyParams(columns: Column[], texts: string[]): KeyParams {
  const params: KeyParams = { key: [], match: [], starts_with: [] };
  for (const [i, column] of columns.entries()) {
    const text = texts[i];
    if (!text) continue;
    const isLeading = params.key.length === i;
    if (text.endsWith("*")) {
      const prefix = text.slice(0, -1);
      if (isLeading && column.type === "string") params.prefix = prefix;
      else params.starts_with.push(`${column.name}=${prefix}`);
    } else if (!isLeading) params.match.push(`${column.name}=${text}`);
    else if (isLowerBound(column, i)) params.from = text;
    else params.key.push(text);
  }
  return params;
}

/** A tab opens at its `newest` windows. A search, a filter and an order cover all, unless the user has chosen some. */
export function withWindows(selection: Selection, newest: string): Selection {
  const isPlain = !searchesKeys(selection) && !needsSQL(selection);
  return { ...selection, windows: selection.windows ?? (isPlain ? newest : "all") };
}

const windowsOf = (state: StateSchema, { windows }: Selection) =>
  state.window && windows !== "all" ? windows : undefined;

/** A sentence that says to which windows the rows are limited, if they are. */
export function windowsNote(state: StateSchema, selection: Selection): string {
  const windows = windowsOf(state, selection);
  return windows ? ` Only the last ${windows} windows are shown.` : "";
}

/** The parameters that select the keys. The routes of a state and those of SQL take the same ones. */
export function paramsOf(state: StateSchema, selection: Selection): Params {
  const { key, contains } = selection;
  return { ...keyParams(state.key ?? [], key), contains, windows: windowsOf(state, selection), spelling: "shown" };
}

/** Whether `queryOf` returns the selected rows even without the parameters of `paramsOf`. */
export const isAllSQL = (state: StateSchema, selection: Selection): boolean =>
  !searchesKeys(selection) && windowsOf(state, selection) === undefined;

/** The query that filters and sorts. The daemon returns rows that tie in the order of their keys, so pages fit together. */
export function queryOf(state: StateSchema, declared: Relation | undefined, { where, by, desc }: Selection): string {
  const stored = [...(state.key ?? []), ...(state.values ?? [])].map((c) => c.name);
  // A view with duplicate rows has a key column that SQL does not know.
  const columns = stored.filter((name) => !declared || sqlTypeOf(declared, name) !== undefined);
  const asText = by !== undefined && /^json(\[\])?$/.test(sqlTypeOf(declared, by) ?? "");
  const order = by === undefined ? undefined : { by, descending: desc, asText };
  return selectRows(declared ? pathOf(state.name) : [state.name], columns, where, order);
}

export const sqlTypeOf = (declared: Relation | undefined, column: string): string | undefined =>
  declared?.columns.find((c) => c.name === column)?.type;
