import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { integer } from "../lib/format";
import { Pager } from "./controls";

export interface Column<T> {
  name: string;
  /** A second line in the header, such as a type. */
  note?: string;
  cell: (row: T) => ComponentChildren;
  /** "number" aligns to the right, "text" wraps, and "key" stands out. */
  kind?: "number" | "text" | "key";
  /** Makes the column sortable, largest first. */
  rank?: (row: T) => number;
  /** Makes the column sortable by the server. `order` is set if the rows are sorted by it. */
  sort?: { order?: "ascending" | "descending"; toggle: () => void };
}

interface Props<T> {
  label: string;
  /** Columns that are false are left out. */
  columns: readonly (Column<T> | false)[];
  rows: readonly T[];
  /** At most this many rows are in the document at once. */
  pageSize?: number;
  /** The columns are only as wide as they need to be. */
  packed?: boolean;
  rowClass?: (row: T) => string | undefined;
}

export function Table<T>({ label, columns, rows, pageSize = 100, packed, rowClass }: Props<T>) {
  const [wantedPage, setPage] = useState(0);
  const [sortedBy, setSortedBy] = useState<string>();
  const shown = columns.filter((column) => column !== false);
  const rank = shown.find((column) => column.name === sortedBy)?.rank;
  const sorted = rank ? rows.toSorted((a, b) => rank(b) - rank(a)) : rows;
  const lastPage = Math.max(0, Math.ceil(rows.length / pageSize) - 1);
  const page = Math.min(wantedPage, lastPage);
  const first = page * pageSize;

  function toggleSort(name: string) {
    setSortedBy(name === sortedBy ? undefined : name);
    setPage(0);
  }

  return (
    <>
      <div class={`table ${shown.some((column) => column.kind === "text") ? "stacks" : ""} ${packed ? "packed" : ""}`}>
        <table aria-label={label}>
          <thead>
            <tr>
              {shown.map(({ name, note, kind, rank, sort }) => (
                <th key={name} scope="col" class={kind} aria-sort={name === sortedBy ? "descending" : sort?.order}>
                  {rank || sort ? (
                    <button type="button" onClick={sort?.toggle ?? (() => toggleSort(name))}>
                      {name}
                    </button>
                  ) : (
                    name
                  )}
                  {note && <small>{note}</small>}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {sorted.slice(first, first + pageSize).map((row, i) => (
              <tr key={i} class={rowClass?.(row)}>
                {shown.map(({ name, kind, cell }) => (
                  <td key={name} class={kind} data-label={name}>
                    {cell(row)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {lastPage > 0 && (
        <Pager
          previous={page > 0 ? () => setPage(page - 1) : undefined}
          next={page < lastPage ? () => setPage(page + 1) : undefined}
        >
          {integer(first + 1)}–{integer(Math.min(rows.length, first + pageSize))} of {integer(rows.length)}
        </Pager>
      )}
    </>
  );
}
