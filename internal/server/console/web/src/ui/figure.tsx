import { compact, NONE, percent } from "../lib/format";
import { Meter } from "./feedback";
import type { Column } from "./Table";

const none = <span class="faint">{NONE}</span>;

/** An estimated count. A small state is counted exactly. */
export const about = (n: number): string => (n < 1000 ? compact(n) : `~${compact(n)}`);

/** A sortable column of numbers. `note` says what they count, and `of` returns undefined where none applies. */
export function figure<T>(
  name: string,
  note: string,
  format: (n: number) => string,
  of: (row: T) => number | undefined,
): Column<T> {
  const cell = (row: T) => {
    const n = of(row);
    return n === undefined ? none : format(n);
  };
  return { name, note, kind: "number", cell, rank: (row) => of(row) ?? -1 };
}

/** The column of each row's fraction of the pipeline's time. */
export function shareOfTime<T>(of: (row: T) => number | undefined): Column<T> {
  const cell = (row: T) => {
    const share = of(row);
    if (share === undefined) return none;
    return (
      <>
        {percent(share)}
        <Meter fraction={share} />
      </>
    );
  };
  return { ...figure("Share of time", "last 10 s", percent, of), cell };
}
