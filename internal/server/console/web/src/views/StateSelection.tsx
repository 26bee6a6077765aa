import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { ApiError, asApiError, type Query } from "../api/client";
import { useQuery } from "../api/hooks";
import { actions, api } from "../api/routes";
import type { Column, Page, Result } from "../api/schema";
import type { Params } from "../lib/query";
import { href } from "../lib/route";
import { isAllSQL, isLowerBound, needsSQL, paramsOf, queryOf, type Selection, searchesKeys } from "../lib/selection";
import { identifier } from "../lib/tokens";
import type { Value } from "../lib/value";
import { Button, Field, Form, Select } from "../ui/controls";
import { useCursor, useKept } from "../ui/paging";
import { DownloadButtons } from "./Download";
import type { StateProps } from "./props";

// This file has what the table and the plot of a state have in common: the form that selects rows, and their requests.

const WINDOWS = [
  ["", "Automatic"],
  ["2", "Last 2"],
  ["10", "Last 10"],
  ["100", "Last 100"],
  ["1000", "Last 1,000"],
  ["all", "All"],
] as const;

type Selected = Pick<StateProps, "state" | "declared"> & { selection: Selection };

/** A page of selected rows. Those that SQL has read have no ids. */
export type Rows = Omit<Page, "rows" | "key_columns"> & { rows: { id?: string; cells: Value[] }[] };

interface Reading {
  limit: number;
  /** Asks for values as psql shows them, if they have SQL types. */
  text: boolean;
  refreshMs?: number;
}

/** Reads the selected rows page by page. */
export function useSelectedRows({ state, declared, selection }: Selected, { limit, text, refreshMs }: Reading) {
  const { cursor, page, pager } = useCursor();
  const params = paramsOf(state, selection);
  const offset = Number(cursor ?? 0);
  const hasSQLTypes = declared !== undefined || state.name === "_rejected";
  const query: Query<Page | Result> = needsSQL(selection)
    ? api.sql(`${queryOf(state, declared, selection)}\nLIMIT ${limit + 1} OFFSET ${offset}`, limit, {
        ...params,
        state: state.name,
        text: text && hasSQLTypes,
      })
    : api.rows(state.name, { ...params, cursor, limit, text });
  const answer = useQuery(query, refreshMs);
  const data = useMemo(() => answer.data && asRows(answer.data, offset), [answer.data, offset]);
  const error = answer.error && withoutPositions(answer.error);
  return { rows: useKept({ ...answer, data, error }, page, JSON.stringify(selection)), pager };
}

/** The positions of mistakes are in a query that the user does not see. */
function withoutPositions(error: ApiError): ApiError {
  if (!error.positions) return error;
  return new ApiError(error.status, error.positions.map((p) => p.message).join("; "), error.remedy, error.positions);
}

function asRows(answer: Page | Result, offset: number): Rows {
  if ("key_columns" in answer) return answer;
  const next = answer.more ? String(offset + answer.rows.length) : undefined;
  return { ...answer, rows: answer.rows.map((cells) => ({ cells })), next };
}

function placeholder({ type }: Column): string {
  if (type === "timestamp") return "YYYY-MM-DD hh:mm";
  return type === "string" ? "value, or prefix*" : "value";
}

interface FormProps extends Selected {
  /** Changes some parameters of the page's address. */
  change: (to: Params) => void;
  /** The tab's own fields and buttons. */
  fields?: ComponentChildren;
  buttons?: ComponentChildren;
}

const EVERYTHING = { key: [], contains: "", where: "", by: undefined, desc: false };

/** The fields of a selection, and the buttons that download it. A download has all windows unless it names some. */
export function SelectionForm({ state, declared, selection, change, fields, buttons }: FormProps) {
  const key = state.key ?? [];
  const hasSQL = state.kind !== "opaque";
  const query = queryOf(state, declared, selection);
  const [clearings, setClearings] = useState(0);

  function download(format: string, signal: AbortSignal) {
    const params = { ...paramsOf(state, selection), format };
    if (!needsSQL(selection)) return actions.downloadState(state.name, params, signal);
    return actions.downloadSQL(query, { ...params, state: state.name }, signal).catch((cause) => {
      throw withoutPositions(asApiError(cause));
    });
  }

  function submit(values: (name: string) => string[]) {
    const texts = values("key");
    change({ key: texts.some(Boolean) ? texts : [], contains: values("part")[0], where: values("where")[0] });
  }

  function clear() {
    setClearings(clearings + 1); // a new form drops the text that has not been submitted
    change(EVERYTHING);
  }

  const example = identifier((state.values ?? key)[0]?.name ?? "column");
  return (
    <Form key={clearings} onSubmit={submit}>
      {fields}
      {state.window && (
        <Select
          label="Windows"
          value={selection.windows ?? ""}
          options={WINDOWS}
          onChange={(windows) => change({ windows })}
        />
      )}
      {key.map((column, i) => (
        <Field
          key={column.name}
          name="key"
          label={isLowerBound(column, i) ? `${column.name} from` : column.name}
          placeholder={placeholder(column)}
          initial={selection.key[i]}
        />
      ))}
      {key.length > 0 && <Field name="part" label="Key contains" placeholder="text" initial={selection.contains} />}
      {hasSQL && (
        <Field
          name="where"
          label="Where"
          placeholder={`SQL, such as ${example} IS NOT NULL`}
          initial={selection.where}
          wide
        />
      )}
      {(key.length > 0 || hasSQL) && <Button icon="search">Search</Button>}
      {(searchesKeys(selection) || needsSQL(selection)) && <Button onClick={clear}>Clear</Button>}
      <div class="controls">
        {buttons}
        {hasSQL && isAllSQL(state, selection) && (
          <a class="button" href={href(["sql"], { q: query })}>
            Open in SQL
          </a>
        )}
        <DownloadButtons formats={["csv", "json"]} download={download} />
      </div>
    </Form>
  );
}
